# A cluster of kubeadm on Linux hosts with cloud-init, whose control planes share the address 10.0.0.10.
apiVersion: cluster.x-k8s.io/v1beta2
kind: Cluster
metadata:
  name: demo
  namespace: clusters
spec:
  clusterNetwork:
    pods: { cidrBlocks: [192.168.0.0/16] }
    services: { cidrBlocks: [10.128.0.0/12] }
  controlPlaneRef:
    apiGroup: controlplane.cluster.x-k8s.io
    kind: KubeadmControlPlane
    name: demo
  infrastructureRef:
    apiGroup: infrastructure.cluster.x-k8s.io
    kind: TerraformCluster
    name: demo
---
apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
kind: TerraformCluster
metadata:
  name: demo
  namespace: clusters
spec:
  source: { image: "registry.example.org/captf-cluster:0.1.0" }
  identityRef: { name: kontinuum }
  variables:
    endpoint: { host: 10.0.0.10 }
    # Without it they are those of the inventory, which is then read at each refresh.
    failure_domains: [hall-1, hall-2, hall-3]
---
apiVersion: controlplane.cluster.x-k8s.io/v1beta2
kind: KubeadmControlPlane
metadata:
  name: demo
  namespace: clusters
spec:
  replicas: 3
  version: v1.36.3
  machineTemplate:
    spec:
      infrastructureRef:
        apiGroup: infrastructure.cluster.x-k8s.io
        kind: TerraformMachineTemplate
        name: demo-control-plane
      # A pod that nothing can evict would keep the machine, and with it the whole control plane, for ever.
      deletion: { nodeDrainTimeoutSeconds: 600 }
  rollout:
    strategy:
      type: RollingUpdate
      # 0 lets one machine go before the next comes, and needs three replicas. 1 takes a further machine first, in the zone of
      # Cluster API's choice: without one to spare in every zone, a rollout would wait for it for ever.
      rollingUpdate: { maxSurge: 0 }
  remediation:
    # By default it tries without end and without a pause: one mistake in a template would go through the whole park.
    maxRetry: 3
    retryPeriodSeconds: 600
  kubeadmConfigSpec:
    initConfiguration:
      # What the cluster module takes for the API servers' port: spec.clusterNetwork.apiServerPort, or this.
      localAPIEndpoint: { bindPort: 6443 }
      nodeRegistration: { name: "{{ ds.meta_data.local_hostname }}" }
    joinConfiguration:
      controlPlane: { localAPIEndpoint: { bindPort: 6443 } }
      nodeRegistration: { name: "{{ ds.meta_data.local_hostname }}" }
    files:
      # Nobody else raises the address before `kubeadm init` asks for the API server there. Not tried yet.
      - path: /etc/kubernetes/manifests/kube-vip.yaml
        permissions: "0600"
        content: |
          apiVersion: v1
          kind: Pod
          metadata:
            name: kube-vip
            namespace: kube-system
          spec:
            hostNetwork: true
            # It asks the API server beside it, and not the address that it is to raise.
            hostAliases:
              - ip: 127.0.0.1
                hostnames: [kubernetes]
            containers:
              - name: kube-vip
                image: ghcr.io/kube-vip/kube-vip:v1.0.3
                args: [manager]
                env:
                  - { name: address, value: 10.0.0.10 }
                  - { name: port, value: "6443" }
                  - { name: vip_arp, value: "true" }
                  - { name: vip_subnet, value: "32" }
                  - { name: cp_enable, value: "true" }
                  - { name: cp_namespace, value: kube-system }
                  - { name: vip_leaderelection, value: "true" }
                securityContext:
                  capabilities: { add: [NET_ADMIN, NET_RAW], drop: [ALL] }
                volumeMounts:
                  - { name: kubeconfig, mountPath: /etc/kubernetes/admin.conf }
            volumes:
              - name: kubeconfig
                hostPath: { path: /etc/kubernetes/admin.conf, type: File }
    # On the first control plane, admin.conf may do nothing before `kubeadm init` is nearly done.
    preKubeadmCommands:
      - "[ ! -e /run/kubeadm/kubeadm.yaml ] || sed -i 's#path: /etc/kubernetes/admin.conf#path: /etc/kubernetes/super-admin.conf#' /etc/kubernetes/manifests/kube-vip.yaml"
    postKubeadmCommands:
      - "sed -i 's#path: /etc/kubernetes/super-admin.conf#path: /etc/kubernetes/admin.conf#' /etc/kubernetes/manifests/kube-vip.yaml"
---
# Another template is another name: what is in one never changes.
apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
kind: TerraformMachineTemplate
metadata:
  name: demo-control-plane
  namespace: clusters
spec:
  template:
    spec:
      source: { image: "registry.example.org/captf-machine:0.1.0" }
      variables:
        selector: { match_labels: { cluster-api: linux, role: control-plane } }
      # A machine that was taken out of the inventory is replaced at once, any other after three looks.
      remediation: { annotateMachine: true }
---
apiVersion: cluster.x-k8s.io/v1beta2
kind: MachineHealthCheck
metadata:
  name: demo-control-plane
  namespace: clusters
spec:
  clusterName: demo
  selector:
    matchLabels: { cluster.x-k8s.io/control-plane: "" }
  checks:
    # From the Machine to its node. Hosts that install themselves first take longer.
    nodeStartupTimeoutSeconds: 2700
    unhealthyNodeConditions:
      - { type: Ready, status: Unknown, timeoutSeconds: 300 }
      - { type: Ready, status: "False", timeoutSeconds: 300 }
    unhealthyMachineConditions:
      # Longer than a Job that applies, and than the time between two checks for drift (half an hour): without
      # `annotateMachine`, a machine is looked at no more often than that.
      - { type: InfrastructureReady, status: "False", timeoutSeconds: 2700 }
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
      # As above: with a spare machine, { maxSurge: 1, maxUnavailable: 0 }.
      rollingUpdate: { maxSurge: 0, maxUnavailable: 1 }
  remediation: { maxInFlight: 1 }
  template:
    spec:
      clusterName: demo
      version: v1.36.3
      bootstrap:
        configRef:
          apiGroup: bootstrap.cluster.x-k8s.io
          kind: KubeadmConfigTemplate
          name: demo-workers
      infrastructureRef:
        apiGroup: infrastructure.cluster.x-k8s.io
        kind: TerraformMachineTemplate
        name: demo-workers
      deletion: { nodeDrainTimeoutSeconds: 600 }
---
apiVersion: bootstrap.cluster.x-k8s.io/v1beta2
kind: KubeadmConfigTemplate
metadata:
  name: demo-workers
  namespace: clusters
spec:
  template:
    spec:
      joinConfiguration:
        nodeRegistration: { name: "{{ ds.meta_data.local_hostname }}" }
---
apiVersion: infrastructure.cluster.x-k8s.io/v1alpha1
kind: TerraformMachineTemplate
metadata:
  name: demo-workers
  namespace: clusters
spec:
  template:
    spec:
      source: { image: "registry.example.org/captf-machine:0.1.0" }
      variables:
        selector: { match_labels: { cluster-api: linux, role: worker } }
      remediation: { annotateMachine: true }
---
apiVersion: cluster.x-k8s.io/v1beta2
kind: MachineHealthCheck
metadata:
  name: demo-workers
  namespace: clusters
spec:
  clusterName: demo
  selector:
    matchLabels: { cluster.x-k8s.io/deployment-name: demo-workers }
  checks:
    nodeStartupTimeoutSeconds: 2700
    unhealthyNodeConditions:
      - { type: Ready, status: Unknown, timeoutSeconds: 300 }
      - { type: Ready, status: "False", timeoutSeconds: 300 }
    unhealthyMachineConditions:
      - { type: InfrastructureReady, status: "False", timeoutSeconds: 2700 }
  remediation:
    # More than that at once is a broken network or a broken template, and no reason to go through the park.
    triggerIf: { unhealthyLessThanOrEqualTo: 40% }
