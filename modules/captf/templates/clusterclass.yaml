# The same as a class, for clusters behind a load balancer: HAProxy on a host of its own. A cluster of it is the last document.
apiVersion: cluster.x-k8s.io/v1beta2
kind: ClusterClass
metadata:
  name: kontinuum-kubeadm
  namespace: clusters
spec:
  infrastructure:
    templateRef:
      apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
      kind: TerraformClusterTemplate
      name: kontinuum
  controlPlane:
    templateRef:
      apiVersion: controlplane.cluster.x-k8s.io/v1beta2
      kind: KubeadmControlPlaneTemplate
      name: kontinuum
    machineInfrastructure:
      templateRef:
        apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
        kind: TerraformMachineTemplate
        name: kontinuum-control-plane
    deletion: { nodeDrainTimeoutSeconds: 600 }
    healthCheck:
      checks:
        nodeStartupTimeoutSeconds: 2700
        unhealthyNodeConditions:
          - { type: Ready, status: Unknown, timeoutSeconds: 300 }
          - { type: Ready, status: "False", timeoutSeconds: 300 }
        unhealthyMachineConditions:
          - { type: InfrastructureReady, status: "False", timeoutSeconds: 2700 }
  workers:
    machineDeployments:
      - class: worker
        bootstrap:
          templateRef:
            apiVersion: bootstrap.cluster.x-k8s.io/v1beta2
            kind: KubeadmConfigTemplate
            name: kontinuum-worker
        infrastructure:
          templateRef:
            apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
            kind: TerraformMachineTemplate
            name: kontinuum-worker
        deletion: { nodeDrainTimeoutSeconds: 600 }
        healthCheck:
          checks:
            nodeStartupTimeoutSeconds: 2700
            unhealthyNodeConditions:
              - { type: Ready, status: Unknown, timeoutSeconds: 300 }
              - { type: Ready, status: "False", timeoutSeconds: 300 }
            unhealthyMachineConditions:
              - { type: InfrastructureReady, status: "False", timeoutSeconds: 2700 }
          remediation:
            triggerIf: { unhealthyLessThanOrEqualTo: 40% }
  variables:
    - name: endpoint
      required: true
      schema:
        openAPIV3Schema:
          type: object
          required: [host, port]
          properties:
            host: { type: string }
            port: { type: integer }
  patches:
    - name: endpoint
      definitions:
        - selector:
            apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
            kind: TerraformClusterTemplate
            matchResources: { infrastructureCluster: true }
          jsonPatches:
            - op: add
              path: /spec/template/spec/variables/endpoint
              valueFrom: { variable: endpoint }
---
apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
kind: TerraformClusterTemplate
metadata:
  name: kontinuum
  namespace: clusters
spec:
  template:
    spec:
      source: { image: "registry.example.org/captf-cluster:0.1.0" }
      identityRef: { name: kontinuum }
      variables:
        # Of the machines that kontinuum-control-plane selects.
        zone_selector: { cluster-api: linux, role: control-plane }
        load_balancers:
          first:
            kind: haproxy
            path: /etc/haproxy/haproxy.cfg
            reload_command: [systemctl, reload, haproxy]
            ssh: { host: 10.0.0.2, host_key: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g" }
---
apiVersion: controlplane.cluster.x-k8s.io/v1beta2
kind: KubeadmControlPlaneTemplate
metadata:
  name: kontinuum
  namespace: clusters
spec:
  template:
    spec:
      rollout:
        strategy:
          type: RollingUpdate
          # Takes a machine to spare in every zone; see kubeadm.yaml.
          rollingUpdate: { maxSurge: 1 }
      remediation:
        maxRetry: 3
        retryPeriodSeconds: 600
      kubeadmConfigSpec:
        initConfiguration:
          localAPIEndpoint: { bindPort: 6443 }
          nodeRegistration: { name: "{{ ds.meta_data.local_hostname }}" }
        joinConfiguration:
          controlPlane: { localAPIEndpoint: { bindPort: 6443 } }
          nodeRegistration: { name: "{{ ds.meta_data.local_hostname }}" }
---
apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
kind: TerraformMachineTemplate
metadata:
  name: kontinuum-control-plane
  namespace: clusters
spec:
  template:
    spec:
      source: { image: "registry.example.org/captf-machine:0.1.0" }
      variables:
        selector: { match_labels: { cluster-api: linux, role: control-plane } }
      remediation: { annotateMachine: true }
---
apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
kind: TerraformMachineTemplate
metadata:
  name: kontinuum-worker
  namespace: clusters
spec:
  template:
    spec:
      source: { image: "registry.example.org/captf-machine:0.1.0" }
      variables:
        selector: { match_labels: { cluster-api: linux, role: worker } }
      remediation: { annotateMachine: true }
---
apiVersion: bootstrap.cluster.x-k8s.io/v1beta2
kind: KubeadmConfigTemplate
metadata:
  name: kontinuum-worker
  namespace: clusters
spec:
  template:
    spec:
      joinConfiguration:
        nodeRegistration: { name: "{{ ds.meta_data.local_hostname }}" }
---
apiVersion: cluster.x-k8s.io/v1beta2
kind: Cluster
metadata:
  name: demo
  namespace: clusters
spec:
  clusterNetwork:
    pods: { cidrBlocks: [192.168.0.0/16] }
    services: { cidrBlocks: [10.128.0.0/12] }
  topology:
    classRef: { name: kontinuum-kubeadm }
    version: v1.36.3
    controlPlane: { replicas: 3 }
    workers:
      machineDeployments:
        - { class: worker, name: workers, replicas: 3 }
    variables:
      - name: endpoint
        value: { host: 10.0.0.2, port: 443 }
