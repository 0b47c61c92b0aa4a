package changelogtest

import (
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

// FakeCozystackRestore returns the events of each revision with which Cozystack's restore replaces the keys of a
// control plane: one deletes all keys, and each of the others creates one, in ascending order.
func FakeCozystackRestore(schema string) [][]changelog.Event {
	paths := []string{"apiregistration.k8s.io/apiservices/v1."}
	for i := range 25 {
		paths = append(paths, fmt.Sprintf("clusterrolebindings/system:controller:%02d", i))
	}
	paths = append(paths,
		"clusterroles/cluster-admin",
		"configmaps/kube-system/kubeadm-config",
		"namespaces/default",
		"namespaces/kube-system",
		"secrets/shop/password",
		"services/specs/default/kubernetes",
		"statefulsets/shop/database",
	)

	revisions := [][]changelog.Event{nil}
	for _, path := range paths {
		key := "/" + schema + "/" + path
		revisions[0] = append(revisions[0], Delete(key))
		revisions = append(revisions, []changelog.Event{Put(key, "v", 1, 1)})
	}
	return revisions
}

// Positions in the result of FakeCozystackRestore. Each is the number of revisions up to that point.
const (
	RestoreBeforeAdminRole = 10
	RestoreBeforeSystem    = 29
	RestoreAfterSystem     = 31
	RestoreBeforeLastKey   = 33
)
