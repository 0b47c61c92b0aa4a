package backupjob

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// jobPod creates a Pod of the operator's snapshot Job.
func (s *fixture) jobPod(snapshot *etcdv1alpha2.EtcdSnapshot, name string, status corev1.PodStatus) {
	s.Helper()
	pod := &corev1.Pod{
		Namespace: s.namespace, Name: name, Labels: map[string]string{batchv1.JobNameLabel: snapshot.Name + "-snapshot"},
		Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "snapshot-agent", Image: "x"}}, AutomountServiceAccountToken: new(false),
		},
	}
	s.create(pod)
	pod.Status = status
	require.NoError(s, s.Status().Update(s.Context(), pod))
}

func terminated(code int32, reason string) corev1.PodStatus {
	return corev1.PodStatus{Phase: corev1.PodFailed, ContainerStatuses: []corev1.ContainerStatus{{
		Name: "snapshot-agent", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code, Reason: reason}},
	}}}
}

// The operator says "snapshot job failed" whatever the cause is.
func TestSnapshotFailureReportsTheCause(t *testing.T) {
	rejected := store.Failed("HEAD s3://backups/x", store.ErrUnauthorized, "status 403 SignatureDoesNotMatch")
	for name, c := range map[string]struct {
		refusal error
		pod     corev1.PodStatus
		message []string
	}{
		"wrong credentials": {
			rejected, terminated(1, "Error"),
			[]string{"credentials are not accepted: status 403 SignatureDoesNotMatch; its log stays", "logs agent"},
		},
		"memory":       {nil, terminated(137, "OOMKilled"), []string{"failed; container snapshot-agent: exit code 137 OOMKilled"}},
		"only the log": {store.Failed("HEAD", store.ErrNotFound, ""), terminated(1, "Error"), []string{"kubectl -n ", "logs agent"}},
		"eviction": {
			nil, corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Evicted", Message: "low on memory"},
			[]string{"Pod agent: Evicted low on memory"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			j := s.job("nightly")
			s.converge(j)
			s.readErr = c.refusal
			s.jobPod(s.snapshot(j), "agent", c.pod)
			s.setPhase(s.snapshot(j), etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonJobFailed, "snapshot job failed")
			s.converge(j)
			s.requireFailed(j, backupsv1alpha1.ReasonSnapshotFailed, "snapshot job failed")
			for _, message := range c.message {
				require.Contains(t, j.Status.Message, message)
			}
			require.NotContains(t, j.Status.Message, "does not exist")
		})
	}
}

// The operator would wait 30 minutes for a Pod that a sidecar keeps running.
func TestSidecarDoesNotBlockOtherJobs(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.converge(j)
	snapshot := s.snapshot(j)
	s.setPhase(snapshot, etcdv1alpha2.SnapshotStarted, etcdv1alpha2.ReasonJobRunning, "snapshot job running")
	stored := snapshot.CreationTimestamp.Add(time.Minute)
	s.jobPod(snapshot, "agent", corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{
		{Name: "istio-proxy", Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
		{Name: "snapshot-agent", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{FinishedAt: metav1.NewTime(stored)}}},
	}})
	s.now = stored.Add(10 * time.Second)
	s.converge(j)
	require.NotContains(t, j.Status.Message, "istio-proxy", "a sidecar may take a moment to end")
	s.now = stored.Add(2 * time.Minute)
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotRunning, "container istio-proxy is still running")

	s.now = stored.Add(6 * time.Minute)
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonSnapshotFailed, "container istio-proxy is still running")
	require.Contains(t, j.Status.Message, "s3://backups/prod/"+s.namespace+"/etcd/"+snapshot.Name+".db")
	require.Empty(t, s.snapshots(), "deleting the snapshot removes the Pod and frees the slot")
	s.converge(s.job("next"))
	require.Len(t, s.snapshots(), 1, "the lock is free")
}

func TestReadOnlyStoreIsReported(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.converge(j)
	s.readErr = store.Failed("HEAD s3://backups/x", store.ErrNotFound, "")
	s.writeErr = store.Failed("PUT s3://backups/x", store.ErrForbidden, "status 403 AccessDenied")
	s.jobPod(s.snapshot(j), "agent", terminated(1, "Error"))
	s.setPhase(s.snapshot(j), etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonJobFailed, "snapshot job failed")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonSnapshotFailed, "PUT s3://backups/x: access is denied: status 403 AccessDenied")
}

func TestDenialOfMissingKeysIsReported(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.converge(j)
	s.readErr = errors.Join(store.Failed("HEAD s3://backups/x", store.ErrNotFound, ""), store.ErrMissingKeyDenied)
	s.jobPod(s.snapshot(j), "agent", terminated(1, "Error"))
	s.setPhase(s.snapshot(j), etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonJobFailed, "snapshot job failed")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonSnapshotFailed, "a bucket of its own")
}

func TestABucketThatRequiresChecksumsIsReported(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.converge(j)
	s.readErr = store.Failed("HEAD s3://backups/x", store.ErrNotFound, "")
	s.writeErr = store.ErrChecksumRequired
	s.jobPod(s.snapshot(j), "agent", terminated(1, "Error"))
	s.setPhase(s.snapshot(j), etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonJobFailed, "snapshot job failed")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonSnapshotFailed, "remove the bucket's default retention")
	require.NotContains(t, j.Status.Message, "the controller's own request")
}

// Editing a snapshot must not make the controller call an arbitrary endpoint and report the response (SSRF).
func TestEditedSnapshotEndpointIsNotProbed(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.converge(j)
	s.readErr = store.Failed("HEAD s3://backups/x", store.ErrRefused, "what an inner service says")
	edited := s.snapshot(j)
	// Operator v0.5.6 accepts an edit. The tests' CRD refuses it, as later versions do, so the snapshot is replaced.
	edited.Finalizers = nil
	require.NoError(t, s.Update(t.Context(), edited))
	require.NoError(t, s.Delete(t.Context(), edited))
	edited.ResourceVersion, edited.UID = "", ""
	edited.Spec.Destination.S3.Endpoint = "http://inner-service.invalid"
	require.NoError(t, s.Create(t.Context(), edited))
	s.setPhase(edited, etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonJobFailed, "snapshot job failed")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonSnapshotFailed, "snapshot job failed")
	require.NotContains(t, j.Status.Message, "inner service")
}

// The operator's Job waits for 30 minutes if its Pod cannot start or the store does not respond.
func TestStuckSnapshotReportsTheCause(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.converge(j)
	snapshot := s.snapshot(j)
	s.setPhase(snapshot, etcdv1alpha2.SnapshotStarted, etcdv1alpha2.ReasonJobCreated, "snapshot job created")
	s.readErr = store.Failed("HEAD s3://backups/x", store.ErrUnavailable, "dial tcp: i/o timeout")
	s.converge(j)
	require.NotContains(t, j.Status.Message, "timeout", "the store is not probed at first")

	s.now = snapshot.CreationTimestamp.Add(time.Minute)
	result := s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotRunning, "dial tcp: i/o timeout")
	require.Contains(t, j.Status.Message, "Job "+snapshot.Name+"-snapshot has no Pod")
	require.Equal(t, recheck, result.RequeueAfter, "Pods are not watched")

	s.readErr = nil
	s.jobPod(snapshot, "agent", corev1.PodStatus{Phase: corev1.PodPending, ContainerStatuses: []corev1.ContainerStatus{{
		Name: "snapshot-agent", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff",
			Message: "unauthorized"}},
	}}})
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotRunning, "container snapshot-agent: ImagePullBackOff unauthorized")
	s.now = j.Status.StartedAt.Add(DefaultDeadline)
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonDeadlineExceeded, "ImagePullBackOff")
}

func TestASlowSnapshotNamesTheTrafficDistribution(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.converge(j)
	snapshot := s.snapshot(j)
	s.setPhase(snapshot, etcdv1alpha2.SnapshotStarted, etcdv1alpha2.ReasonJobCreated, "snapshot job created")
	s.jobPod(snapshot, "agent", corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{
		{Name: "snapshot-agent", Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
	}})
	s.now = snapshot.CreationTimestamp.Add(time.Minute)
	s.converge(j)
	require.NotContains(t, j.Status.Message, "traffic")

	const annotation = etcdv1alpha2.AnnotationTrafficDistribution
	patch := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"`+annotation+`":"PreferClose"}}}`))
	require.NoError(t, s.Patch(t.Context(), &etcdv1alpha2.EtcdCluster{Namespace: s.namespace, Name: "etcd"}, patch))
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotRunning, "annotate etcdcluster etcd "+annotation+"-")
}
