package volumereader

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
)

// The permission to create Pods has no RBAC marker: the chart grants it in the template of the policy that confines it.
const policy = "etcd-volume-reader.cozy-etcd.io"

// startLimit is how long a reader may take to be scheduled, to pull its image and to respond.
const startLimit = 3 * time.Minute

// scheduleLimit is shorter, because a local volume whose node is lost would otherwise delay every recovery by startLimit.
const scheduleLimit = 20 * time.Second

// Options configure Readers.
type Options struct {
	Client      client.Client
	Reader      client.Reader // uncached
	Image       string        // the controller's
	PullSecrets []string      // the names of the controller's
	Resolve     etcd.Resolver
	Now         func() time.Time
}

// Readers creates reader Pods and connects to them. A tenant's network policies admit connections from the controller, but none to it.
type Readers struct {
	Options
	identity podtls.Identity
}

// New returns Readers with a new key. They replace the Pods that were created for another key.
func New(o Options) (*Readers, error) {
	i, err := podtls.NewIdentity()
	return &Readers{Options: o, identity: i}, err
}

// List returns the readers of a request.
func (r *Readers) List(ctx context.Context, request *opsv1alpha1.EtcdOpsRequest) ([]corev1.Pod, error) {
	list := &corev1.PodList{}
	labels := client.MatchingLabels{opsv1alpha1.LabelVolumeReader: string(request.UID)}
	if err := r.Reader.List(ctx, list, client.InNamespace(request.Namespace), labels); err != nil {
		return nil, fmt.Errorf("list the reader Pods: %w", err)
	}
	return slices.DeleteFunc(list.Items, func(p corev1.Pod) bool {
		return !metav1.IsControlledBy(&p, request) || !p.DeletionTimestamp.IsZero()
	}), nil
}

// Delete deletes a reader.
func (r *Readers) Delete(ctx context.Context, pod *corev1.Pod) error {
	if err := r.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}, actionlog.Quiet); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete Pod %s: %w", pod.Name, err)
	}
	return nil
}

// Report describes a member's volume. It returns a waiting fault until the reader has finished, and a terminal one if it never will.
func (r *Readers) Report(ctx context.Context, request *opsv1alpha1.EtcdOpsRequest, m specdiff.Member) (Report, error) {
	pod, e, err := r.connect(ctx, request, m)
	if err != nil {
		return Report{}, err
	}
	report, err := e.report(ctx)
	switch {
	case err != nil:
		return Report{}, r.waiting(pod, startLimit, fmt.Sprintf("the controller cannot reach its port %s: %v", port, err))
	case report == nil:
		return Report{}, r.waiting(pod, lifetime, "it is still reading")
	}
	return *report, nil
}

// Open begins to copy the database on a member's volume. The faults are those of Report.
func (r *Readers) Open(ctx context.Context, request *opsv1alpha1.EtcdOpsRequest, m specdiff.Member) (*Database, error) {
	pod, e, err := r.connect(ctx, request, m)
	if err != nil {
		return nil, err
	}
	database, err := e.open(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the database from Pod %s: %w", pod.Name, err)
	}
	return database, nil
}

// connect takes the next step towards a running reader.
func (r *Readers) connect(ctx context.Context, request *opsv1alpha1.EtcdOpsRequest, m specdiff.Member) (*corev1.Pod, endpoint, error) {
	pod, name := &corev1.Pod{}, PodName(request, m.Name)
	starting := fault.Waitingf(opsv1alpha1.ReasonReadingVolumes, "starting Pod %s", name)
	switch err := r.Reader.Get(ctx, client.ObjectKey{Namespace: request.Namespace, Name: name}, pod); {
	case apierrors.IsNotFound(err):
		return nil, endpoint{}, cmp.Or(r.create(ctx, r.pod(request, m)), starting)
	case err != nil:
		return nil, endpoint{}, fmt.Errorf("read Pod %s: %w", name, err)
	case !metav1.IsControlledBy(pod, request):
		return nil, endpoint{}, unreadable("Pod %s exists and does not belong to this request", name)
	case !pod.DeletionTimestamp.IsZero():
		return nil, endpoint{}, r.waiting(pod, startLimit, "it is terminating")
	case !slices.Contains(pod.Spec.Containers[0].Args, r.clientKeyFlag()): // the controller has restarted
		return nil, endpoint{}, cmp.Or(r.Delete(ctx, pod), starting)
	case pods.Ended(pod):
		return nil, endpoint{}, unreadable("Pod %s has ended: %s", name, cmp.Or(pods.Diagnose(pod, r.Now()), string(pod.Status.Phase)))
	case slices.ContainsFunc(pod.Status.Conditions, unschedulable):
		return nil, endpoint{}, r.waiting(pod, scheduleLimit, pods.Diagnose(pod, r.Now()))
	case pod.Status.Phase != corev1.PodRunning || pod.Status.PodIP == "" || podtls.PublicKey(pod) == "":
		return nil, endpoint{}, r.waiting(pod, startLimit, cmp.Or(pods.Diagnose(pod, r.Now()), "it has not started"))
	}
	config, err := r.identity.ClientConfig(pod)
	if err != nil {
		return nil, endpoint{}, err
	}
	return pod, endpoint{address: r.Resolve.Address(net.JoinHostPort(pod.Status.PodIP, port)), config: config}, nil
}

func unschedulable(c corev1.PodCondition) bool {
	return c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable
}

// create creates a reader, if a dry run shows that the policy rejects another image.
func (r *Readers) create(ctx context.Context, pod *corev1.Pod) error {
	probe := pod.DeepCopy()
	probe.Spec.Containers[0].Image = "policy-probe.invalid/none"
	err := r.Client.Create(ctx, probe, client.DryRunAll)
	switch {
	case err == nil:
		return unreadable("the controller creates no Pods while ValidatingAdmissionPolicy %s is not active: upgrade its chart", policy)
	case cozystack.DeniedByPolicy(err, policy):
		err = r.Client.Create(ctx, pod)
	}
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
		return unreadable("the API server rejects its reader: %v", err)
	}
	if client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("create Pod %s: %w", pod.Name, err)
	}
	return nil
}

// waiting returns a waiting fault, or a terminal one once the Pod is older than the limit.
func (r *Readers) waiting(pod *corev1.Pod, limit time.Duration, cause string) error {
	if r.Now().Sub(pod.CreationTimestamp.Time) > limit {
		return unreadable("Pod %s did not respond within %s: %s", pod.Name, limit, cause)
	}
	return fault.Waitingf(opsv1alpha1.ReasonReadingVolumes, "waiting for Pod %s: %s", pod.Name, cause)
}

func unreadable(format string, args ...any) error {
	return fault.Terminalf(opsv1alpha1.ReasonVolumeUnreadable, format, args...)
}
