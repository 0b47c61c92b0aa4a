package kube

import (
	"bytes"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// NodesFolder has the keys of a control plane's Nodes.
const NodesFolder = "minions/"

// machineAnnotation is where Cluster API records a Node's Machine, before that Machine refers to the Node.
const machineAnnotation = "cluster.x-k8s.io/machine"

// MayHaveMachine reports whether a stored Node belongs to a Machine of Cluster API, or is encrypted.
func MayHaveMachine(node []byte) bool {
	return bytes.Contains(node, []byte(machineAnnotation)) || database.EncryptionKeyOf(node) != ""
}
