package assessment

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
)

// storeGracePeriod is how long a Backup may be unreadable before that is a problem. The controller tries again within
// this time, so a single failed attempt changes no verdict.
const storeGracePeriod = time.Minute

// backupEvidence is what the controller has recorded on a usable Backup about whether it could be restored.
type backupEvidence struct {
	backup *protectionv1alpha1.Backup
	// unreadableSince is set together with the Backup's StoreError.
	unreadableSince time.Time
	// misplaced means that the Backup is unreadable until its strategy is edited, so no grace period applies.
	misplaced bool
	// etcdVersion is the version of the cluster from which the Backup was taken.
	etcdVersion string
	// denials are the requests that the store of the strategy refuses.
	denials  denials
	strategy string
}

// restorability has the evidence about whether an etcd's newest Backup could be restored.
type restorability struct {
	newest backupEvidence
	// newestChecked is the newest Backup that has passed its first check. It stands in for the newest Backup while that
	// check is pending.
	newestChecked backupEvidence
	// newestBase is the newest base of a change log.
	newestBase backupEvidence
	// newestOutOfReach is the newest Backup that its strategy cannot locate or that no identity decrypts, or nil.
	newestOutOfReach *protectionv1alpha1.Backup
	// sizes are those of newestMeasured, the newest Backup that records them.
	sizes          snapshotinfo.DataSizes
	newestMeasured *protectionv1alpha1.Backup
}

// add includes a usable Backup. usable is its description.
func (r *restorability) add(backup *backupsv1alpha1.Backup, usable *protectionv1alpha1.Backup) {
	evidence := backupEvidence{
		backup:          usable,
		unreadableSince: storeFailure(backup).LastTransitionTime.Time,
		misplaced:       deletionmark.IsMisplaced(backup),
		etcdVersion:     backup.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion],
		denials:         denialsOf(backup),
		strategy:        backup.Spec.StrategyRef.Name,
	}
	if isNewerBackup(usable, r.newest.backup) {
		r.newest = evidence
	}
	checked := usable.Verification != backupsv1alpha1.VerificationPending
	if checked && isNewerBackup(usable, r.newestChecked.backup) {
		r.newestChecked = evidence
	}
	if _, isBase := offeredBase(backup); isBase && isNewerBackup(usable, r.newestBase.backup) {
		r.newestBase = evidence
	}

	sizes, measured := snapshotinfo.ParseDataSizes(backup.Annotations[backupsv1alpha1.AnnotationDataBytes])
	if measured && isNewerBackup(usable, r.newestMeasured) {
		r.newestMeasured = usable
		r.sizes = sizes
	}
}

// addOutOfReach includes a Backup that is misplaced or undecryptable. One that is marked for deletion counts too, because
// that deletion waits.
func (r *restorability) addOutOfReach(backup *backupsv1alpha1.Backup) {
	r.newestOutOfReach = newerBackup(r.newestOutOfReach, &protectionv1alpha1.Backup{
		Name:       backup.Name,
		TakenAt:    backup.Spec.TakenAt,
		StoreError: storeFailure(backup).Message,
	})
}

// storeReasons are the reasons which mean that a verification could not read the store.
var storeReasons = []string{
	backupsv1alpha1.ReasonObjectForbidden,
	backupsv1alpha1.ReasonBucketNotFound,
	backupsv1alpha1.ReasonListBucketForbidden,
	backupsv1alpha1.ReasonCredentialsRejected,
	backupsv1alpha1.ReasonCredentialsSecretInvalid,
	backupsv1alpha1.ReasonStoreUnavailable,
	backupsv1alpha1.ReasonStoreUntrusted,
	backupsv1alpha1.ReasonStoreRefused,
}

// storeFailure returns the condition that says why the controller could not read a Backup's object in the store. It
// returns an empty condition if there was no such failure.
func storeFailure(backup *backupsv1alpha1.Backup) metav1.Condition {
	for _, c := range backup.Status.Conditions {
		// Stored is also Unknown if the strategy no longer points at the Backup's object. That counts as a failure too,
		// because a restore would be refused.
		existenceUnknown := c.Type == backupsv1alpha1.ConditionStored && c.Status == metav1.ConditionUnknown
		if existenceUnknown || slices.Contains(storeReasons, c.Reason) {
			return c
		}
	}
	return metav1.Condition{}
}

// storeProblems reports that the controller has recently been unable to read the newest Backup from the store.
func (e *Etcd) storeProblems() []problem {
	known := e.backups.restorability
	// If no Backup has ever passed a check, nothing suggests that the store works, so there is no grace period.
	neverRead := known.newestChecked.backup == nil

	for _, evidence := range []backupEvidence{known.newest, known.newestChecked} {
		backup := evidence.backup
		if backup == nil || backup.StoreError == "" {
			continue
		}
		if neverRead || evidence.misplaced || e.passed(evidence.unreadableSince.Add(storeGracePeriod)) {
			const reason = protectionv1alpha1.ProblemStoreUnreadable
			what := "The controller cannot read Backup " + backup.Name
			return []problem{problemCausedBy("backup/"+backup.Name, reason, what, backup.StoreError)}
		}
	}
	return nil
}

// StoreUnreadable reports whether the assessment has the problem that the newest Backup cannot be read.
func (e *Etcd) StoreUnreadable() bool {
	return slices.ContainsFunc(e.Attention, func(p problem) bool {
		return p.Reason == protectionv1alpha1.ProblemStoreUnreadable && !p.Warning
	})
}

// outOfReachProblems warns of older Backups that cannot be restored. Once there is a Backup at the store's new address,
// or for a new identity, nothing else shows that.
func (e *Etcd) outOfReachProblems() []problem {
	backup := e.backups.restorability.newestOutOfReach
	if backup == nil || len(e.storeProblems()) > 0 {
		return nil
	}
	const what = "Older Backups cannot be restored"
	p := problemCausedBy("backup/"+backup.Name, protectionv1alpha1.ProblemStoreUnreadable, what, backup.StoreError)
	p.Warning = true
	return []problem{p}
}
