apiVersion: mirror.cozy-etcd.io/v1alpha1
kind: BackupMirror
metadata: {name: offsite, generation: 1}
spec:
  destination:
    s3:
      endpoint: https://s3.example.com
      bucket: etcd-offsite
      key: cluster-a
      credentialsSecretRef: {name: offsite-credentials}
  encryption:
    recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
  retention: {maxAge: 90d}
  objectLock: {period: 30d, mode: Compliance}
status:
  conditions:
    - type: RetentionPolicy
      status: "True"
      observedGeneration: 1
      reason: "sha256:ee6310e241b55756"
      message: "maxAge=90d from 2026-11-17T03:00:00Z"
      lastTransitionTime: "2026-11-17T03:00:00Z"
