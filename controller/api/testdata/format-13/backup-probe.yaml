# An annotation that was added after release 7053cf8a, written from the code that added it. Do not edit the sample.
metadata:
  annotations:
    cozy-etcd.io/probe: now
