package world

import (
	"context"
	"fmt"
	"path"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// safetyObjects are the EtcdSnapshot and the Backup of the safety copy; nil where they are not there, or are not needed any more.
type safetyObjects struct {
	Snapshot *etcdv1alpha2.EtcdSnapshot
	Backup   *backupsv1alpha1.Backup
}

// observeSafety reads how far the copy of the live cluster is.
func (w *World) observeSafety(ctx context.Context) error {
	rec, f := w.Checkpoint, &w.Seen.Safety
	f.Off = rec.NoSafety
	if err := w.observeQuorum(ctx); err != nil {
		return err
	}
	if s := rec.Safety; s != nil {
		safetyFromRecord(f, s)
		f.Prepared = f.Prepared || (rec.Live() && f.Proven) // such a restore goes back by writing, too
		if state.Reversible(w.Seen) {
			ReconsiderSafety(f, s, w.Seen)
		}
		if s.Taken() && s.Proof == nil {
			if err := w.observeSafetyObjects(ctx); err != nil {
				return err
			}
		}
		if s.Final && f.Stored { // verifying it would keep control planes down while other restores use the scratch space
			f.Proven, f.Prepared = true, true
		}
	}
	w.Seen.Gates.SafetyCopied = f.SafetyCopied()
	return nil
}

func safetyFromRecord(f *state.SafetyFacts, s *checkpoint.Safety) {
	f.Decided, f.Skipped, f.Name, f.Backup = true, s.Skipped, s.Snapshot, s.Backup
	f.Proven, f.Prepared = s.Proof != nil, s.Ready()
	f.Exists, f.Complete, f.Stored = f.Proven, f.Proven, f.Proven
	if s.Prepared.Pending() {
		f.Key = s.Prepared.Key
	}
}

// ReconsiderSafety looks again at what was decided for another cluster, or for one that could not serve then and can now.
func ReconsiderSafety(f *state.SafetyFacts, s *checkpoint.Safety, now state.Observed) {
	uid := ""
	if now.Cluster != nil {
		uid = now.Cluster.UID
	}
	other := string(s.ClusterUID) != uid
	switch {
	case !s.Taken():
		f.Decided = !other && !now.Quorum.CanServe()
	case uid == "":
		f.Problem = "somebody deleted the EtcdCluster while its safety snapshot was being taken"
	case other:
		f.Problem = "the live cluster is another than the one that the safety snapshot was asked of"
	}
}

// observeQuorum counts the votes of the live cluster, as long as a safety copy of it may be needed.
func (w *World) observeQuorum(ctx context.Context) error {
	if w.Checkpoint.NoSafety || w.Cluster == nil || !state.Reversible(w.Seen) || w.Checkpoint.Safety.Taken() {
		w.Seen.Quorum = quorum.Count(nil)
		return nil
	}
	list := &etcdv1alpha2.EtcdMemberList{}
	if err := w.Reader.List(ctx, list, client.InNamespace(w.Job.Namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: w.Application()}); err != nil {
		return fmt.Errorf("list EtcdMembers: %w", err)
	}
	members := make([]quorum.Member, 0, len(list.Items))
	for i := range list.Items {
		m := &list.Items[i]
		member := quorum.Member{Name: m.Name, Voter: m.Status.IsVoter, Current: metav1.IsControlledBy(m, w.Cluster) && m.DeletionTimestamp.IsZero()}
		if c := meta.FindStatusCondition(m.Status.Conditions, etcdv1alpha2.ConditionReady); c != nil {
			member.Ready, member.Since = c.Status == metav1.ConditionTrue, c.LastTransitionTime.Time
		}
		members = append(members, member)
	}
	w.Seen.Quorum = quorum.Count(members)
	return nil
}

func (w *World) observeSafetyObjects(ctx context.Context) error {
	f, namespace := &w.Seen.Safety, w.Job.Namespace
	snapshot, backup := &etcdv1alpha2.EtcdSnapshot{}, &backupsv1alpha1.Backup{}
	switch err := w.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: f.Name}, snapshot); {
	case err == nil:
		w.Safety.Snapshot = snapshot
		trouble := ""
		if snapshots.InTrouble(snapshot, w.Seen.Now) {
			trouble = w.Maker().Trouble(ctx, snapshot, DestinationBeside(w.Checkpoint.Safety.Source), w.Seen.Now)
		}
		safetyFromSnapshot(f, snapshot, w.Job, trouble)
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read EtcdSnapshot %q: %w", f.Name, err)
	}
	switch err := w.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: f.Backup}, backup); {
	case err == nil && !snapshots.Holds(backup, f.Name):
		f.Problem = fmt.Sprintf("Backup %q exists already and holds another snapshot", f.Backup)
	case err == nil:
		w.Safety.Backup = backup
		f.Stored = backup.Status.Phase == backupsv1alpha1.BackupReady && backup.Status.Artifact != nil
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read Backup %q: %w", f.Backup, err)
	}
	return nil
}

func safetyFromSnapshot(f *state.SafetyFacts, s *etcdv1alpha2.EtcdSnapshot, job *backupsv1alpha1.RestoreJob, trouble string) {
	f.Exists, f.Complete = true, s.Status.Phase == etcdv1alpha2.SnapshotComplete
	if c := meta.FindStatusCondition(s.Status.Conditions, etcdv1alpha2.ConditionReady); c != nil {
		f.Detail = status.Brief(c.Reason + ": " + c.Message)
	}
	f.Detail = strings.TrimPrefix(f.Detail+trouble, "; ")
	switch {
	case !metav1.IsControlledBy(s, job):
		f.Problem = fmt.Sprintf("EtcdSnapshot %q is not this RestoreJob's", s.Name)
	case s.Status.Phase == etcdv1alpha2.SnapshotFailed:
		f.Problem = fmt.Sprintf("EtcdSnapshot %q has failed: %s", s.Name, f.Detail)
	case !s.DeletionTimestamp.IsZero() && !f.Complete:
		f.Problem = fmt.Sprintf("EtcdSnapshot %q is being deleted", s.Name)
	case f.Complete:
		if _, err := backupstrategy.Artifact(s); err != nil {
			f.Problem = err.Error()
		}
	}
}

// DestinationBeside is the place in which an object lies, as an administrator's strategy makes it.
func DestinationBeside(s location.Source) backupstrategy.Destination {
	return backupstrategy.Destination{
		Endpoint: s.Endpoint, Bucket: s.Bucket, Prefix: strings.TrimSuffix(s.Key, path.Base(s.Key)), Region: s.Region, ForcePathStyle: s.ForcePathStyle,
		CredentialsSecretName: s.CredentialsSecretName,
	}
}

// LiveUID is the live EtcdCluster's; empty where there is none.
func (w *World) LiveUID() types.UID {
	if w.Cluster == nil {
		return ""
	}
	return w.Cluster.GetUID()
}
