package world

import (
	"cmp"
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Seconds is a duration as records and options write it.
func Seconds(n int64) time.Duration { return time.Duration(n) * time.Second }

// ClusterOf tells what a restore has to know of an EtcdCluster.
func ClusterOf(u *unstructured.Unstructured, job types.UID) *observed.Cluster {
	f := &observed.Cluster{
		UID: string(u.GetUID()), Deleting: u.GetDeletionTimestamp() != nil, Finalizers: u.GetFinalizers(), CreatedAt: u.GetCreationTimestamp().Time,
		Ours: u.GetAnnotations()[backupsv1alpha1.AnnotationRestoredBy] == string(job),
	}
	f.ClusterID = members.ClusterID(u)
	f.StartsFrom, _, _ = unstructured.NestedString(u.Object, "spec", "bootstrap", "restore", "source", "s3", "key")
	f.Replicas, _ = clusterspec.Number(u.Object, "spec", "replicas")
	f.ReadyMembers, _ = clusterspec.Number(u.Object, "status", "readyMembers")
	if f.QuotaBytes, _ = clusterspec.Number(u.Object, "spec", "options", "quotaBackendBytes"); f.QuotaBytes <= 0 {
		f.QuotaBytes = defaultQuota
	}
	readConditions(f, u)
	return f
}

// defaultQuota is etcd's own, in bytes.
const defaultQuota = 2 << 30

func readConditions(f *observed.Cluster, u *unstructured.Unstructured) {
	conditions, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions")
	for _, c := range conditions {
		condition, ok := c.(map[string]any)
		if !ok {
			continue
		}
		observed, _ := clusterspec.Number(condition, "observedGeneration")
		kind, value, reason := condition["type"], condition["status"], condition["reason"]
		if kind == etcdv1alpha2.ConditionProgressing && value == "False" && reason == etcdv1alpha2.ReasonReconciled && observed == u.GetGeneration() {
			f.Reconciled = true
		}
		said, _ := condition["message"].(string)
		switch reason {
		case etcdv1alpha2.ReasonBootstrapFailed:
			f.BootstrapFailed = cmp.Or(said, etcdv1alpha2.ReasonBootstrapFailed)
		case etcdv1alpha2.ReasonClusterUnreachable:
			f.Unreachable = status.Brief(said)
		}
	}
}

// ObserveCluster reads the live EtcdCluster.
func (w *World) ObserveCluster(ctx context.Context) error {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(clusterspec.Kind)
	err := w.Reader.Get(ctx, types.NamespacedName{Namespace: w.Job.Namespace, Name: w.Application()}, u)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the EtcdCluster: %w", err)
	}
	w.Cluster = u
	w.Seen.Cluster = ClusterOf(u, w.Job.UID)
	if w.Checkpoint == nil {
		w.observeMemory()
	} else {
		w.observeFailed()
		w.Seen.Cluster.Remembers = clusterspec.Remembers(u, w.Checkpoint)
		w.Seen.Cluster.Captured = clusterspec.SameCapture(u, w.Checkpoint.Cluster)
		w.Seen.Cluster.Owned = clusterspec.OwnedAsWanted(u, w.Checkpoint)
		w.Seen.Cluster.DeadlineRaised = clusterspec.DeadlineRaised(u, w.Checkpoint)
	}
	return nil
}
