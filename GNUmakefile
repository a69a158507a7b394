# The one door to everything here. `make` lists what there is.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:

CARGO ?= cargo
# Cargo counts processors itself, also under `make --jobs`.
unexport MAKEFLAGS MFLAGS
TARGET := $(abspath $(or $(CARGO_TARGET_DIR),target))
CACHE := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/kontinuum

# The version is pinned since a newer one may find more, on an unchanged tree.
DENY_VERSION := 0.19.0
DENY := $(CACHE)/tools/cargo-deny-$(DENY_VERSION)/bin/cargo-deny

VERSION = $(shell sed -n '/^\[workspace.package\]/,/^\[/s/^version = "\(.*\)"/\1/p' Cargo.toml)
PLATFORM = $(shell rustc -vV | sed -n 's/^host: \([^-]*\)-.*/\1/p' | sed 's/x86_64/linux_amd64/; s/aarch64/linux_arm64/')
PLUGINS := $(HOME)/.terraform.d/plugins

# The target of a static program, where it is installed: `rustup target add x86_64-unknown-linux-musl` and Debian's musl-tools.
STATIC = $(shell target=$$(rustc -vV | sed -n 's/^host: \(.*\)-gnu$$/\1-musl/p'); \
	if [ -n "$$target" ] && [ -d "$$(rustc --print sysroot)/lib/rustlib/$$target" ] && command -v musl-gcc >/dev/null; \
	then echo "$$target"; fi)

.PHONY: help
help: ## List the targets
	@awk -F ':.* ## ' '/^[a-z-]+:.* ## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: ## Build the provider and the simulator
	$(CARGO) build --locked --workspace --bins

.PHONY: verify
verify: $(DENY) ## Format, lints, layers, stale docs, dependencies
	$(CARGO) fmt --all --check
	$(CARGO) clippy --locked --workspace --all-targets --quiet -- --deny warnings
	$(CARGO) test --locked --workspace --quiet --test layers --test docs
	$(DENY) --locked check --hide-inclusion-graph bans licenses sources

# conda-forge's build where micromamba is there. Else compiled without optimisation: building it takes longer than it ever runs.
$(DENY):
	{ command -v micromamba >/dev/null && micromamba create --quiet --yes --channel conda-forge \
		--prefix $(CACHE)/tools/cargo-deny-$(DENY_VERSION) cargo-deny=$(DENY_VERSION); } || \
	$(CARGO) install --locked --debug --quiet --root $(CACHE)/tools/cargo-deny-$(DENY_VERSION) \
		--target-dir $(CACHE)/tools/target cargo-deny@$(DENY_VERSION)
	rm -rf $(CACHE)/tools/target

.PHONY: lab
lab: ## Build the real programs that the tests run against (ten minutes the first time)
	tests/lab/build

.PHONY: test
test: lab ## Run every test but those of the next two targets
	CARGO="$(CARGO)" tests/run

.PHONY: test-cluster-api
test-cluster-api: lab ## Run Cluster API's own control plane on the modules for CAPTF, through its whole life (needs root)
	tests/lab/build cluster-api
	$(CARGO) test --locked --workspace --test cluster_api -- --include-ignored

# For less at a time: `make test-faults FAULT_MINUTES=50 FAULT_PARTS="matrix race"`. The next run goes on from there.
FAULT_MINUTES ?= 0
FAULT_PARTS ?=

.PHONY: test-faults
test-faults: lab ## Try everything that can die half-way, at each of its acts (hours; goes on where it was stopped)
	CARGO="$(CARGO)" tests/faults $(FAULT_MINUTES) $(FAULT_PARTS)

# For less: `make fuzz FUZZ_SECONDS=60 FUZZ_TARGETS="yaml template"`.
FUZZ_SECONDS ?= 600
FUZZ_TARGETS ?= $(notdir $(wildcard fuzz/corpus/*))

.PHONY: fuzz
fuzz: ## Search for inputs from outside that break something (ten minutes for each kind)
	fuzz/run $(FUZZ_SECONDS) $(FUZZ_TARGETS)

.PHONY: captf-image
captf-image: ## Build the images that CAPTF runs, as OCI layouts in target/captf
	CARGO="$(CARGO)" modules/captf/image/build

.PHONY: captf-check
captf-check: lab build captf-image ## Judge the modules and images for CAPTF by its contract, and run them as its Jobs do
	KONTINUUM_CAPTF_IMAGES="$(TARGET)/captf" $(CARGO) test --locked --workspace --test captf

.PHONY: quickstart
quickstart: ## A cluster on simulated machines: build, apply, show
	examples/quickstart/up

.PHONY: quickstart-down
quickstart-down: ## Take the quick start's cluster down and remove all of it
	examples/quickstart/down

# For some of them: `make bench FIGURES="waits plan"`.
FIGURES ?=

.PHONY: bench
bench: lab build ## Print the figures, each beside what it is measured against (of the release that `make install` builds)
	KONTINUUM_SIMULATOR="$(TARGET)/debug/kontinuum-simulator" $(CARGO) bench --locked $(STATIC:%=--target %) --bench figures -- $(FIGURES)

.PHONY: docs
docs: ## Write docs/ from the models and the examples
	KONTINUUM_GOLDEN=write $(CARGO) test --locked --workspace --quiet --test docs

.PHONY: install
install: ## Build the release and put it where Terraform and OpenTofu look for local providers
	$(CARGO) build --locked --release --workspace --bin terraform-provider-kontinuum $(STATIC:%=--target %)
	@for host in registry.terraform.io registry.opentofu.org; do \
		folder=$(PLUGINS)/$$host/kontinuum/kontinuum/$(VERSION)/$(PLATFORM); \
		install -D -m 755 "$(TARGET)/$(STATIC)/release/terraform-provider-kontinuum" \
			"$$folder/terraform-provider-kontinuum_v$(VERSION)"; \
		echo "installed $$folder"; \
	done
