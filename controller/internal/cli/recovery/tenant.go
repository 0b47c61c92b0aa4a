package recovery

import (
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// tenant is the recovery of one etcd. The planner fills it in, and the steps of recoverTenant act on it.
type tenant struct {
	// name is the etcd's namespace and name.
	name client.ObjectKey
	// newest has at least its newest snapshot of each lineage, oldest first.
	newest []*importer.Item
	// scoped means that a suggested flag must name the etcd, because the command covers others too.
	scoped bool
	// deleted is set if only this control plane returns, into an ancestor's running etcd.
	deleted *backupstrategy.ManifestControlPlane
	observed
	state.State
	// replaced is the note of an earlier run's restore, if this run replaces its data.
	replaced state.Note
	// ceded are the namespaces whose control planes have all moved to other etcds.
	ceded []string

	// These fields are for --full. namespaces has parents before their children.
	namespaces []*namespacePlan
	// namespacesDone means that this run has tried to create all of them.
	namespacesDone bool
	// olderDocument means that the document describes no namespaces.
	olderDocument bool
	// enablesEtcd means that the run sets "etcd: true" in the Tenant.
	enablesEtcd bool
	// backupJob takes the first Backup after the recovery. It is nil if this run has not started one.
	backupJob *backupsv1alpha1.BackupJob
	// protected means that the etcd is Protected, with a new copy in the mirror.
	protected bool

	installer     installer
	controlPlanes []*controlPlane
	// advice has the commands that lift what keeps the etcd or its control planes from returning.
	advice []advice

	// overwriteConfirmed allows replacing data that the etcd has.
	overwriteConfirmed bool
	// err is why the etcd cannot be recovered, or was not.
	err error
}

// recoverable reports whether the etcd has neither been refused nor failed.
func (t *tenant) recoverable() bool {
	return t.err == nil
}

// resumed reports whether an earlier run has started the restore. That restore may have ended.
func (t *tenant) resumed() bool {
	return t.job != nil
}

// restoreRunning reports whether the restore of an earlier run is still in progress.
func (t *tenant) restoreRunning() bool {
	return t.job != nil && !t.restored
}

// hasData reports whether the running etcd has data, or may have.
func (t *tenant) hasData() bool {
	return t.existingData != ""
}

// needsConfirmation reports whether this run would replace data, and the user has not yet allowed that.
func (t *tenant) needsConfirmation() bool {
	if !t.startsRestore() {
		return false
	}
	return t.hasData() && !t.overwriteConfirmed
}

// startsRestore reports whether this run replaces the etcd's data.
func (t *tenant) startsRestore() bool {
	return !t.resumed() && t.deleted == nil
}

// describeData continues a sentence about an etcd that has data.
func (t *tenant) describeData() string {
	if t.Outdated.IsZero() {
		return t.existingData
	}
	return fmt.Sprintf("was recovered to %s, but the source now has data of %s. It %s",
		state.FormatSecond(t.Outdated), state.FormatSecond(t.End.Time), t.existingData)
}

// controlPlane returns a control plane of the recovered state, or nil.
func (t *tenant) controlPlane(name client.ObjectKey) *controlPlane {
	for _, cp := range t.controlPlanes {
		if cp.name == name {
			return cp
		}
	}
	return nil
}
