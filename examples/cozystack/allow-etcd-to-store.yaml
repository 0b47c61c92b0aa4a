# Lets the Pods of all tenants' etcds reach a store that runs in the cluster. Cozystack's own policies keep every tenant
# below the root from the Services of tenant-root. Before v1.8, they also keep a nested tenant from its ingress.
#
# The label selects members, snapshot Jobs and the Pods of download checks. A tenant that can create Pods can set it too.
# Keep only the rule for the endpoint that your BackupClass names. For another store in the cluster, put the namespace,
# the labels and the port of its Pods into the second rule.
apiVersion: cilium.io/v2
kind: CiliumClusterwideNetworkPolicy
metadata:
  name: allow-etcd-to-store
spec:
  endpointSelector:
    matchExpressions:
      - {key: etcd-operator.cozystack.io/cluster, operator: Exists}
      # Only tenants: in a namespace without policies, this policy would deny all other egress. Every tenant's
      # namespace has this label. The labels below tenant.cozystack.io are missing from tenant-root.
      - {key: "k8s:io.cilium.k8s.namespace.labels.namespace.cozystack.io/host", operator: Exists}
  egress:
    # The endpoint is https://s3.DOMAIN, at the ingress of tenant-root.
    - toEndpoints:
        - matchLabels:
            "k8s:io.kubernetes.pod.namespace": tenant-root
            cozystack.io/service: ingress
      toPorts:
        - ports: [{port: "443", protocol: TCP}]
    # The endpoint is the Service seaweedfs-s3.tenant-root.svc.
    - toEndpoints:
        - matchLabels:
            "k8s:io.kubernetes.pod.namespace": tenant-root
            app.kubernetes.io/name: seaweedfs
            app.kubernetes.io/component: s3
      toPorts:
        - ports: [{port: "8333", protocol: TCP}]
