package volumereader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
)

const (
	// startLimit is how long a reader may take to be scheduled, to pull its image and to respond.
	startLimit = 3 * time.Minute
	// scheduleLimit is how long a reader may be unschedulable. It is short, because a local volume whose node is lost
	// would otherwise delay every recovery by startLimit.
	scheduleLimit = 20 * time.Second
)

// Options configure Readers.
type Options struct {
	Client      client.Client
	Reader      deps.Uncached
	Image       string   // the controller's image
	PullSecrets []string // the names of the controller's image pull Secrets
	Resolve     etcd.Resolver
	Now         func() time.Time
}

// Readers creates reader Pods and connects to them. The controller opens the connection, because a tenant's network
// policies admit connections from the controller, but none to it.
type Readers struct {
	Options
	identity podtls.Identity
}

// New returns Readers with a new TLS key. A reader Pod accepts only the key of the controller process that created it,
// so the Pods of an earlier process are deleted and recreated when they are next needed.
func New(o Options) (*Readers, error) {
	identity, err := podtls.NewIdentity()
	return &Readers{Options: o, identity: identity}, err
}

// List returns the readers of a request, except those that are being deleted.
func (r *Readers) List(ctx context.Context, request *opsv1alpha1.EtcdOpsRequest) ([]corev1.Pod, error) {
	list := &corev1.PodList{}
	labels := client.MatchingLabels{opsv1alpha1.LabelVolumeReader: string(request.UID)}
	if err := r.Reader.List(ctx, list, client.InNamespace(request.Namespace), labels); err != nil {
		return nil, fmt.Errorf("list the reader Pods: %w", err)
	}

	foreignOrDeleted := func(pod corev1.Pod) bool {
		return !metav1.IsControlledBy(&pod, request) || !pod.DeletionTimestamp.IsZero()
	}
	return slices.DeleteFunc(list.Items, foreignOrDeleted), nil
}

// Delete deletes a reader.
func (r *Readers) Delete(ctx context.Context, pod *corev1.Pod) error {
	return helperpod.Delete(ctx, r.Client, pod)
}

// Report describes a member's volume, and first starts a reader if there is none. It returns a waiting error until
// the reader has finished, and a terminal error if the reader never will.
func (r *Readers) Report(
	ctx context.Context, request *opsv1alpha1.EtcdOpsRequest, member rolloutdiff.Member,
) (Report, error) {
	pod, err := r.ensureRunningPod(ctx, request, member)
	if err != nil {
		return Report{}, err
	}
	reader, err := r.endpointOf(pod)
	if err != nil {
		return Report{}, err
	}

	report, err := reader.fetchReport(ctx)
	if err != nil {
		cause := fmt.Sprintf("the controller cannot reach its port %s: %v", port, err)
		return Report{}, r.waitOrGiveUp(pod, startLimit, cause)
	}
	if report == nil {
		return Report{}, r.waitOrGiveUp(pod, podLifetime, "it is still reading")
	}
	return *report, nil
}

// Open begins to copy the database on a member's volume. While no reader runs, it returns the same errors as Report.
func (r *Readers) Open(
	ctx context.Context, request *opsv1alpha1.EtcdOpsRequest, member rolloutdiff.Member,
) (*Database, error) {
	pod, err := r.ensureRunningPod(ctx, request, member)
	if err != nil {
		return nil, err
	}
	reader, err := r.endpointOf(pod)
	if err != nil {
		return nil, err
	}

	database, err := reader.openDatabase(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the database from Pod %s: %w", pod.Name, err)
	}
	return database, nil
}

// ensureRunningPod returns the reader of a member if it runs. Otherwise it takes the next step towards a running
// reader, and returns an error that says what is missing.
func (r *Readers) ensureRunningPod(
	ctx context.Context, request *opsv1alpha1.EtcdOpsRequest, member rolloutdiff.Member,
) (*corev1.Pod, error) {
	name := PodName(request, member.Name)
	errStarting := fault.Waitingf(opsv1alpha1.ReasonReadingVolumes, "starting Pod %s", name)

	pod, err := helperpod.Find(ctx, r.Reader, request.Namespace, name)
	if err != nil {
		return nil, err
	}
	if pod == nil {
		if err := r.createPodFor(ctx, member.Name, r.newPod(request, member)); err != nil {
			return nil, err
		}
		return nil, errStarting
	}

	if !metav1.IsControlledBy(pod, request) {
		return nil, unreadable("Pod %s exists and does not belong to this request", name)
	}
	if !pod.DeletionTimestamp.IsZero() {
		return nil, r.waitOrGiveUp(pod, startLimit, "it is terminating")
	}
	acceptsOurKey := slices.Contains(pod.Spec.Containers[0].Args, r.clientKeyFlag())
	if !acceptsOurKey {
		// The controller has restarted since it created the Pod. A later call creates a new Pod.
		if err := r.Delete(ctx, pod); err != nil {
			return nil, err
		}
		return nil, errStarting
	}

	if err := r.checkRunning(pod); err != nil {
		return nil, err
	}
	return pod, nil
}

// checkRunning returns nil if the controller can connect to a reader, and otherwise a waiting or terminal error.
func (r *Readers) checkRunning(pod *corev1.Pod) error {
	if pods.Ended(pod) {
		cause := cmp.Or(pods.Diagnose(pod, r.Now()), string(pod.Status.Phase))
		return unreadable("Pod %s has ended: %s", pod.Name, cause)
	}
	if pods.LacksNode(pod) {
		return r.waitOrGiveUp(pod, scheduleLimit, pods.Diagnose(pod, r.Now()))
	}

	// The Pod's status has the reader's public key once the init container has created that key.
	hasAddressAndKey := pod.Status.PodIP != "" && podtls.PublicKey(pod) != ""
	if pod.Status.Phase != corev1.PodRunning || !hasAddressAndKey {
		return r.waitOrGiveUp(pod, startLimit, cmp.Or(pods.Diagnose(pod, r.Now()), "it has not started"))
	}
	return nil
}

func (r *Readers) endpointOf(pod *corev1.Pod) (endpoint, error) {
	config, err := r.identity.ClientConfig(pod)
	if err != nil {
		return endpoint{}, err
	}
	address := r.Resolve.Address(net.JoinHostPort(pod.Status.PodIP, port))
	return endpoint{address: address, config: config}, nil
}

// createPod creates a reader, unless it exists. It returns a terminal error if another attempt would not help.
func (r *Readers) createPod(ctx context.Context, pod *corev1.Pod) error {
	err := helperpod.Create(ctx, r.Reader, r.Client, pod, r.PullSecrets)
	if errors.Is(err, helperpod.ErrUnconfined) {
		return unreadable("%v", err)
	}
	labelNotSeenYet := cozystack.NamesPolicy(err, memberPolicyName)
	if helperpod.IsRejection(err) && !labelNotSeenYet {
		return unreadable("the API server rejects its reader: %v", err)
	}
	if client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("create Pod %s: %w", pod.Name, err)
	}
	return nil
}

// waitOrGiveUp returns a waiting error, or a terminal error once the Pod is older than the limit.
func (r *Readers) waitOrGiveUp(pod *corev1.Pod, limit time.Duration, cause string) error {
	if age := r.Now().Sub(pod.CreationTimestamp.Time); age > limit {
		return unreadable("Pod %s did not respond within %s: %s", pod.Name, limit, cause)
	}
	return fault.Waitingf(opsv1alpha1.ReasonReadingVolumes, "waiting for Pod %s: %s", pod.Name, cause)
}

// unreadable returns a terminal error with the reason VolumeUnreadable.
func unreadable(format string, args ...any) error {
	return fault.Terminalf(opsv1alpha1.ReasonVolumeUnreadable, format, args...)
}
