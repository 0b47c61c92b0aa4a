package remedies

import "fmt"

// RecoverQuorumCommand returns the shell command that creates a RecoverFromQuorumLoss request, and asks for its approval.
// The command has no double quote and no backslash, so that it stays as it is in a message.
func RecoverQuorumCommand(namespace, etcd, request, class string) string {
	return fmt.Sprintf(`(echo 'apiVersion: ops.cozy-etcd.io/v1alpha1'; echo 'kind: EtcdOpsRequest'; echo 'metadata: {name: %[3]s}'; `+
		`echo 'spec: {clusterRef: {name: %[2]s}, type: RecoverFromQuorumLoss, backupClassName: %[4]s}') | `+
		`kubectl -n %[1]s create -f - && kubectl cozy-etcd ops approve %[3]s -n %[1]s`, namespace, etcd, request, class)
}
