variable "endpoint" {
  description = "Where everybody reaches the API server: the nodes' shared address (VIP), or a load balancer's. It stays for the life of the cluster. Not needed where spec.controlPlaneEndpoint is set."
  type        = object({ host = string, port = optional(number, 6443) })
  default     = null
}

variable "load_balancers" {
  description = "Load balancers whose backends each control plane joins and leaves by itself, by names of your choice. Machines that exist already do not hear of a change."
  type = map(object({
    kind           = string
    path           = string
    backend        = optional(string)
    reload_command = optional(list(string))
    ssh = optional(object({
      host     = string
      host_key = string
      user     = optional(string)
      port     = optional(number)
    }))
  }))
  default = {}
}

variable "failure_domains" {
  description = "The zones that control planes are spread over. Default: those of the inventory's machines that zone_selector matches, by their label zone_label."
  type        = list(string)
  default     = null
}

variable "zone_label" {
  description = "The label by which machines say in which zone they are."
  type        = string
  default     = "topology.kubernetes.io/zone"
}

variable "zone_selector" {
  description = "The labels of machines that can become control planes. A zone where none of them stands would be chosen each time, and keep the control plane waiting for ever. Default: all that have the label cluster-api."
  type        = map(string)
  default     = {}
}
