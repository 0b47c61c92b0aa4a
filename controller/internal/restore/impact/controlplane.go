package impact

import (
	"cmp"

	"k8s.io/utils/ptr"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// controlPlaneState says how a control plane relates to the snapshot.
type controlPlaneState int

const (
	// stateSame means that the snapshot has the control plane's own data.
	stateSame controlPlaneState = iota
	// stateAbsent means that the snapshot has nothing below the control plane's prefix, or no whole control plane.
	stateAbsent
	// stateUnlisted means that the relation is unknown, because the snapshot has more roots than the findings list.
	stateUnlisted
	// stateRecreated means that the snapshot has the data of another control plane below this control plane's prefix.
	stateRecreated
	// stateDeleted means that the snapshot has the control plane's data, but no TenantControlPlane has its prefix.
	stateDeleted
	// stateMoved means that the snapshot has the control plane's data, but the control plane uses another etcd now.
	stateMoved
)

// controlPlane is a control plane that uses the etcd now, or whose data are in the snapshot.
type controlPlane struct {
	// root is the first path segment of the control plane's keys. Kamaji calls it the schema.
	root  backupstrategy.Schema
	state controlPlaneState
	// current is nil if the control plane was deleted.
	current *kamajiv1alpha1.TenantControlPlane
	// atBackup is the Backup's entry for the restored keys. It is empty if the Backup has no such entry.
	atBackup checkpoint.OriginControlPlane
	// previousRoot is set if the state is stateAbsent, and the Backup has a predecessor below this other root.
	previousRoot backupstrategy.Schema
	// stoppedByCozystack means that a restore of Cozystack's has not finished. It is set only for a partial restore.
	stoppedByCozystack bool
}

// name returns namespace/name if that is known, and otherwise the prefix.
func (p controlPlane) name() string {
	if p.current != nil {
		return kamaji.QualifiedName(p.current)
	}
	return cmp.Or(p.atBackup.Name, p.root.Prefix())
}

// usesThisEtcd reports whether the control plane exists, and reads its data from this etcd now.
func (p controlPlane) usesThisEtcd() bool {
	return p.state != stateDeleted && p.state != stateMoved
}

// hasNewPrefix reports whether the control plane has the name of one in the Backup, but another prefix.
func (p controlPlane) hasNewPrefix() bool { return p.previousRoot != "" }

// isMigrating reports whether Kamaji is copying the control plane's keys to another DataStore, or is about to.
func (p controlPlane) isMigrating() bool {
	if !p.usesThisEtcd() {
		return false
	}
	if p.current.Status.Kubernetes.Version.Status == kamajiv1alpha1.VersionMigrating {
		return true
	}

	currentStore := p.current.Status.Storage.DataStoreName
	desiredStore := p.current.Spec.DataStore
	bothKnown := currentStore != "" && desiredStore != ""
	return bothKnown && currentStore != desiredStore
}

// isHalfRestoredInBackup reports whether the snapshot has a state that an unfinished restore had left.
func (p controlPlane) isHalfRestoredInBackup() bool {
	return p.atBackup.HalfRestored && p.state != stateAbsent
}

// replicas returns the desired number of API servers. The control plane must exist.
func (p controlPlane) replicas() int32 {
	return ptr.Deref(p.current.Spec.ControlPlane.Deployment.Replicas, 1)
}

// version returns the current Kubernetes version. The control plane must exist.
func (p controlPlane) version() string {
	return cmp.Or(p.current.Status.Kubernetes.Version.Version, p.current.Spec.Kubernetes.Version)
}

// nameWithVersions names the control plane together with its Kubernetes versions in the Backup and now.
func (p controlPlane) nameWithVersions() string {
	return p.name() + " (" + p.atBackup.Version + " in the Backup, " + p.version() + " now)"
}

// findElsewhere looks for this control plane among the TenantControlPlanes of all DataStores, and returns nil if it is
// not there. A match has the same root and, if the Backup records a UID, the same UID.
func (p controlPlane) findElsewhere(all []kamajiv1alpha1.TenantControlPlane) *kamajiv1alpha1.TenantControlPlane {
	for i := range all {
		candidate := &all[i]
		uidFits := p.atBackup.UID == "" || p.atBackup.UID == string(candidate.UID)
		if uidFits && kamaji.SchemaOf(candidate) == p.root {
			return candidate
		}
	}
	return nil
}
