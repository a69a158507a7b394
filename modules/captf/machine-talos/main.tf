# machine and machine-talos are the same but for the defaults in variables.tf, and a test compares them. No folder is shared: an
# image holds one module, and nothing may lead out of it.

locals {
  # Whoever comes again without a state gets the machine that it had.
  owner = "${var.captf_object.namespace}/${var.captf_object.kind}/${var.captf_object.name}"

  # Names of pools and hosts have 63 characters at most, and no dot.
  names = {
    for kind, name in { pool = var.captf_object.name, node = var.machine_name } :
    kind => join("-", [trim(substr(replace(name, ".", "-"), 0, 54), "-"), substr(sha256("${local.owner}/${name}"), 0, 8)])
  }
  node_name = can(regex("^[a-z0-9-]{1,63}$", var.machine_name)) ? var.machine_name : local.names.node

  schema     = "kontinuum.sh/captf-cluster/v1"
  exports    = merge(var.captf_cluster_outputs, var.external_cluster_exports)
  zone_label = try(local.exports.zone_label, "topology.kubernetes.io/zone")

  # Null where the machine was taken out of the inventory: nothing below may fail then, or it could not be destroyed.
  machine = one(flatten(kontinuum_instance_pool.claim[*].members))
}

resource "kontinuum_instance_pool" "claim" {
  count = 1

  name                 = local.names.pool
  owner                = local.owner
  annotations          = var.captf_tags
  replicas             = 1
  require_capacity     = true
  wipe_user_volumes    = var.volumes.wipe
  accept_leftover_data = var.volumes.accept

  selector = {
    match_labels = var.selector.match_labels
    match_expressions = concat(
      var.selector.match_expressions,
      [for zone in var.failure_domain[*] : { key = local.zone_label, operator = "In", values = [zone] }],
    )
  }

  timeouts = { create = var.timeouts.claim, delete = var.timeouts.reset }

  lifecycle {
    precondition {
      condition     = length(local.exports) > 0
      error_message = "No cluster module says which load balancers a control plane joins: for a cluster that is managed elsewhere, set the variable external_cluster_exports, to { load_balancers = {} } where there are none."
    }

    precondition {
      condition     = try(local.exports.schema, local.schema) == local.schema
      error_message = "The cluster module exports ${try(local.exports.schema, "")}, and this machine module reads ${local.schema}: use images of the same version."
    }
  }
}

# Before the machine becomes a control plane: `kubeadm init` ends by asking for the API server at the cluster's endpoint.
resource "kontinuum_load_balancer_member" "api" {
  for_each = { for name, balancer in try(local.exports.load_balancers, {}) : name => balancer if var.control_plane }

  name          = local.node_name
  address       = try(coalesce(local.machine.address), "0.0.0.0")
  port          = try(local.exports.api_server_port, 6443)
  load_balancer = each.value
}

resource "kontinuum_machine_bootstrap" "node" {
  count = 1

  machine    = { name = try(local.machine.name, "gone"), uid = try(local.machine.uid, "gone") }
  pool       = { uid = one(kontinuum_instance_pool.claim[*].uid) }
  format     = coalesce(var.payload_format, var.bootstrap_format)
  payload_wo = var.bootstrap_data
  node_name  = local.node_name
  # Of this claim, not of the machine: the next Machine on the same host must not be taken for this one's node.
  provider_id = "kontinuum://${try(local.machine.name, "gone")}/${one(kontinuum_instance_pool.claim[*].uid)}"
  reset       = var.reset
  timeouts    = { create = var.timeouts.deliver, delete = var.timeouts.reset }

  depends_on = [kontinuum_load_balancer_member.api]

  lifecycle {
    precondition {
      condition     = contains(["cloud-config", "ignition", "talos"], coalesce(var.payload_format, var.bootstrap_format))
      error_message = "bootstrap_data is ${coalesce(var.payload_format, var.bootstrap_format)}: expected cloud-config or ignition for a Linux host, or talos by the variable payload_format."
    }
  }
}
