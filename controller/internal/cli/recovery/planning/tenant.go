package planning

import (
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/install"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// Tenant is the recovery of one etcd. The planner fills it in, and the steps of recoverTenant act on it.
type Tenant struct {
	// Name is the etcd's namespace and name.
	Name client.ObjectKey
	// newest has at least its newest snapshot of each lineage, oldest first.
	newest []*importer.Item
	// scoped means that a suggested flag must name the etcd, because the command covers others too.
	scoped bool
	// Deleted is set if only this control plane returns, into an ancestor's running etcd.
	Deleted *backupstrategy.ManifestControlPlane
	observed
	state.State
	// Replaced is the note of an earlier run's restore, if this run replaces its data.
	Replaced state.Note
	// servedSince names the RestoreJob of a real recovery, if the source has gained data since.
	servedSince string
	// ceded are the namespaces whose control planes have all moved to other etcds.
	ceded []string

	// These fields are for --full. Namespaces has parents before their children.
	Namespaces []*NamespacePlan
	// namespacesDone means that this run has tried to create all of them.
	namespacesDone bool
	// OlderDocument means that the document describes no namespaces.
	OlderDocument bool
	// EnablesEtcd means that the run sets "etcd: true" in the Tenant.
	EnablesEtcd bool
	// BackupJob takes the first Backup after the recovery. It is nil if this run has not started one.
	BackupJob *backupsv1alpha1.BackupJob
	// Protected means that the etcd is Protected, with a new copy in the mirror.
	Protected bool

	Installer     install.Installer
	ControlPlanes []*ControlPlane
	// advice has the commands that lift what keeps the etcd or its control planes from returning.
	advice []Advice

	// OverwriteConfirmed allows replacing data that the etcd has.
	OverwriteConfirmed bool
	// Err is why the etcd cannot be recovered, or was not.
	Err error
}

// Recoverable reports whether the etcd has neither been refused nor failed.
func (t *Tenant) Recoverable() bool {
	return t.Err == nil
}

// Resumed reports whether an earlier run has started the restore. That restore may have ended.
func (t *Tenant) Resumed() bool {
	return t.Job != nil
}

// RestoreRunning reports whether the restore of an earlier run is still in progress.
func (t *Tenant) RestoreRunning() bool {
	return t.Job != nil && !t.Restored
}

// HasData reports whether the running etcd has data, or may have.
func (t *Tenant) HasData() bool {
	return t.existingData != ""
}

// NeedsConfirmation reports whether this run would replace data, and the user has not yet allowed that.
func (t *Tenant) NeedsConfirmation() bool {
	if !t.StartsRestore() {
		return false
	}
	return t.HasData() && !t.OverwriteConfirmed
}

// overwriteValue returns the value of --overwrite-etcd that confirms replacing the etcd's data. After a recovery, it
// names that recovery's job, because the confirmation in a repeated command was meant for the data before it.
func (t *Tenant) overwriteValue() string {
	if t.servedSince == "" {
		return t.Name.String()
	}
	return t.Name.String() + "=" + t.servedSince
}

// StartsRestore reports whether this run replaces the etcd's data.
func (t *Tenant) StartsRestore() bool {
	return !t.Resumed() && t.Deleted == nil
}

// DescribeData continues a sentence about an etcd that has data.
func (t *Tenant) DescribeData() string {
	if t.Outdated.IsZero() {
		return t.existingData
	}
	return fmt.Sprintf("was recovered to %s, but the source now has data of %s. It %s",
		state.FormatSecond(t.Outdated), state.FormatSecond(t.End.Time), t.existingData)
}

// ControlPlane returns a control plane of the recovered state, or nil.
func (t *Tenant) ControlPlane(name client.ObjectKey) *ControlPlane {
	for _, cp := range t.ControlPlanes {
		if cp.Name == name {
			return cp
		}
	}
	return nil
}
