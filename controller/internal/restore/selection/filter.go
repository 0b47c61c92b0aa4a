package selection

import (
	"bytes"
	"iter"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// Filter decides which differences a partial restore writes.
type Filter struct {
	// prefix is the prefix of the control plane's keys.
	prefix string

	// namespaces and resources are the selection. An empty list selects everything.
	namespaces []string
	resources  []string
	// clusterScoped are the selected resources that have no namespace. The list of namespaces does not limit them.
	clusterScoped []string
	// addOnly is true if the restore only creates missing objects.
	addOnly bool
	// neededNamespaces are the namespaces of the selected objects. The restore creates each such Namespace if it is
	// missing, even if Namespaces are not among the selected resources.
	neededNamespaces map[string]bool

	// whole is true if nothing limits the restore.
	whole bool
	// methodReplace is true if the restore method is Replace. That method can neither leave out a key nor adjust a
	// value.
	methodReplace bool

	// undeleted is the object that an undelete names. It is nil for other restores.
	undeleted *kube.Ref
	// dependents are the objects that return with the undeleted object because it owns them, directly or indirectly.
	// The set is empty for a Namespace, whose contents are selected by their namespace.
	dependents map[kube.Ref]bool
	// standalone is true if the undeleted object has no owner and no dependent, and its return affects no other object.
	standalone bool
	// undoes is true if the snapshot has the state before an earlier restore. A selected type need not have objects in it.
	undoes bool
	// unrelated are the ranges of keys that the restore need not read, in order.
	unrelated []keyRange
}

// Whole returns the Filter that inspects the restore of a whole control plane.
func Whole(prefix string) *Filter {
	return &Filter{prefix: prefix, whole: true}
}

// Writes reports whether a difference is written. The key of the change includes the prefix.
func (f *Filter) Writes(change keyspace.Change) bool {
	// A key appears if only the snapshot has it, and vanishes if only the running etcd has it. In a Change, Then is the
	// snapshot's entry, and Now is the live entry.
	creates := change.Verdict == keyspace.Appears
	if f.addOnly && !creates {
		return false
	}

	key := f.relativeKey(change.Key)
	if isAllocatorKey(key) {
		return false
	}

	r := kube.RefOf(key)
	switch {
	case f.selects(r):
		return true
	case r.Resource == kube.Volumes && slices.Contains(f.resources, kube.Volumes):
		return f.writesVolume(change)
	case r.Resource == kube.IPAddresses && !f.Undeletes():
		// An undelete copies no IPAddresses. It allocates new ones when it writes their Service.
		return f.writesIPAddress(change)
	default:
		isNeededNamespace := r.IsNamespace() && f.neededNamespaces[r.Name]
		return isNeededNamespace && creates
	}
}

// writesVolume reports whether a volume belongs to the selected namespaces, in both the snapshot and the running etcd.
// A side that lacks the volume is ignored. A volume has no namespace of its own, so the namespace of its claim counts.
func (f *Filter) writesVolume(change keyspace.Change) bool {
	switch change.Verdict {
	case keyspace.Appears:
		return f.selectsClaimOf(change.Then)
	case keyspace.Vanishes:
		return f.selectsClaimOf(change.Now)
	}

	if !f.selectsClaimOf(change.Then) {
		return false
	}
	// A live volume without a claim belongs to no other namespace, so it may return to its earlier claim.
	liveClaim, ok := readClaimOf(change.Now)
	if !ok {
		return false
	}
	return liveClaim == kube.NoClaim || f.selectsClaim(liveClaim)
}

// selectsClaimOf reports whether a stored volume refers to a claim in a selected namespace.
func (f *Filter) selectsClaimOf(volume keyspace.Entry) bool {
	claim, ok := readClaimOf(volume)
	return ok && f.selectsClaim(claim)
}

// selectsClaim reports whether the options name the namespace of a claim, which is given as namespace/name.
func (f *Filter) selectsClaim(claim string) bool {
	return slices.Contains(f.namespaces, kube.NamespaceOfClaim(claim))
}

// readClaimOf returns the namespace/name of a stored volume's claim. It returns false if reading the value fails.
func readClaimOf(volume keyspace.Entry) (claim string, ok bool) {
	value, err := volume.Value()
	if err != nil {
		return "", false
	}
	return kube.Decode(kube.Volumes, value).Claim, true
}

// writesIPAddress reports whether an IPAddress belongs to a selected Service, in both the snapshot and the running
// etcd. A side that lacks the IPAddress is ignored.
//
// An API server repairs IPAddresses before it becomes ready, and exits a minute later if one of those requests fails.
// That happens if another replica was faster, or if admission is not ready yet. So the restore writes the IPAddresses
// of its Services, and leaves nothing to repair.
func (f *Filter) writesIPAddress(change keyspace.Change) bool {
	switch change.Verdict {
	case keyspace.Appears:
		return f.selectsServiceOf(change.Then)
	case keyspace.Vanishes:
		return f.selectsServiceOf(change.Now)
	}
	return f.selectsServiceOf(change.Then) && f.selectsServiceOf(change.Now)
}

// selectsServiceOf reports whether a stored IPAddress belongs to a selected Service. An IPAddress that cannot be read
// is left to Kubernetes.
func (f *Filter) selectsServiceOf(address keyspace.Entry) bool {
	value, err := address.Value()
	if err != nil {
		return false
	}
	parent := kube.Decode(kube.IPAddresses, value).Parent
	return parent.Resource == kube.Services && f.selects(kube.Ref{Place: parent})
}

// selects reports whether an object is in the selection. Writes adds the objects that the selected ones need.
func (f *Filter) selects(r kube.Ref) bool {
	if f.Undeletes() && !f.undeleted.IsNamespace() {
		return f.isUndeleted(r) || f.dependents[r] || f.definedByUndeleted(r)
	}

	isClusterScoped := r.HomeNamespace() == ""
	if isClusterScoped && slices.Contains(f.clusterScoped, r.Resource) {
		return true
	}
	return f.selectsNamespaceOf(r) && f.selectsResourceOf(r)
}

func (f *Filter) selectsNamespaceOf(r kube.Ref) bool {
	return len(f.namespaces) == 0 || slices.Contains(f.namespaces, r.HomeNamespace())
}

func (f *Filter) selectsResourceOf(r kube.Ref) bool {
	return len(f.resources) == 0 || slices.Contains(f.resources, r.Resource)
}

// relativeKey removes the control plane's prefix from a key.
func (f *Filter) relativeKey(key []byte) []byte {
	return key[len(f.prefix):]
}

// KeysBelow yields the control plane's keys below a path. The path is empty or ends with a slash.
func (f *Filter) keysBelow(snapshot kube.Snapshot, path string) iter.Seq2[keyspace.Entry, error] {
	return kube.KeysBelow(snapshot, f.prefix+path)
}

// isAllocatorKey reports whether a relative key holds a bitmap of allocated addresses.
func isAllocatorKey(key []byte) bool {
	return bytes.HasPrefix(key, []byte(kube.AllocatorsPath))
}
