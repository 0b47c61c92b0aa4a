package life

import (
	"iter"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// Kamaji deletes the keys of a control plane before its Pods have ended, and many programs then write some again: the
// API server's own controllers, the controller manager, Kamaji's kubeadm phases and an autoscaler. Likewise, a prefix
// gets its first keys before an API server has finished starting. Neither state is the control plane's data.

// provingKeys are written by an API server's post-start hooks, once for each start, and by no controller. Either one is
// enough, because a user may have deleted the other, or a DataStore override may keep it in another etcd.
var provingKeys = []string{"clusterroles/cluster-admin", "priorityclasses/system-node-critical"}

// ProvesWhole reports whether a key, without its prefix, proves that the prefix has a whole control plane.
func ProvesWhole(relativeKey []byte) bool { return slices.Contains(provingKeys, string(relativeKey)) }

// IsWhole reports whether a prefix has a whole control plane. list yields the keys in the interval [from, to), of a
// snapshot or of a running etcd.
//
// The result says nothing about another program's prefix. Nor does a state that is not whole prove a deletion, so that
// result alone never permits deleting anything.
func IsWhole[Key any](list func(from, to []byte) iter.Seq2[Key, error], prefix string) (bool, error) {
	for _, key := range provingKeys {
		for _, err := range list([]byte(prefix+key), []byte(prefix+key+"\x00")) {
			return err == nil, err
		}
	}
	return false, nil
}

// IsWholeIn is IsWhole for an open snapshot. An error counts as true, because the caller's own read of the keys fails
// with the same error.
func IsWholeIn(snapshot *keyspace.Snapshot, prefix string) bool {
	whole, err := IsWhole(snapshot.Range, prefix)
	return whole || err != nil
}

// readyStates are those of Kamaji's states in which an API server has passed its readiness probe.
var readyStates = []string{"Ready", "WriteLimited"}

// IsReady reports whether a control plane's API server has finished starting, and so has made its prefix whole.
func IsReady(p *kamajiv1alpha1.TenantControlPlane) bool {
	return p.DeletionTimestamp.IsZero() && slices.Contains(readyStates, p.Status.Kubernetes.Version.Status)
}

// WasNeverReady reports whether a control plane is waiting for its first API server. Kamaji records the version only
// once one is ready.
func WasNeverReady(p *kamajiv1alpha1.TenantControlPlane) bool {
	version := p.Status.Kubernetes.Version
	return version.Version == "" && slices.Contains([]string{"Provisioning", "NotReady"}, version.Status)
}
