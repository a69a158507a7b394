# CAPTF's kinds, as far as the templates use them (v1alpha1): an API server that has them finds a field that there is not.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: terraformclusters.infrastructure.cluster.x-k8s.io
spec:
  group: infrastructure.cluster.x-k8s.io
  scope: Namespaced
  names: { kind: TerraformCluster, listKind: TerraformClusterList, plural: terraformclusters, singular: terraformcluster }
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [source, identityRef]
              properties:
                source:
                  type: object
                  required: [image]
                  properties:
                    image: { type: string, minLength: 1, maxLength: 512 }
                    imagePullPolicy: { type: string, enum: [IfNotPresent, Always, Never] }
                identityRef:
                  type: object
                  required: [name]
                  properties:
                    name: { type: string, minLength: 1 }
                variables: { type: object, minProperties: 1, x-kubernetes-preserve-unknown-fields: true }
                controlPlaneEndpoint:
                  type: object
                  properties:
                    host: { type: string }
                    port: { type: integer }
                applyPolicy: { type: string, enum: [Automatic, Manual] }
                drift:
                  type: object
                  properties:
                    intervalSeconds: { type: integer }
                    action: { type: string, enum: [Report, Remediate] }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: terraformclustertemplates.infrastructure.cluster.x-k8s.io
spec:
  group: infrastructure.cluster.x-k8s.io
  scope: Namespaced
  names:
    kind: TerraformClusterTemplate
    listKind: TerraformClusterTemplateList
    plural: terraformclustertemplates
    singular: terraformclustertemplate
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [template]
              properties:
                template:
                  type: object
                  required: [spec]
                  properties:
                    spec:
                      type: object
                      required: [source]
                      properties:
                        source:
                          type: object
                          required: [image]
                          properties:
                            image: { type: string, minLength: 1, maxLength: 512 }
                        identityRef:
                          type: object
                          required: [name]
                          properties:
                            name: { type: string, minLength: 1 }
                        variables: { type: object, minProperties: 1, x-kubernetes-preserve-unknown-fields: true }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: terraformmachinetemplates.infrastructure.cluster.x-k8s.io
spec:
  group: infrastructure.cluster.x-k8s.io
  scope: Namespaced
  names:
    kind: TerraformMachineTemplate
    listKind: TerraformMachineTemplateList
    plural: terraformmachinetemplates
    singular: terraformmachinetemplate
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [template]
              properties:
                template:
                  type: object
                  required: [spec]
                  properties:
                    spec:
                      type: object
                      required: [source]
                      properties:
                        source:
                          type: object
                          required: [image]
                          properties:
                            image: { type: string, minLength: 1, maxLength: 512 }
                        identityRef:
                          type: object
                          required: [name]
                          properties:
                            name: { type: string, minLength: 1 }
                        variables: { type: object, minProperties: 1, x-kubernetes-preserve-unknown-fields: true }
                        remediation:
                          type: object
                          properties:
                            annotateMachine: { type: boolean }
                            unhealthyThreshold: { type: integer, minimum: 1, maximum: 100 }
                            healthCheckIntervalSeconds: { type: integer, minimum: 60, maximum: 86400 }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: terraformclusteridentities.infrastructure.cluster.x-k8s.io
spec:
  group: infrastructure.cluster.x-k8s.io
  scope: Cluster
  names:
    kind: TerraformClusterIdentity
    listKind: TerraformClusterIdentityList
    plural: terraformclusteridentities
    singular: terraformclusteridentity
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [secretRef]
              properties:
                secretRef:
                  type: object
                  required: [name, namespace]
                  properties:
                    name: { type: string, minLength: 1 }
                    namespace: { type: string, minLength: 1 }
                allowedNamespaces:
                  type: object
                  properties:
                    list: { type: array, minItems: 1, items: { type: string } }
                    selector: { type: object, x-kubernetes-preserve-unknown-fields: true }
