apiVersion: v2
name: cozy-etcd
description: Trial chart. A tenant's etcd and the controller that backs it up and restores it, in one release called etcd.
type: application
kubeVersion: ">=1.31.0-0"
version: 0.1.0
appVersion: 0.1.0
dependencies:
  - name: etcd
    version: 0.1.0
    condition: install.etcd
  - name: etcd-controller
    version: 0.1.0
    condition: install.controller
