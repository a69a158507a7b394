# A cluster of Talos machines, by Talos' own providers for Cluster API (control plane 0.5, bootstrap 0.6). The control planes
# share the address 10.0.0.10, which Talos raises by itself.
# Cluster, TerraformCluster and MachineHealthChecks are those of kubeadm.yaml, with this controlPlaneRef:
#
#   controlPlaneRef: { apiGroup: controlplane.cluster.x-k8s.io, kind: TalosControlPlane, name: demo }
apiVersion: controlplane.cluster.x-k8s.io/v1alpha3
kind: TalosControlPlane
metadata:
  name: demo
  namespace: clusters
spec:
  replicas: 3
  version: v1.36.3
  infrastructureTemplate:
    apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
    kind: TerraformMachineTemplate
    name: demo-talos-control-plane
  rolloutStrategy:
    type: RollingUpdate
    # Takes a machine to spare in every zone.
    rollingUpdate: { maxSurge: 1 }
  controlPlaneConfig:
    controlplane:
      generateType: controlplane
      talosVersion: v1.13
      strategicPatches:
        - |
          machine:
            install: { disk: /dev/sda }
            network:
              interfaces:
                - deviceSelector: { physical: true }
                  dhcp: true
                  vip: { ip: 10.0.0.10 }
---
apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
kind: TerraformMachineTemplate
metadata:
  name: demo-talos-control-plane
  namespace: clusters
spec:
  template:
    spec:
      source: { image: "registry.example.org/captf-machine-talos:0.1.0" }
      variables:
        selector: { match_labels: { cluster-api: talos, role: control-plane } }
      remediation: { annotateMachine: true }
---
apiVersion: cluster.x-k8s.io/v1beta2
kind: MachineDeployment
metadata:
  name: demo-workers
  namespace: clusters
spec:
  clusterName: demo
  replicas: 3
  selector: {}
  rollout:
    strategy:
      type: RollingUpdate
      rollingUpdate: { maxSurge: 0, maxUnavailable: 1 }
  remediation: { maxInFlight: 1 }
  template:
    spec:
      clusterName: demo
      version: v1.36.3
      bootstrap:
        configRef:
          apiGroup: bootstrap.cluster.x-k8s.io
          kind: TalosConfigTemplate
          name: demo-workers
      infrastructureRef:
        apiGroup: infrastructure.cluster.x-k8s.io
        kind: TerraformMachineTemplate
        name: demo-talos-workers
      deletion: { nodeDrainTimeoutSeconds: 600 }
---
apiVersion: bootstrap.cluster.x-k8s.io/v1alpha3
kind: TalosConfigTemplate
metadata:
  name: demo-workers
  namespace: clusters
spec:
  template:
    spec:
      generateType: worker
      talosVersion: v1.13
      strategicPatches:
        - |
          machine:
            install: { disk: /dev/sda }
---
apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
kind: TerraformMachineTemplate
metadata:
  name: demo-talos-workers
  namespace: clusters
spec:
  template:
    spec:
      source: { image: "registry.example.org/captf-machine-talos:0.1.0" }
      variables:
        selector: { match_labels: { cluster-api: talos, role: worker } }
      remediation: { annotateMachine: true }
