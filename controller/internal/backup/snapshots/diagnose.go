package snapshots

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

// +kubebuilder:rbac:groups="",resources=pods,verbs=list

// DiagnoseAfter is how long a snapshot may take before it is diagnosed.
const DiagnoseAfter = 30 * time.Second

// sidecarTimeout is how long a sidecar may keep the Pod running after the snapshot is stored.
const sidecarTimeout = 5 * time.Minute

// agentContainer takes the snapshot.
const agentContainer = "snapshot-agent"

const storeTimeout = 5 * time.Second

// Store checks objects in the object store. A missing object or a wrong size is an error of package store.
type Store interface {
	CheckExists(ctx context.Context, namespace string, source location.Source, wanted verifier.StagedSnapshot) error
	// CheckWritable checks that a new object could be written.
	CheckWritable(ctx context.Context, namespace string, source location.Source) error
}

// NeedsDiagnosis reports whether a snapshot has failed, or has not completed within DiagnoseAfter.
func NeedsDiagnosis(s *etcdv1alpha2.EtcdSnapshot, now time.Time) bool {
	switch s.Status.Phase {
	case etcdv1alpha2.SnapshotFailed:
		return true
	case etcdv1alpha2.SnapshotPending, etcdv1alpha2.SnapshotStarted:
		return !now.Before(s.CreationTimestamp.Add(DiagnoseAfter))
	}
	return false
}

// Diagnose explains why a snapshot is stuck or has failed. The result starts with "; ", and is empty if nothing was found.
//
// The operator reports the same message for every cause, which appears only in the log of the Job's Pod. So Diagnose reads the Pod's status
// and repeats its first S3 request with the same credentials. It contacts only the administrator's destination, never one that was edited
// into the snapshot. If the snapshot cannot complete, its phase is set to Failed in memory.
func (m Manager) Diagnose(ctx context.Context, s *etcdv1alpha2.EtcdSnapshot, destination backupstrategy.Destination, now time.Time) string {
	if s.Status.Phase == etcdv1alpha2.SnapshotPending {
		return m.diagnoseAuth(ctx, s)
	}
	if named, ok := backupstrategy.DestinationOf(s.Spec); !ok || named != destination {
		return m.diagnosePod(ctx, s, now)
	}
	return m.diagnoseStore(ctx, s, destination) + m.diagnosePod(ctx, s, now)
}

// diagnoseAuth detects that the operator delays the Job until authentication is enabled. The operator's status does not show that.
func (m Manager) diagnoseAuth(ctx context.Context, s *etcdv1alpha2.EtcdSnapshot) string {
	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := m.Reader.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: s.Spec.ClusterRef.Name}, cluster); err != nil {
		return ""
	}
	auth := cluster.Spec.Auth
	if auth == nil || !auth.Enabled || auth.RootCredentialsSecretRef == nil || cluster.Status.AuthEnabled {
		return ""
	}
	return fmt.Sprintf("; the etcd operator is waiting to enable authentication on EtcdCluster %q (spec.auth): "+
		"every member must be ready, and Secret %q must contain the root password",
		cluster.Name, auth.RootCredentialsSecretRef.Name)
}

func (m Manager) diagnoseStore(ctx context.Context, s *etcdv1alpha2.EtcdSnapshot, d backupstrategy.Destination) string {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	object := location.Snapshot(d, s.Name)
	err := m.Store.CheckExists(ctx, s.Namespace, object, verifier.StagedSnapshot{Key: object.Key})
	if errors.Is(err, store.ErrMissingKeyDenied) {
		return fmt.Sprintf("; %v; %s", store.ErrMissingKeyDenied, store.MissingKeyDeniedAdvice)
	}
	if errors.Is(err, store.ErrNotFound) && s.Status.Phase == etcdv1alpha2.SnapshotFailed { // a running Pod may be writing the object
		err = m.Store.CheckWritable(ctx, s.Namespace, object)
	}
	if err == nil || errors.Is(err, store.ErrNotFound) || errors.Is(err, store.ErrChanged) {
		return "" // the credentials work
	}
	return "; the controller's own request to the object store failed: " + err.Error()
}

// diagnosePod returns the problem of the latest Pod of the operator's Job.
func (m Manager) diagnosePod(ctx context.Context, s *etcdv1alpha2.EtcdSnapshot, now time.Time) string {
	job, list := s.Name+"-snapshot", &corev1.PodList{}
	if err := m.Reader.List(ctx, list, client.InNamespace(s.Namespace), client.MatchingLabels{batchv1.JobNameLabel: job}); err != nil {
		return fmt.Sprintf("; its Pods cannot be read: %v", err)
	}
	switch {
	case len(list.Items) == 0 && s.Status.Phase == etcdv1alpha2.SnapshotStarted:
		return fmt.Sprintf("; Job %s has no Pod: a quota, a LimitRange or a policy may reject it, see kubectl -n %s describe job %s", job,
			s.Namespace, job)
	case len(list.Items) == 0:
		return ""
	}
	latest := slices.MaxFunc(list.Items, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	problem := pods.Diagnose(&latest, now)
	if sidecar, since := pods.LingeringSidecar(&latest, agentContainer); sidecar != "" && s.Status.Phase == etcdv1alpha2.SnapshotStarted &&
		now.Sub(since) > DiagnoseAfter {
		d, _ := backupstrategy.DestinationOf(s.Spec)
		problem = fmt.Sprintf("the snapshot was stored at %s, but container %s is still running, "+
			"and the etcd operator waits for the Pod to exit. "+
			"Exclude this Pod from sidecar injection, or inject sidecars as init containers with restartPolicy Always", d.URI(s.Name), sidecar)
		if now.Sub(since) > sidecarTimeout {
			s.Status.Phase = etcdv1alpha2.SnapshotFailed
		}
	}
	switch {
	case problem == "":
		return ""
	case latest.Status.Phase == corev1.PodFailed && latest.Status.Reason == "":
		return fmt.Sprintf("; Pod %s: %s; for details, run within 10 minutes: kubectl -n %s logs %s", latest.Name, problem, s.Namespace,
			latest.Name)
	}
	return fmt.Sprintf("; Pod %s: %s", latest.Name, problem)
}
