apiVersion: v2
name: etcd
description: A tenant's etcd. An EtcdCluster with its own CAs, exposed to Kamaji as a DataStore.
type: application
version: 0.1.0
appVersion: "3.6.18"
keywords: [etcd, kamaji, cozystack, multi-tenancy]
