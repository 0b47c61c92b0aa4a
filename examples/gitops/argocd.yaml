# A tenant's etcd that follows Git through Argo CD. Its name is that of the release, which the chart insists on.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: tenant-a-etcd
spec:
  project: default
  source:
    repoURL: https://github.com/cozy-etcd/cozy-etcd
    targetRevision: main
    path: charts/etcd
    helm:
      releaseName: etcd
      valuesObject:
        gitops:
          enabled: true
          # Only for the first sync of an etcd whose EtcdCluster lacks Prune=false: true. Take it out again with the next commit.
          handOver: false
        version: 3.6.11
        replicas: 3
        size: 10Gi
  destination:
    server: https://kubernetes.default.svc
    namespace: tenant-a
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions: [CreateNamespace=true]
