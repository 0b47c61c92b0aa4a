package recovery

import (
	"fmt"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// tenant is the recovery of one etcd. The steps of planTenant fill it in, and those of recoverTenant act on it.
type tenant struct {
	// name is the etcd's namespace and name.
	name client.ObjectKey
	// snapshots are the etcd's snapshots in the source, oldest first. They are dropped once the plan is made.
	snapshots []*importer.Item
	// recordEnd is the end of the etcd's snapshots and change log in the source.
	recordEnd time.Time
	observed

	// snapshot is the snapshot to restore.
	snapshot *importer.Item
	// position is where in the change log the recovered state is. It is nil if no change log is used.
	position *position
	// whyNoLog is set if a change log was looked for, but is not used.
	whyNoLog string

	// document is the recovery document, and clusterSpec the EtcdCluster's spec as JSON, at the recovered state.
	document    sealing.Secrets
	clusterSpec string
	// documentSource is the snapshot with that document.
	documentSource *importer.Item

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
	warnings      []string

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
	if t.resumed() {
		return false
	}
	return t.hasData() && !t.overwriteConfirmed
}

// warnf adds a warning to the plan, unless it is there already.
func (t *tenant) warnf(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); !slices.Contains(t.warnings, warning) {
		t.warnings = append(t.warnings, warning)
	}
}

func errHasData(existingData string) error {
	return fmt.Errorf("it %s, and was not changed. "+
		"To replace its data, type its name at the prompt, or use --overwrite", existingData)
}
