package verification

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/proving"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

const storedMessage = "the object exists and has the recorded size"

// reconcileContext holds the inputs and results of one reconcile.
type reconcileContext struct {
	*Reconciler
	backup          *backupsv1alpha1.Backup
	source          location.Source
	locationProblem *observed.Problem
	policy          proving.Policy
	newest          bool
	// testRestoreDue is the time until which the test restore of another Backup of the application counts as recent.
	testRestoreDue time.Time
	// interrupted counts the earlier attempts during which the controller was killed.
	interrupted int
	condition   string // the condition that is being checked
	// nextProof is the value of AnnotationNextProof that the rules decided on.
	nextProof string

	// These are written with the next status patch. An empty level stays unchanged, and an empty annotation is removed.
	updates     []metav1.Condition
	level       string // the value of LabelProof
	annotations map[string]string
}

func (p *reconcileContext) setCondition(condition string, status metav1.ConditionStatus, reason, message string) {
	p.updates = append(p.updates, metav1.Condition{Type: condition, Status: status, Reason: reason, Message: message})
}

// schedule sets the time of the next verification. Zero means that there is none.
func (p *reconcileContext) schedule(at time.Time) {
	p.annotations[backupsv1alpha1.AnnotationNextProof] = formatTime(at)
	if at.IsZero() {
		p.annotations[backupsv1alpha1.AnnotationNextProof] = ""
	}
}

func (p *reconcileContext) reportLocation(context.Context) error {
	p.setCondition(p.condition, metav1.ConditionUnknown, p.locationProblem.Reason, p.locationProblem.Message)
	return nil
}

// unschedule ends the verification of a Backup that has reached its required level.
func (p *reconcileContext) unschedule(context.Context) error {
	p.schedule(time.Time{})
	return nil
}

// manifestTimeout is how long the manifest upload is retried before the Backup counts as stored without it.
const manifestTimeout = maxRetry

// checkStored checks that the object of a new Backup exists, and writes its manifest and sealed keys.
func (p *reconcileContext) checkStored(ctx context.Context) error {
	if err := p.checkObject(ctx); err != nil {
		return err
	}
	p.level = backupsv1alpha1.ProofStored
	p.recordMinors(ctx)
	_, recorded := logstate.BaseOf(p.backup)
	candidate := !recorded && p.MayBeBase != nil && p.MayBeBase(ctx, p.backup)
	if candidate {
		p.annotations[backupsv1alpha1.AnnotationChangeLog] = logstate.Base{}.Annotation()
	}
	if p.policy.Wants(backupsv1alpha1.ProofVerified) || awaitsCopy(p.backup) || candidate {
		p.schedule(p.Now())
	}
	return nil
}

// checkObject sets the Stored and KeysSealed conditions. Nothing is written for an imported Backup: the bucket may be another cluster's.
func (p *reconcileContext) checkObject(ctx context.Context) error {
	wanted := verifier.StagedSnapshot{Key: p.source.Key, SizeBytes: p.source.SizeBytes}
	err := p.Objects.CheckExists(ctx, p.backup.Namespace, p.source, wanted)
	if err != nil {
		return err
	}
	reason, message := backupsv1alpha1.ReasonSnapshotStored, storedMessage
	if backupsv1alpha1.IsImported(p.backup) {
		err = p.findSealedKeys(ctx, backupsv1alpha1.ReasonKeysMissing, "the imported snapshot has no encrypted keys of control planes")
	} else if err = p.writeManifest(ctx); err == nil {
		message += ", and its manifest is stored"
	}
	if err != nil {
		p.setCondition(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionFalse, backupsv1alpha1.ReasonSealingFailed, err.Error())
		if p.Now().Sub(p.backup.CreationTimestamp.Time) < manifestTimeout {
			return &manifestError{err}
		}
		reason, message = backupsv1alpha1.ReasonManifestMissing, "the object exists, but its manifest or sealed keys are missing: "+err.Error()
	}
	p.setCondition(backupsv1alpha1.ConditionStored, metav1.ConditionTrue, reason, message)
	return nil
}

// failed reports whether the Backup had failed verification before this reconcile.
func (p *reconcileContext) failed() bool {
	return p.backup.Labels[backupsv1alpha1.LabelProof] == backupsv1alpha1.ProofFailed
}

// manifestError concerns only the manifest or the sealed keys, not the snapshot.
type manifestError struct{ error }

// Unwrap returns the cause.
func (u *manifestError) Unwrap() error { return u.error }

func (p *reconcileContext) writeManifest(ctx context.Context) error {
	controlPlanes, err := recovery.ControlPlanesOf(ctx, p.Reader, p.backup)
	if err != nil {
		return err
	}
	text, err := backupstrategy.NewManifest(p.backup, p.source.Key, controlPlanes).Encode()
	if err != nil {
		return err
	}
	if err := p.Objects.PutIfAbsent(ctx, p.backup.Namespace, p.source, backupstrategy.ManifestSuffix, text); err != nil {
		return err
	}
	return p.seal(ctx)
}
