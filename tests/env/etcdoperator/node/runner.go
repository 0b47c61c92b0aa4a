package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
)

var (
	errTerminate = errors.New("the Pod is being deleted")
	errShutdown  = errors.New("the node is shutting down")
	errAbandon   = errors.New("the Pod is gone or the node is stopping")
)

const recheck = 50 * time.Millisecond

// runner simulates one Pod from scheduling to termination.
type runner struct {
	*Node
	key  types.NamespacedName
	pod  *corev1.Pod
	stop context.CancelCauseFunc
	ctx  context.Context
	// exited is closed when the Pod's last status is written.
	exited chan struct{}

	writing  sync.Mutex // serializes status writes, so that an older status never overwrites a newer one
	mu       sync.Mutex
	labels   map[string]string // current labels of the Pod
	secrets  map[string]string // volume name → directory, once mounted
	process  *process.Process
	inits    []corev1.ContainerStatus
	mains    []corev1.ContainerStatus
	mounted  bool
	finished bool
	since    map[string]condition

	nodeName      string
	shutdownPhase corev1.PodPhase // set if the Pod ends because its node shuts down
}

func newRunner(n *Node, pod *corev1.Pod) *runner {
	ctx, stop := context.WithCancelCause(context.Background())
	r := &runner{
		Node:    n,
		pod:     pod,
		labels:  pod.Labels,
		ctx:     ctx,
		stop:    stop,
		exited:  make(chan struct{}),
		key:     types.NamespacedName{Namespace: pod.Namespace, Name: pod.Name},
		secrets: map[string]string{},
		since:   map[string]condition{},
	}

	first := "ContainerCreating"
	if len(pod.Spec.InitContainers) > 0 {
		first = "PodInitializing"
	}
	for _, c := range pod.Spec.InitContainers {
		r.inits = append(r.inits, waitingStatus(c, first))
	}
	for _, c := range pod.Spec.Containers {
		r.mains = append(r.mains, waitingStatus(c, first))
	}
	return r
}

func (r *runner) terminate() { r.stop(errTerminate) }
func (r *runner) abandon()   { r.stop(errAbandon) }

// shutDown stops the containers permanently, and leaves the Pod in that phase.
func (r *runner) shutDown(phase corev1.PodPhase) {
	r.change(func() { r.shutdownPhase = phase })
	r.stop(errShutdown)
}

func (r *runner) kill() bool {
	r.mu.Lock()
	p := r.process
	r.mu.Unlock()
	if p == nil {
		return false
	}
	p.Kill()
	return true
}

func (r *runner) run() {
	defer close(r.exited)
	r.runContainers()
	r.peers.leave(r.pod.UID)
	r.opts.Router.RemovePod(r.key.Namespace, r.key.Name)
	if cause := context.Cause(r.ctx); errors.Is(cause, errTerminate) || errors.Is(cause, errShutdown) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		r.endStates()
		_ = r.publish(ctx) // the object may be gone already
		if errors.Is(cause, errTerminate) {
			_ = r.deleteNow(ctx, r.pod.ObjectMeta)
		}
	}
	_ = os.RemoveAll(filepath.Join(r.podDir(), "volumes"))
}

// runContainers returns when the Pod has finished or is being stopped.
func (r *runner) runContainers() {
	if !r.retry(r.schedule) || !r.retry(r.publish) || !r.retry(r.mount) {
		return
	}
	r.change(func() { r.mounted = true })
	for i := range r.pod.Spec.InitContainers {
		if !r.keepRunning(r.pod.Spec.InitContainers[i], &r.inits[i], true) {
			return
		}
	}
	if len(r.pod.Spec.Containers) > 0 {
		r.keepRunning(r.pod.Spec.Containers[0], &r.mains[0], false)
	}
}

// retry calls f until it succeeds. It returns false if the Pod is being stopped.
func (r *runner) retry(f func(context.Context) error) bool {
	for r.ctx.Err() == nil {
		if f(r.ctx) == nil {
			return true
		}
		r.sleep(recheck)
	}
	return false
}

func (r *runner) sleep(d time.Duration) {
	select {
	case <-r.ctx.Done():
	case <-time.After(d):
	}
}

// keepRunning runs a container and restarts it according to the Pod's restart policy. It returns true when an init
// container has succeeded.
func (r *runner) keepRunning(c corev1.Container, status *corev1.ContainerStatus, init bool) bool {
	never := r.pod.Spec.RestartPolicy == corev1.RestartPolicyNever
	for crashes := 0; r.ctx.Err() == nil; crashes++ {
		if crashes > 0 {
			r.backOff(c, status, crashes)
		}
		started, code := r.attempt(c, status)
		if r.ctx.Err() != nil {
			return false
		}
		initSucceeded := init && code == 0
		r.ended(status, started, code, never && !initSucceeded)
		r.retry(r.publish)
		if initSucceeded || never {
			return code == 0
		}
	}
	return false
}

// backOff waits as a kubelet does: the first restart is immediate, and later ones back off exponentially.
func (r *runner) backOff(c corev1.Container, status *corev1.ContainerStatus, crashes int) {
	if crashes > 1 {
		wait := min(r.opts.Timing.CrashBackOff<<(crashes-2), r.opts.Timing.CrashBackOffTo)
		r.change(func() {
			status.LastTerminationState = status.State
			status.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{
				Reason:  "CrashLoopBackOff",
				Message: "back-off " + wait.String() + " restarting failed container=" + c.Name + " pod=" + r.key.Name,
			}}
		})
		r.retry(r.publish)
		r.sleep(wait)
	}
	r.change(func() { status.RestartCount++ })
}

func (r *runner) podDir() string { return filepath.Join(r.opts.Dir, "pods", string(r.pod.UID)) }

func (r *runner) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}
