package prepare

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func awaitSafetyProof(s state.Observed) step.Decision {
	return step.Wait(RecheckWork, backupsv1alpha1.ReasonProving, "fetching and verifying the safety copy, Backup %q", s.Safety.Backup)
}

func proveSafety(s state.Observed) step.Decision {
	return step.Shown(step.Do(ActionProveSafety, backupsv1alpha1.ReasonProving, "fetching and verifying the safety copy, Backup %q", s.Safety.Backup))
}

// proveSafety checks the copy like any other, except for the login: the snapshot is of the cluster that the login works with. A copy that new volumes have no room
// for is no way back.
func (w Preparing) proveSafety(ctx context.Context) error {
	namespace, source, version := w.Job.Namespace, w.Checkpoint.Safety.Source, w.EtcdVersion()
	source.SizeBytes, source.Checksum = w.Safety.Backup.Status.Artifact.SizeBytes, w.Safety.Backup.Status.Artifact.Checksum
	target, err := world.FitTarget(w.Checkpoint, nil)
	if err != nil {
		return err
	}
	anew := replaces(w.Seen)
	return w.inBackground(ctx, "ProveSafety", func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		p, err := w.Artifacts.Prove(ctx, namespace, source, verifier.Login{})
		if err == nil && anew {
			err = artifact.FitVolume(artifact.PreparedBytes(p.DatabaseBytes, p.InUseBytes), target) // the live data may be far more than those that are restored
		}
		if p.Minor == "" {
			p.Minor = database.MinorOf(version)
		}
		return func(rec *checkpoint.Checkpoint) {
			rec.Safety.Source, rec.Safety.Proof = source, &p
			PlanSafety(rec)
		}, err
	})
}

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=get;list;watch;create;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=create;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs/finalizers,verbs=update

// RollbackDistance is how far the safety copy's revision lies above the prepared one: more than the restored cluster can serve before it is given up.
const RollbackDistance = 1_000_000_000

// PlanSafety plans the prepared safety copy once both revisions are known, and plans it anew where the main copy has come too close.
func PlanSafety(rec *checkpoint.Checkpoint) {
	s := rec.Safety
	if !s.Taken() || s.Proof == nil || !rec.Prepared.Stored() {
		return
	}
	if s.Prepared != nil && s.Proof.Revision+s.Prepared.Bump >= rec.Prepared.Revision+RollbackDistance/2 {
		return
	}
	key := artifact.PreparedKey(s.Source.Key, string(rec.Job.UID))
	if s.Prepared != nil {
		key = s.Prepared.Key // what is stored there is out of date
	}
	s.Prepared = &verifier.Prepared{
		Key:  key,
		Bump: max(rec.Prepared.Revision, s.Proof.Revision) + RollbackDistance - s.Proof.Revision,
	}
}

func awaitSafetyCopy(s state.Observed) step.Decision {
	return step.Wait(RecheckWork, backupsv1alpha1.ReasonPreparing, "preparing the safety copy, Backup %q", s.Safety.Backup)
}

func prepareSafety(s state.Observed) step.Decision {
	return step.Shown(step.Do(ActionPrepareSafety, backupsv1alpha1.ReasonPreparing, "preparing the safety copy, Backup %q", s.Safety.Backup))
}

func (w Preparing) prepareSafety(ctx context.Context) error {
	if err := w.Copies().Keep(ctx, w.Checkpoint); err != nil {
		return err
	}
	s := w.Checkpoint.Safety
	namespace, owner, source, proven, plan := w.Job.Namespace, string(w.Job.UID), s.Source, *s.Proof, *s.Prepared
	return w.inBackground(ctx, "PrepareSafety", func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		prepared, err := w.Artifacts.Prepare(ctx, namespace, owner, source, proven, plan)
		return func(rec *checkpoint.Checkpoint) {
			rec.Safety.Prepared = &prepared
			if rec.Safety.ReadyAt == nil { // one that is only prepared anew is no younger
				rec.Safety.ReadyAt = new(metav1.NewTime(w.Now()))
			}
		}, err
	})
}
