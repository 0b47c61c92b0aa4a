// Package fieldmanager names the field managers that the controller writes as.
package fieldmanager

// Restore is the field manager of everything that a restore writes.
const Restore = "cozy-etcd-restore"
