package verification

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const storedMessage = "the object exists and has the recorded size"

// manifestTimeout is how long the upload of the manifest is retried before the Backup counts as stored without it.
const manifestTimeout = maxRetry

// reconcileContext holds the inputs and results of one reconcile.
type reconcileContext struct {
	*Reconciler
	backup          *backupsv1alpha1.Backup
	source          location.Source
	locationProblem *observed.Problem
	policy          verificationpolicy.Policy
	// newest means that the application has no later good Backup. A good Backup has passed its first check, and has not
	// failed since.
	newest bool
	// testRestoreDue is the time until which the test restore of another Backup of the application counts as recent.
	testRestoreDue time.Time
	// requested means that this verification serves a request, and is not just periodic.
	requested bool
	// probeRequested means that a user waits for a probe, because the credentials have changed.
	probeRequested bool
	// interrupted counts the earlier attempts during which the controller was killed.
	interrupted int
	// condition is the type of the condition that is being checked. An error of the action is reported on it.
	condition string
	// observedNextVerification is the value of AnnotationNextVerification, the time of the next verification, that the rules saw.
	observedNextVerification string

	// The following fields are written with the next status patch.
	conditionUpdates []metav1.Condition
	// testRestoredAt is when this reconcile has tried a test restore. It is zero if there was none.
	testRestoredAt time.Time
	// level is the new value of LabelVerification, which says how far the Backup is verified. "" leaves the label as it is.
	level string
	// annotations has the annotations to set. An annotation with an empty value is removed.
	annotations map[string]string
}

func (rc *reconcileContext) setCondition(condition string, status metav1.ConditionStatus, reason, message string) {
	update := metav1.Condition{Type: condition, Status: status, Reason: reason, Message: message}
	rc.conditionUpdates = append(rc.conditionUpdates, update)
}

// never is the zero time. As the time of the next verification, it means that there is no further verification.
var never time.Time

// schedule sets the time of the next verification, which may be never.
func (rc *reconcileContext) schedule(at time.Time) {
	if at.IsZero() {
		rc.annotations[backupsv1alpha1.AnnotationNextVerification] = ""
		return
	}
	rc.annotations[backupsv1alpha1.AnnotationNextVerification] = text.Time(at)
}

// alreadyFailed reports whether the Backup had failed verification before this reconcile.
func (rc *reconcileContext) alreadyFailed() bool {
	return levelOf(rc.backup) == backupsv1alpha1.VerificationFailed
}

func (rc *reconcileContext) reportLocation(context.Context) error {
	rc.setCondition(rc.condition, metav1.ConditionUnknown, rc.locationProblem.Reason, rc.locationProblem.Message)
	return nil
}

// unschedule ends the verification of a Backup that has reached its required level.
func (rc *reconcileContext) unschedule(context.Context) error {
	rc.schedule(never)
	return nil
}

// checkStored is the first check of a new Backup. It checks that the object exists, and writes the manifest and the
// sealed (encrypted) keys of the control planes. It notes the restorable etcd versions, and whether the Backup may
// become the base of a change log. It queues the Backup if the snapshot has to be read.
func (rc *reconcileContext) checkStored(ctx context.Context) error {
	if err := rc.checkObjectAndManifest(ctx); err != nil {
		return err
	}
	rc.level = backupsv1alpha1.VerificationStored
	rc.recordPermissions(ctx, rc.Objects)

	candidate := rc.isBaseCandidate(ctx)
	if candidate {
		// An empty Base marks the Backup as a candidate. The verification adds the revision.
		rc.annotations[backupsv1alpha1.AnnotationChangeLog] = changelogstate.Base{}.Annotation()
	}

	// A mirror copies only a verified Backup, and a change log needs the snapshot's revision.
	neededByOthers := awaitsCopy(rc.backup) || candidate
	if rc.policy.Wants(backupsv1alpha1.VerificationVerified) || neededByOthers {
		rc.schedule(rc.Now().Add(firstReadDelay(rc.backup)))
	}
	return nil
}

// safetyDelay postpones the first read of a large safety snapshot. Its restore is still running, and a second worker
// would compete with it for the store and the nodes.
const safetyDelay = 2 * time.Minute

func firstReadDelay(b *backupsv1alpha1.Backup) time.Duration {
	takenByRestore := b.Labels[backupsv1alpha1.LabelRestoreJobName] != ""
	large := b.Status.Artifact != nil && b.Status.Artifact.SizeBytes > worker.DefaultSmallBytes
	if takenByRestore && large {
		return safetyDelay
	}
	return 0
}

// isBaseCandidate reports whether the Backup may become the base of a change log, and is not a base already.
func (rc *reconcileContext) isBaseCandidate(ctx context.Context) bool {
	if _, isBase := changelogstate.BaseOf(rc.backup); isBase {
		return false
	}
	return rc.MayBeBase != nil && rc.MayBeBase(ctx, rc.backup)
}

// checkObjectAndManifest checks that the object exists, and writes the manifest and the sealed keys beside it. It sets
// the Stored and KeysSealed conditions.
func (rc *reconcileContext) checkObjectAndManifest(ctx context.Context) error {
	wanted := snapshotinfo.StagedSnapshot{Key: rc.source.Key, SizeBytes: rc.source.SizeBytes}
	exists := func(o Objects) error { return o.CheckExists(ctx, rc.backup.Namespace, rc.source, wanted) }
	if err := rc.retryWithFreshCredentials(ctx, rc.Objects, rc.backup.Namespace, rc.source, exists); err != nil {
		return err
	}

	message := storedMessage
	if backupsv1alpha1.IsImported(rc.backup) {
		// Nothing is written for an imported Backup, because the bucket may belong to another cluster.
		err := rc.findSealedKeys(ctx, backupsv1alpha1.ReasonKeysMissing,
			"the imported snapshot has no encrypted keys of control planes")
		if err != nil {
			return rc.handleManifestFailure(err)
		}
	} else {
		if err := rc.writeManifestAndKeys(ctx); err != nil {
			return rc.handleManifestFailure(err)
		}
		message += ", and its manifest is stored"
	}

	rc.setCondition(backupsv1alpha1.ConditionStored, metav1.ConditionTrue,
		backupsv1alpha1.ReasonSnapshotStored, message)
	return nil
}

// handleManifestFailure handles an error of the manifest or the sealed keys. Until the Backup is manifestTimeout old,
// it returns the error, so that the check is repeated. After that, the Backup counts as stored without these files.
func (rc *reconcileContext) handleManifestFailure(err error) error {
	rc.setCondition(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionFalse,
		backupsv1alpha1.ReasonSealingFailed, err.Error())

	age := rc.Now().Sub(rc.backup.CreationTimestamp.Time)
	if age < manifestTimeout {
		return &manifestError{error: err}
	}

	rc.setCondition(backupsv1alpha1.ConditionStored, metav1.ConditionTrue, backupsv1alpha1.ReasonManifestMissing,
		"the object exists, but its manifest or sealed keys are missing: "+err.Error())
	return nil
}

// manifestError is an error that concerns only the manifest or the sealed keys. It never counts as damage to the
// snapshot.
type manifestError struct{ error }

// Unwrap returns the cause.
func (e *manifestError) Unwrap() error { return e.error }

func (rc *reconcileContext) writeManifestAndKeys(ctx context.Context) error {
	controlPlanes, err := recovery.ControlPlanesOf(ctx, rc.Uncached, rc.backup)
	if err != nil {
		return err
	}
	manifest, err := backupstrategy.NewManifest(rc.backup, rc.source.Key, controlPlanes).Encode()
	if err != nil {
		return err
	}
	err = rc.Objects.PutIfAbsent(ctx, rc.backup.Namespace, rc.source, backupstrategy.ManifestSuffix, manifest)
	if err != nil {
		return err
	}
	if backupstrategy.KindOf(rc.backup).OfOneControlPlane() {
		return nil // Only a disaster recovery needs the keys, and it never uses such a snapshot.
	}
	return rc.sealKeys(ctx)
}
