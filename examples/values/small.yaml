# One member, for trying things out: no redundancy, and every restart of the member is an outage.
replicas: 1
size: 1Gi
resources:
  cpu: 500m
  memory: 256Mi
