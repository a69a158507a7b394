module github.com/kontinuum/terraform-provider-kontinuum/tests/lab/yaml

go 1.26.6

require (
	go.yaml.in/yaml/v2 v2.4.4
	go.yaml.in/yaml/v3 v3.0.5
	go.yaml.in/yaml/v4 v4.0.0-rc.4
)
