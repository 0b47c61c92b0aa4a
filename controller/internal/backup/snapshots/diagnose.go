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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

// +kubebuilder:rbac:groups="",resources=pods,verbs=list

// DiagnoseAfter is how long a snapshot may take before it is diagnosed.
const DiagnoseAfter = 30 * time.Second

// sidecarTimeout is how long a sidecar may keep the Pod running after the snapshot is stored.
const sidecarTimeout = 5 * time.Minute

// agentContainer is the name of the container that takes the snapshot, in the Pod of the operator's Job.
const agentContainer = "snapshot-agent"

// storeTimeout bounds the requests with which a diagnosis tests the object store.
const storeTimeout = 5 * time.Second

// Store checks objects in the object store.
type Store interface {
	// CheckExists checks that an object exists. For a missing object or a wrong size, it returns an error of package
	// store.
	CheckExists(ctx context.Context, namespace string, source location.Source, wanted snapshotinfo.StagedSnapshot) error
	// CheckOperatorCanWrite checks that the operator's snapshot Job could write a new object.
	CheckOperatorCanWrite(ctx context.Context, namespace string, source location.Source) error
}

// NeedsDiagnosis reports whether a snapshot has failed, or has not completed within DiagnoseAfter.
func NeedsDiagnosis(snapshot *etcdv1alpha2.EtcdSnapshot, now time.Time) bool {
	switch snapshot.Status.Phase {
	case etcdv1alpha2.SnapshotFailed:
		return true
	case etcdv1alpha2.SnapshotPending, etcdv1alpha2.SnapshotStarted:
		return !now.Before(snapshot.CreationTimestamp.Add(DiagnoseAfter))
	}
	return false
}

// Diagnose explains why a snapshot is stuck or has failed. The result starts with "; ", and is empty if nothing was
// found. If the snapshot cannot complete, Diagnose also sets its phase to Failed, in memory.
//
// The operator reports the same message for every failure, and the cause appears only in the log of the Job's Pod. So
// Diagnose reads the Pod's status, and repeats the Pod's first S3 request with the same credentials.
func (m Manager) Diagnose(
	ctx context.Context, snapshot *etcdv1alpha2.EtcdSnapshot, destination backupstrategy.Destination, now time.Time,
) string {
	if snapshot.Status.Phase == etcdv1alpha2.SnapshotPending {
		return m.diagnoseAuth(ctx, snapshot)
	}

	// A user may have edited the snapshot's destination. The store is tested only if that destination is still the
	// administrator's.
	storeProblem := ""
	if inSnapshot, ok := backupstrategy.DestinationOf(snapshot.Spec); ok && inSnapshot.EqualButForTLS(destination) {
		storeProblem = m.diagnoseStore(ctx, snapshot, destination)
	}
	return storeProblem + m.diagnosePod(ctx, snapshot, now, storeProblem != "")
}

// diagnoseAuth detects that the operator delays the Job until authentication is enabled. The operator's status does not
// show that.
func (m Manager) diagnoseAuth(ctx context.Context, snapshot *etcdv1alpha2.EtcdSnapshot) string {
	cluster := &etcdv1alpha2.EtcdCluster{}
	key := client.ObjectKey{Namespace: snapshot.Namespace, Name: snapshot.Spec.ClusterRef.Name}
	if err := m.Reader.Get(ctx, key, cluster); err != nil {
		return ""
	}
	auth := cluster.Spec.Auth
	authRequested := auth != nil && auth.Enabled && auth.RootCredentialsSecretRef != nil
	if !authRequested || cluster.Status.AuthEnabled {
		return ""
	}
	return fmt.Sprintf("; the etcd operator is waiting to enable authentication on EtcdCluster %q (spec.auth): "+
		"every member must be ready, and Secret %q must contain the root password",
		cluster.Name, auth.RootCredentialsSecretRef.Name)
}

// diagnoseStore tests whether the object store accepts the requests that the snapshot's Pod makes.
func (m Manager) diagnoseStore(
	ctx context.Context, snapshot *etcdv1alpha2.EtcdSnapshot, destination backupstrategy.Destination,
) string {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	// CheckExists takes the description of a staged snapshot. Only the key is known here.
	object := location.Snapshot(destination, snapshot.Name)
	err := m.Store.CheckExists(ctx, snapshot.Namespace, object, snapshotinfo.StagedSnapshot{Key: object.Key})
	if errors.Is(err, store.ErrMissingKeyDenied) {
		return fmt.Sprintf("; %v; %s", store.ErrMissingKeyDenied, store.MissingKeyDeniedAdvice)
	}
	// A write is tested only after a failure, because a running Pod may be writing the object.
	if errors.Is(err, store.ErrNotFound) && snapshot.Status.Phase == etcdv1alpha2.SnapshotFailed {
		err = m.Store.CheckOperatorCanWrite(ctx, snapshot.Namespace, object)
	}
	if err == nil {
		return ""
	}
	if errors.Is(err, store.ErrNotFound) || errors.Is(err, store.ErrChanged) {
		// The object is missing or has another size. The store has answered the request, so the credentials work.
		return ""
	}
	if errors.Is(err, store.ErrChecksumRequired) || errors.Is(err, store.ErrEncodingRewritten) {
		return "; " + err.Error()
	}
	return "; the controller's own request to the object store failed: " + err.Error()
}

// jobNameOf returns the name of the Job that the operator creates for a snapshot.
func jobNameOf(snapshot string) string {
	return snapshot + "-snapshot"
}

// listPods returns the Pods of the operator's Job for a snapshot.
func (m Manager) listPods(ctx context.Context, namespace, snapshot string) ([]corev1.Pod, error) {
	list := &corev1.PodList{}
	ofJob := client.MatchingLabels{batchv1.JobNameLabel: jobNameOf(snapshot)}
	if err := m.Reader.List(ctx, list, client.InNamespace(namespace), ofJob); err != nil {
		return nil, err
	}
	return list.Items, nil
}

// LacksPod reports whether a snapshot is known to have no Pod.
func (m Manager) LacksPod(ctx context.Context, snapshot *etcdv1alpha2.EtcdSnapshot) bool {
	jobPods, err := m.listPods(ctx, snapshot.Namespace, snapshot.Name)
	return err == nil && len(jobPods) == 0
}

// diagnosePod returns the problem of the latest Pod of the operator's Job. If a sidecar has kept that Pod running for
// longer than sidecarTimeout, it sets the snapshot's phase to Failed, in memory. causeKnown means that the store
// explains a failed container, so that its exit code adds nothing.
func (m Manager) diagnosePod(
	ctx context.Context, snapshot *etcdv1alpha2.EtcdSnapshot, now time.Time, causeKnown bool,
) string {
	jobPods, err := m.listPods(ctx, snapshot.Namespace, snapshot.Name)
	if err != nil {
		return fmt.Sprintf("; its Pods cannot be read: %v", err)
	}
	started := snapshot.Status.Phase == etcdv1alpha2.SnapshotStarted
	if len(jobPods) == 0 && started {
		job := jobNameOf(snapshot.Name)
		return fmt.Sprintf("; Job %s has no Pod: a quota, a LimitRange or a policy may reject it. %s. "+
			"See kubectl -n %s describe job %s", job, remedies.SnapshotPodNeedsLimitRange, snapshot.Namespace, job)
	}
	if len(jobPods) == 0 {
		return ""
	}

	latest := slices.MaxFunc(jobPods, func(a, b corev1.Pod) int {
		return a.CreationTimestamp.Compare(b.CreationTimestamp.Time)
	})
	problem := pods.Diagnose(&latest, now)

	sidecar, storedAt := pods.LingeringSidecar(&latest, agentContainer)
	lingersFor := now.Sub(storedAt)
	heldBySidecar := started && sidecar != ""
	if heldBySidecar && lingersFor > DiagnoseAfter {
		problem = describeSidecar(snapshot, sidecar)
		if lingersFor > sidecarTimeout {
			snapshot.Status.Phase = etcdv1alpha2.SnapshotFailed
		}
	}
	if problem == "" {
		mayBeDialing := latest.Status.Phase == corev1.PodRunning && sidecar == "" && !causeKnown
		if mayBeDialing {
			return m.diagnoseTrafficDistribution(ctx, snapshot)
		}
		return ""
	}

	// If a Pod has failed without a reason of its own, one of its containers has failed, and the log has the cause.
	if latest.Status.Phase == corev1.PodFailed && latest.Status.Reason == "" {
		readLog := fmt.Sprintf("; its log stays for 10 minutes: kubectl -n %s logs %s", snapshot.Namespace, latest.Name)
		if causeKnown {
			return readLog
		}
		return "; " + problem + readLog
	}
	return fmt.Sprintf("; Pod %s: %s", latest.Name, problem)
}

// diagnoseTrafficDistribution names a fault of the operator. The snapshot's Pod matches the selector of the client
// Service, which it dials. If that Service prefers close endpoints, and no member is as close, the Pod dials itself.
func (m Manager) diagnoseTrafficDistribution(ctx context.Context, snapshot *etcdv1alpha2.EtcdSnapshot) string {
	cluster := &etcdv1alpha2.EtcdCluster{}
	key := client.ObjectKey{Namespace: snapshot.Namespace, Name: snapshot.Spec.ClusterRef.Name}
	if err := m.Reader.Get(ctx, key, cluster); err != nil {
		return ""
	}
	distribution := cluster.Annotations[etcdv1alpha2.AnnotationTrafficDistribution]
	if distribution == "" {
		return ""
	}
	return fmt.Sprintf("; the client Service has the traffic distribution %.30q, and also selects the snapshot's Pod. "+
		"In a zone or on a node without a member, that Pod cannot reach etcd, and blocks the other clients there. "+
		"If it is in such a place, remove the annotation from where you set it, or run: "+
		"kubectl -n %s annotate etcdcluster %s %s-",
		distribution, cluster.Namespace, cluster.Name, etcdv1alpha2.AnnotationTrafficDistribution)
}

// describeSidecar explains that a sidecar keeps a stored snapshot from completing.
func describeSidecar(snapshot *etcdv1alpha2.EtcdSnapshot, sidecar string) string {
	destination, _ := backupstrategy.DestinationOf(snapshot.Spec)
	return fmt.Sprintf("the snapshot was stored at %s, but container %s is still running, "+
		"and the etcd operator waits for the Pod to exit. "+
		"Exclude this Pod from sidecar injection, or inject sidecars as init containers with restartPolicy Always",
		destination.URI(snapshot.Name), sidecar)
}
