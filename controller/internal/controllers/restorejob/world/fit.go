package world

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// Misfit tells why a proven snapshot cannot be restored into the cluster as it is captured, by an operator that restores those minors.
func Misfit(rec *checkpoint.Checkpoint, minors []string) (*observed.Problem, error) {
	t, err := FitTarget(rec, minors)
	if err != nil {
		return refusalOf(err)
	}
	p := rec.Proof
	facts := artifact.Facts{InUseBytes: p.InUseBytes, StorageVersion: p.Minor, Auth: artifact.Auth{Enabled: p.AuthEnabled}}
	if p.CorruptMember != "" && rec.OldUID != "" { // where nothing is left to lose, such data are better than none: the restore ends with what it reports
		facts.Alarms = []artifact.Alarm{{MemberID: p.CorruptMember, Type: artifact.AlarmCorrupt}}
	}
	if err := artifact.Fit(facts, artifact.PreparedBytes(p.DatabaseBytes, p.InUseBytes), t); err != nil {
		return &observed.Problem{Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonVersionUnsupported), Message: err.Error()}, nil
	}
	return nil, nil
}

// FitTarget is the cluster that is made anew, as far as a snapshot has to fit it.
func FitTarget(rec *checkpoint.Checkpoint, minors []string) (artifact.Target, error) {
	t, cluster := artifact.Target{OperatorMinors: minors, AllowMinor: rec.AllowOtherMinor}, clusterspec.Changed(rec)
	t.Version, _, _ = unstructured.NestedString(cluster, "spec", "version")
	t.AuthEnabled, _, _ = unstructured.NestedBool(cluster, "spec", "auth", "enabled")
	t.QuotaBytes, _ = clusterspec.Number(cluster, "spec", "options", "quotaBackendBytes")
	size, found, _ := unstructured.NestedFieldNoCopy(cluster, "spec", "storage", "size")
	if !found {
		return t, nil
	}
	volume, err := resource.ParseQuantity(fmt.Sprint(size)) // a whole number of bytes may stand there without quotes
	if err != nil {
		return t, fault.Terminalf(backupsv1alpha1.ReasonOptionsInvalid, "the storage size %v is not a quantity such as 2Gi: %w", size, err)
	}
	t.VolumeBytes = volume.Value()
	return t, nil
}

// largestCopy is the size of what the cluster starts from, or of what it goes back to, as far as that is known.
func largestCopy(rec *checkpoint.Checkpoint) int64 {
	size := artifact.PreparedBytes(rec.Proof.DatabaseBytes, rec.Proof.InUseBytes)
	if s := rec.Safety; s != nil && s.Proof != nil {
		size = max(size, artifact.PreparedBytes(s.Proof.DatabaseBytes, s.Proof.InUseBytes))
	}
	return size
}

// unstartable tells why the members of the recreated cluster could not start. Those that run now have long read their Secrets and bound their volumes, so they
// live on without what a new one needs, and the safety copy would start no better.
func (w *World) unstartable(ctx context.Context) (*observed.Problem, error) {
	cluster, err := etcdv1alpha2.ClusterOf(&unstructured.Unstructured{Object: clusterspec.Changed(w.Checkpoint)})
	if err != nil {
		return &observed.Problem{Reason: backupsv1alpha1.ReasonRecreateRefused, Message: err.Error()}, nil //nolint:nilerr // it is the problem
	}
	cluster.Namespace = w.Job.Namespace
	err = etcd.CheckMemberSecrets(ctx, w.Reader, cluster, w.Seen.Now)
	if err == nil {
		err = w.Preflight().CheckStorageClass(ctx, cluster, w.Checkpoint.KeepVolumesSeconds > 0)
	}
	if err == nil {
		err = w.Preflight().CheckDefaultClass(ctx, cluster, w.Checkpoint.KeepVolumesSeconds > 0)
	}
	if err == nil {
		err = w.Preflight().CheckLimits(ctx, cluster, w.Cluster != nil, largestCopy(w.Checkpoint))
	}
	// A Pod that would not terminate is reported first, and its node may still come back.
	if err == nil && w.Cluster != nil && w.checkPodsEnd(ctx) == nil {
		err = w.Preflight().CheckNodes(ctx, cluster, w.Seen.Cluster.ReadyMembers)
	}
	return refusalOf(err)
}

// refusalOf turns a terminal error into a refusal. Any other stays an error.
func refusalOf(err error) (*observed.Problem, error) {
	if fault.ClassOf(err) == fault.Terminal {
		return &observed.Problem{Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonInternalError), Message: err.Error()}, nil
	}
	return nil, err
}
