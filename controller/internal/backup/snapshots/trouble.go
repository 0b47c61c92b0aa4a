package snapshots

import (
	"context"
	"errors"
	"fmt"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/pods"
)

// +kubebuilder:rbac:groups="",resources=pods,verbs=list

// Quiet is how long a snapshot may take before anybody asks why.
const Quiet = 30 * time.Second

// sidecarTime is how long a snapshot's Pod may stay after the snapshot is stored, before nobody waits for its end any more.
const sidecarTime = 5 * time.Minute

// agent is the container that takes the snapshot.
const agent = "snapshot-agent"

// storePatience bounds the question to the store.
const storePatience = 5 * time.Second

// Store is asked about an object. One that is absent, or has another size, is an error of package store.
type Store interface {
	Confirm(ctx context.Context, namespace string, source location.Source, wanted verifier.Prepared) error
	// Takes tells whether an object could be written where none is.
	Takes(ctx context.Context, namespace string, source location.Source) error
}

// InTrouble tells that a snapshot has failed, or is still with the operator after the time of Quiet.
func InTrouble(s *etcdv1alpha2.EtcdSnapshot, now time.Time) bool {
	switch s.Status.Phase {
	case etcdv1alpha2.SnapshotFailed:
		return true
	case etcdv1alpha2.SnapshotPending, etcdv1alpha2.SnapshotStarted:
		return !now.Before(s.CreationTimestamp.Add(Quiet))
	}
	return false
}

// Trouble says why a snapshot is in trouble; it begins with "; " and is empty where nothing is found. The operator has the same few words for every cause, which
// stands only in the log of the Job's Pod. So the store is asked for the object with the same credentials, as that Pod does before it writes, and the status of
// the Pod is read. The place is the one that an administrator wrote: a snapshot that names another, as somebody edited it, leads to no question.
// A snapshot that nothing will come of gets the phase Failed, which is not saved.
func (m Maker) Trouble(ctx context.Context, s *etcdv1alpha2.EtcdSnapshot, place backupstrategy.Destination, now time.Time) string {
	if s.Status.Phase == etcdv1alpha2.SnapshotPending {
		return m.loginTrouble(ctx, s)
	}
	if named, ok := backupstrategy.DestinationOf(s.Spec); !ok || named != place {
		return m.podTrouble(ctx, s, now)
	}
	return m.storeTrouble(ctx, s, place) + m.podTrouble(ctx, s, now)
}

// loginTrouble tells that the operator has made no Job yet as the cluster's authentication is not on. Its own status has no word of that.
func (m Maker) loginTrouble(ctx context.Context, s *etcdv1alpha2.EtcdSnapshot) string {
	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := m.Reader.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: s.Spec.ClusterRef.Name}, cluster); err != nil {
		return ""
	}
	auth := cluster.Spec.Auth
	if auth == nil || !auth.Enabled || auth.RootCredentialsSecretRef == nil || cluster.Status.AuthEnabled {
		return ""
	}
	return fmt.Sprintf("; the etcd operator waits until it has turned on the authentication of EtcdCluster %q (spec.auth): every member must be ready, and Secret %q must have root's password",
		cluster.Name, auth.RootCredentialsSecretRef.Name)
}

func (m Maker) storeTrouble(ctx context.Context, s *etcdv1alpha2.EtcdSnapshot, d backupstrategy.Destination) string {
	ctx, cancel := context.WithTimeout(ctx, storePatience)
	defer cancel()
	key := d.ObjectKey(s.Name)
	object := location.Source{
		Endpoint: d.Endpoint, Bucket: d.Bucket, Key: key, Region: d.Region, ForcePathStyle: d.ForcePathStyle, CredentialsSecretName: d.CredentialsSecretName,
	}
	err := m.Store.Confirm(ctx, s.Namespace, object, verifier.Prepared{Key: key})
	if errors.Is(err, store.ErrNotFound) && s.Status.Phase == etcdv1alpha2.SnapshotFailed { // else its Pod may be writing just now
		err = m.Store.Takes(ctx, s.Namespace, object)
	}
	if err == nil || errors.Is(err, store.ErrNotFound) || errors.Is(err, store.ErrChanged) {
		return "" // the store answers these credentials: the object is not there yet, or is
	}
	return "; the controller, too, asked the store: " + err.Error()
}

// podTrouble is what the latest Pod of the operator's Job complains about.
func (m Maker) podTrouble(ctx context.Context, s *etcdv1alpha2.EtcdSnapshot, now time.Time) string {
	job, list := s.Name+"-snapshot", &corev1.PodList{}
	if err := m.Reader.List(ctx, list, client.InNamespace(s.Namespace), client.MatchingLabels{batchv1.JobNameLabel: job}); err != nil {
		return fmt.Sprintf("; its Pods cannot be read: %v", err)
	}
	var latest *corev1.Pod
	for i := range list.Items {
		if pod := &list.Items[i]; latest == nil || latest.CreationTimestamp.Before(&pod.CreationTimestamp) {
			latest = pod
		}
	}
	switch {
	case latest == nil && s.Status.Phase == etcdv1alpha2.SnapshotStarted:
		return fmt.Sprintf("; Job %s has no Pod: a quota, a LimitRange or a policy may refuse it, see kubectl -n %s describe job %s", job, s.Namespace, job)
	case latest == nil:
		return ""
	}
	trouble := pods.Trouble(latest, now)
	if sidecar, since := pods.Outlives(latest, agent); sidecar != "" && s.Status.Phase == etcdv1alpha2.SnapshotStarted && now.Sub(since) > Quiet {
		trouble = fmt.Sprintf("the snapshot was stored at %s, but container %s runs on, so the etcd operator waits for the end of the Pod. Keep sidecars out of it, "+
			"or have them injected as init containers with restartPolicy Always, which end with it", storedAt(s), sidecar)
		if now.Sub(since) > sidecarTime {
			s.Status.Phase = etcdv1alpha2.SnapshotFailed
		}
	}
	switch {
	case trouble == "":
		return ""
	case latest.Status.Phase == corev1.PodFailed && latest.Status.Reason == "":
		return fmt.Sprintf("; Pod %s: %s; more is in kubectl -n %s logs %s, for 10 minutes", latest.Name, trouble, s.Namespace, latest.Name)
	}
	return fmt.Sprintf("; Pod %s: %s", latest.Name, trouble)
}

func storedAt(s *etcdv1alpha2.EtcdSnapshot) string {
	d, _ := backupstrategy.DestinationOf(s.Spec)
	return d.URI(s.Name)
}
