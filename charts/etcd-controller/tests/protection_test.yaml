suite: The Lease of the EtcdProtections
templates: [templates/protection-lease.yaml]
release: {name: etcd-controller, namespace: cozy-etcd-system}
tests:
  - it: is the only Lease that the Role grants, and only to read
    documentIndex: 0
    asserts:
      - equal:
          path: rules
          value: [{apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [cozy-etcd-protection], verbs: [get]}]
  - it: can be read by every authenticated user
    documentIndex: 1
    asserts:
      - equal: {path: "subjects[0].name", value: "system:authenticated"}
