locals {
  endpoint = var.control_plane_endpoint != null ? var.control_plane_endpoint : var.endpoint

  # What API servers listen at (KubeadmConfig's bindPort), whatever port the endpoint has.
  api_server_port = coalesce(try(var.cluster_network.api_server_port, null), 6443)

  # No name of Kubernetes has an underscore, so that no two clusters share a backend.
  backend = join("_", [var.captf_tags["captf.io/namespace"], var.captf_tags["captf.io/cluster"]])

  zones = var.failure_domains != null ? var.failure_domains : flatten([
    for inventory in data.kontinuum_instances.inventory : [
      for machine in inventory.instances : try(machine.labels[var.zone_label], "")
      if(length(var.zone_selector) > 0 || contains(keys(machine.labels), "cluster-api")) &&
      alltrue([for key, value in var.zone_selector : try(machine.labels[key] == value, false)])
    ]
  ])
}

# Cluster API copies the endpoint once, and it stands in every certificate and kubeconfig: another one is a mistake.
resource "terraform_data" "endpoint" {
  count = 1
  input = local.endpoint

  lifecycle {
    ignore_changes = [input]

    precondition {
      condition     = local.endpoint != null
      error_message = "The cluster has no endpoint: set spec.variables.endpoint to the control planes' shared address or to a load balancer, as in { host = \"10.0.0.10\" }, or set spec.controlPlaneEndpoint."
    }

    precondition {
      condition     = alltrue([for balancer in var.load_balancers : balancer.ssh != null])
      error_message = "Each of spec.variables.load_balancers needs ssh = { host, host_key }: without it, its file would be one in the pod of a Job."
    }

    postcondition {
      condition     = try("${local.endpoint.host}:${local.endpoint.port}" == "${self.output.host}:${self.output.port}", false)
      error_message = "The endpoint of a cluster can't be changed: it is ${try("${self.output.host}:${self.output.port}", "none")}. Set it back; nothing was changed."
    }
  }
}

# A list, which may be empty: destroying the cluster does not fail on it.
data "kontinuum_instances" "inventory" {
  count = var.failure_domains == null ? 1 : 0
}
