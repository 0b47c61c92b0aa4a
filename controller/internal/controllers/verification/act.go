package verification

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/proving"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
)

// reconcileContext is one look at a Backup, and what it has found out.
type reconcileContext struct {
	*Reconciler
	backup *backupsv1alpha1.Backup
	source location.Source
	place  *Problem
	policy proving.Policy
	newest bool
	// drilled is until when another Backup of the application counts as started lately.
	drilled time.Time
	// interrupted counts the earlier attempts during which the controller was killed.
	interrupted int
	// abandoned resets that count together with the result.
	abandoned bool

	stage string // the condition that is worked on
	found []finding
	proof string // the new value of the label; empty leaves it
	// planned tells that the time of the next proof is known: next, or never where that is zero.
	planned bool
	next    time.Time
}

type deedOf = func(*reconcileContext, context.Context) error

// finding is what a condition is to say.
type finding struct {
	condition       string
	status          metav1.ConditionStatus
	reason, message string
}

// findSource asks the administrator's strategy where the object lies. A terminal answer is a fact.
func (p *reconcileContext) findSource(ctx context.Context) (*Problem, error) {
	source, err := p.Sources.Source(ctx, p.backup)
	if fault.ClassOf(err) == fault.Terminal {
		p.place = &Problem{fault.ReasonOf(err, backupsv1alpha1.ReasonBackupUnreadable), err.Error()}
		return p.place, nil
	}
	p.source = source
	return nil, err
}

func (p *reconcileContext) note(condition string, status metav1.ConditionStatus, reason, message string) {
	p.found = append(p.found, finding{condition, status, reason, message})
}

func (p *reconcileContext) plan(at time.Time) { p.planned, p.next = true, at }

func (p *reconcileContext) tellPlace(context.Context) error {
	p.note(p.stage, metav1.ConditionUnknown, p.place.Reason, p.place.Message)
	return nil
}

// enough ends the wait of a Backup that has been proven as far as it is to be.
func (p *reconcileContext) enough(context.Context) error {
	p.plan(time.Time{})
	return nil
}

// manifestPatience is how long a store may refuse manifests before a Backup does without.
const manifestPatience = longest

// store checks that the object of a new Backup exists, and stores what belongs with it.
func (p *reconcileContext) store(ctx context.Context) error {
	if err := p.confirm(ctx); err != nil {
		return err
	}
	p.proof = backupsv1alpha1.ProofStored
	if p.policy.Wants(backupsv1alpha1.ProofVerified) {
		p.plan(p.Now())
	}
	return nil
}

// confirm sets the Stored and KeysSealed conditions. Nothing is written for an imported Backup: the bucket may be another cluster's.
func (p *reconcileContext) confirm(ctx context.Context) error {
	wanted := verifier.Prepared{Key: p.source.Key, SizeBytes: p.source.SizeBytes}
	err := p.Objects.Confirm(ctx, p.backup.Namespace, p.source, wanted)
	if err != nil {
		return err
	}
	reason, message := backupsv1alpha1.ReasonSnapshotStored, "the object is there with the recorded size"
	if backupsv1alpha1.IsImported(p.backup) {
		err = p.findSealedKeys(ctx, backupsv1alpha1.ReasonKeysMissing, "the imported snapshot has no encrypted keys of control planes")
	} else if err = p.describe(ctx); err == nil {
		message += ", and its manifest beside it"
	}
	if err != nil {
		p.note(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionFalse, backupsv1alpha1.ReasonSealingFailed, err.Error())
		if p.Now().Sub(p.backup.CreationTimestamp.Time) < manifestPatience {
			return &undescribed{err}
		}
		reason, message = backupsv1alpha1.ReasonManifestMissing, "the object is there, and not all that belongs beside it: "+err.Error()
	}
	p.note(backupsv1alpha1.ConditionStored, metav1.ConditionTrue, reason, message)
	return nil
}

// failed reports whether the Backup had failed verification before this pass.
func (p *reconcileContext) failed() bool {
	return p.backup.Labels[backupsv1alpha1.LabelProof] == backupsv1alpha1.ProofFailed
}

// undescribed is an error about the manifest alone.
type undescribed struct{ error }

// Unwrap gives the cause.
func (u *undescribed) Unwrap() error { return u.error }

func (p *reconcileContext) describe(ctx context.Context) error {
	planes, err := p.planes.of(ctx, p.Reader, p.Now(), p.backup.Namespace, p.backup.Spec.ApplicationRef.Name)
	if err != nil {
		return err
	}
	// A control plane that is newer than the snapshot is not in it.
	planes = slices.DeleteFunc(planes, func(c kamajiv1alpha1.TenantControlPlane) bool {
		return p.backup.Spec.TakenAt.Before(&c.CreationTimestamp)
	})
	manifest := backupstrategy.NewManifest(p.backup, p.source.Key, described(planes))
	text, err := manifest.Encode()
	if err != nil {
		return err
	}
	if err := p.Objects.Describe(ctx, p.backup.Namespace, p.source, backupstrategy.ManifestSuffix, text); err != nil {
		return err
	}
	return p.seal(ctx, manifest.ControlPlanes)
}

// damage are the reasons that lie in the backup itself. All others are about the way to it, and say nothing of it.
var damage = []string{
	backupsv1alpha1.ReasonObjectNotFound, backupsv1alpha1.ReasonObjectChanged, backupsv1alpha1.ReasonArtifactInvalid, backupsv1alpha1.ReasonArtifactTruncated,
	backupsv1alpha1.ReasonArtifactSizeMismatch, backupsv1alpha1.ReasonArtifactChecksumMismatch, backupsv1alpha1.ReasonArtifactHashMismatch,
	backupsv1alpha1.ReasonArtifactBroken, backupsv1alpha1.ReasonArtifactPacked, backupsv1alpha1.ReasonCorruptAlarm,
	backupsv1alpha1.ReasonDataMismatch, backupsv1alpha1.ReasonBootstrapFailed,
}

// damaged tells that an error is the backup's own.
func damaged(err error) bool { return slices.Contains(damage, fault.ReasonOf(err, "")) }
