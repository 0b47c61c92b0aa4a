package prepare

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

func queue(s state.Observed) step.Decision {
	return step.Wait(step.Recheck, backupsv1alpha1.ReasonWaitingForLock, "%s", s.Lock.Ahead)
}

func holdJob(state.Observed) step.Decision {
	return step.Do(ActionHoldJob, backupsv1alpha1.ReasonCapturing, "holding the RestoreJob until the restore has ended")
}

// holdJob also marks the job, so that a copy of it restores nothing. A dry run may be copied: that is how it becomes a restore.
func (w Preparing) holdJob(ctx context.Context) error {
	before := w.Job.DeepCopy()
	controllerutil.AddFinalizer(w.Job, backupsv1alpha1.RestoreFinalizer)
	metav1.SetMetaDataLabel(&w.Job.ObjectMeta, backupsv1alpha1.LabelDriver, backupsv1alpha1.LabelDriverUs)
	if !w.Request.Options.DryRun {
		metav1.SetMetaDataAnnotation(&w.Job.ObjectMeta, backupsv1alpha1.AnnotationRunAs, string(w.Job.UID))
	}
	return w.PatchJob(ctx, before)
}

func start(s state.Observed) step.Decision {
	d := step.Shown(step.Intend(ActionStart, backupsv1alpha1.ReasonProgressing, "the restore has started"))
	d.Starts = true
	if s.Request.SpecFrom != "" {
		d.Message = fmt.Sprintf("the restore has started; the cluster's spec comes from: %s", s.Request.SpecFrom)
	}
	d.Message += known(s.Request.Backup.Proof)
	return d
}

// known tells what was found out about a Backup before anybody wanted to restore it, where that is little.
func known(proof string) string {
	switch proof {
	case backupsv1alpha1.ProofRestorable:
		return ""
	case backupsv1alpha1.ProofFailed:
		return "; the Backup failed its last verification, which is repeated now"
	case backupsv1alpha1.ProofVerified:
		return "; no etcd was ever started from the Backup, but it was read whole"
	}
	return "; the Backup was never read since it was stored, which is done now"
}

// awaitFormer goes on with a deletion that this restore began, and whose record somebody has removed since: once the cluster is gone, it is captured from where
// its spec is still known.
func awaitFormer(s state.Observed) step.Decision {
	return step.Wait(step.Recheck, backupsv1alpha1.ReasonWaitingForDeletion, "the restore's record was removed: waiting until the former cluster is gone%s, then beginning anew", state.HeldBy(s.Cluster.Finalizers))
}

func capture(s state.Observed) step.Decision {
	return step.Intend(ActionCapture, backupsv1alpha1.ReasonCapturing, "capturing the cluster's spec from: %s", s.Request.SpecFrom)
}

func recapture(state.Observed) step.Decision {
	return step.Intend(ActionCapture, backupsv1alpha1.ReasonCapturing, "the cluster was changed since it was captured: capturing it again")
}

// capture writes the record anew, or brings the captured cluster in it up to date.
func (w Preparing) capture(ctx context.Context) error {
	rec := w.Checkpoint
	if rec == nil {
		rec = &checkpoint.Checkpoint{
			Job:         checkpoint.Job{Namespace: w.Job.Namespace, Name: w.Job.Name, UID: w.Job.UID},
			Application: w.Application(), CreatedAt: metav1.NewTime(w.Now()),
			BackupUID: w.Request.Backup.UID, Source: w.Request.Source, Revision: w.Request.Revision, Options: w.Request.Options,
			SpecFrom: w.Seen.Request.SpecFrom, EtcdVersion: w.Request.Version,
			TakenAt:  w.Request.Backup.Spec.TakenAt,
			Strategy: w.Request.Backup.Spec.StrategyRef.Name, Parameters: parametersOf(w.Request.Backup),
			Lineage: lineage.OfBackup(w.Request.Backup, w.Cluster), Origin: originOf(w.Request.Backup, w.Cluster),
		}
		rec.HalfRestored = world.HalfRestoredIn(w.Request.Backup)
		rec.HighWater = w.highWater(w.Request.Older)
		if older := w.Request.Older; older != nil {
			rec.Supersedes = checkpoint.Name(older.Job.UID)
		}
		if err := rec.SetCluster(w.Request.Spec); err != nil {
			return err
		}
	}
	if w.Cluster != nil {
		rec.SpecFrom, rec.Supersedes = checkpoint.FromLive, ""
		if err := rec.SetCluster(clusterspec.Capture(w.Cluster)); err != nil {
			return err
		}
	}
	if w.LiveUID() != rec.OldUID {
		delete(rec.Steps, checkpoint.StepKeep) // other volumes
	}
	rec.OldUID, rec.OldClusterID, rec.Ran = "", "", nil
	rec.PreviousLineage = lineage.OfCluster(w.Cluster)
	if w.Cluster != nil {
		rec.OldUID, rec.OldClusterID = w.Cluster.GetUID(), w.Seen.Cluster.ClusterID
		var err error
		if rec.Ran, err = w.RanWith(ctx, w.Cluster); err != nil {
			return err
		}
	}
	return w.Records.Save(ctx, rec)
}

// RanWith reads what the members of the live cluster run with, off the first that is ready; nil where none is.
func (w Preparing) RanWith(ctx context.Context, cluster *unstructured.Unstructured) (*checkpoint.Ran, error) {
	list := &etcdv1alpha2.EtcdMemberList{}
	if err := w.Reader.List(ctx, list, client.InNamespace(cluster.GetNamespace()), client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster.GetName()}); err != nil {
		return nil, fmt.Errorf("list EtcdMembers: %w", err)
	}
	for i := range list.Items {
		m := &list.Items[i]
		if !metav1.IsControlledBy(m, cluster) || !meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady) {
			continue
		}
		ran := &checkpoint.Ran{Version: m.Spec.Version, Resources: m.Spec.Resources}
		asItRan, err := etcdv1alpha2.ClusterOf(cluster)
		if err != nil {
			return nil, err
		}
		asItRan.Spec.Resources = ran.Resources
		limits, err := w.Preflight().LimitsOf(ctx, cluster.GetNamespace())
		if err != nil {
			return nil, err
		}
		problem, err := w.Preflight().Refusal(ctx, limits, asItRan, true)
		if problem != "" {
			ran.Resources = corev1.ResourceRequirements{} // it was let in before the limits were there: what the spec has by now fits
		}
		return ran, err
	}
	return nil, nil
}

// highWater is the highest revision that restores before this one knew of.
func (w Preparing) highWater(older *checkpoint.Checkpoint) int64 {
	highest := w.Lock.HighWater
	if older != nil {
		highest = max(highest, older.Highest())
	}
	return highest
}

// parametersOf reads the class row's parameters that a Backup was made with.
func parametersOf(b *backupsv1alpha1.Backup) map[string]string {
	var doc backupsv1alpha1.UnderlyingSnapshot
	if raw := b.Status.UnderlyingResources; raw == nil || json.Unmarshal(raw.Raw, &doc) != nil {
		return nil
	}
	return doc.Parameters
}

func announce(s state.Observed) step.Decision {
	return step.Shown(step.Intend(ActionAnnounce, backupsv1alpha1.ReasonCapturing, "the cluster's spec is captured, sha256 %s", s.Checkpoint.SHA256))
}
