// Package workerjobs runs workers as Kubernetes Jobs in the controller's namespace. It also has the program in those Jobs.
package workerjobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
)

// The permissions for Jobs and Events have no RBAC marker: the chart grants them only together with the policy that confines them.
const policy = "etcd-worker.cozy-etcd.io"

const (
	// A starting worker is polled at fastPoll for fastPeriod, in which most start, and then at slowPoll.
	fastPoll   = 100 * time.Millisecond
	fastPeriod = 15 * time.Second
	slowPoll   = time.Second
	// callTimeout bounds a request to the API server, and a TLS handshake.
	callTimeout = 10 * time.Second
	// A failed deletion is repeated at deleteRetry, for deleteLimit.
	deleteRetry = 2 * time.Second
	deleteLimit = 10 * time.Minute
)

// Options configure a Launcher.
type Options struct {
	Client    client.Client
	Reader    client.Reader // uncached
	Namespace string
	Template  corev1.PodTemplateSpec // from ParseTemplate
	// Owners has the controller's Pod, if it runs in one. Uninstalling then deletes the Jobs too.
	Owners []metav1.OwnerReference
	// MaxMemory and MaxScratch limit one worker, in bytes. MaxMemory is at least BaseMemory.
	MaxMemory, MaxScratch int64
	Resolve               etcd.Resolver
	Now                   func() time.Time
}

// Launcher implements worker.Launcher.
type Launcher struct {
	Options
	identity podtls.Identity
}

// New returns a Launcher with a new key.
func New(o Options) (*Launcher, error) {
	i, err := podtls.NewIdentity()
	return &Launcher{Options: o, identity: i}, err
}

// instance tells this process's Jobs from those of its predecessors.
func (l *Launcher) instance() string { return l.identity.Public()[:16] }

// Start implements manager.Runnable. A new leader deletes the Jobs of its predecessors, whose workers accept no other key.
func (l *Launcher) Start(ctx context.Context) error {
	_ = wait.PollUntilContextCancel(ctx, callTimeout, true, func(ctx context.Context) (bool, error) {
		err := l.deleteOthers(ctx)
		if err != nil && ctx.Err() == nil {
			log.FromContext(ctx).Error(err, "cannot delete the workers of previous leaders")
		}
		return err == nil, nil
	})
	return nil
}

func (l *Launcher) deleteOthers(ctx context.Context) error {
	jobs := &batchv1.JobList{}
	if err := l.Reader.List(ctx, jobs, client.InNamespace(l.Namespace), client.HasLabels{labelWorker}); err != nil {
		return err
	}
	for _, job := range jobs.Items {
		if job.Labels[labelWorker] == l.instance() {
			continue
		}
		if err := l.delete(ctx, job.Name); err != nil {
			return err
		}
	}
	return nil
}

// Launch implements worker.Launcher. If the disk of a node turns out to be full, it tries the others.
func (l *Launcher) Launch(ctx context.Context, n worker.Needs) (worker.Process, error) {
	if err := l.Check(n); err != nil {
		return nil, err
	}
	var fullNodes []string
	var full error
	for range maxFullNodes {
		p, err := l.start(ctx, n, fullNodes)
		switch {
		case full != nil && errors.As(err, new(*worker.CapacityError)):
			return nil, full
		case err != nil:
			return nil, err
		case p.spare >= n.ScratchBytes:
			return p, nil
		}
		_ = p.Close()
		fullNodes = append(fullNodes, p.node)
		full = &worker.CapacityError{Err: p.unavailable("needs %d MiB, and node %q has only %d MiB of disk space to spare. %s",
			roundUp(n.ScratchBytes)>>20, p.node, p.spare>>20, diskAdvice)}
	}
	return nil, full
}

func (l *Launcher) start(ctx context.Context, n worker.Needs, fullNodes []string) (*process, error) {
	job := l.job(n)
	for _, name := range fullNodes {
		excludeNode(&job.Spec.Template.Spec, name)
	}
	if err := l.checkPolicy(ctx, job); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	p := &process{launcher: l, job: job, needs: n, remove: sync.OnceFunc(func() { l.remove(context.WithoutCancel(ctx), job.Name) })}
	err := l.Client.Create(ctx, job)
	if err != nil {
		err = unavailable("cannot create a worker Job: %v", err)
	} else {
		err = p.connect(ctx)
	}
	if err != nil {
		p.remove() // a creation that returned an error may have succeeded
		return nil, cmp.Or(ctx.Err(), err)
	}
	log.FromContext(ctx).V(1).Info("started worker Job "+job.Name, "purpose", n.Purpose)
	return p, nil
}

// checkPolicy succeeds if a dry run shows that the policy rejects another image.
func (l *Launcher) checkPolicy(ctx context.Context, job *batchv1.Job) error {
	probe := job.DeepCopy()
	probe.Spec.Template.Spec.Containers[0].Image = "policy-probe.invalid/none"
	switch err := l.Client.Create(ctx, probe, client.DryRunAll); {
	case err == nil:
		return unavailable("the controller creates no worker Jobs while ValidatingAdmissionPolicy %s is not active: upgrade its chart", policy)
	case !cozystack.DeniedByPolicy(err, policy):
		return unavailable("cannot create a worker Job: %v", err)
	}
	return nil
}

// remove deletes a Job. If that fails, it continues in the background.
func (l *Launcher) remove(ctx context.Context, name string) {
	err := l.delete(ctx, name)
	if err == nil {
		return
	}
	go func() {
		if wait.PollUntilContextTimeout(ctx, deleteRetry, deleteLimit, false, func(ctx context.Context) (bool, error) {
			return l.delete(ctx, name) == nil, nil
		}) != nil {
			log.FromContext(ctx).Error(err, "a worker Job remains until it has expired")
		}
	}()
}

func (l *Launcher) delete(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	job := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: name}}
	// By default, deleting a Job orphans its Pods.
	err := l.Client.Delete(ctx, job, client.PropagationPolicy(metav1.DeletePropagationBackground), actionlog.Quiet)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete Job %s: %w", name, err)
	}
	return nil
}

// process implements worker.Process.
type process struct {
	*connection
	launcher *Launcher
	job      *batchv1.Job
	needs    worker.Needs
	node     string
	hadPod   bool
	remove   func()
}

// Close implements worker.Process.
func (p *process) Close() error {
	_ = p.Conn.Close() // fails if the worker is gone
	p.remove()
	return nil
}

// connect waits until the Job's Pod accepts the connection, or will not start.
func (p *process) connect(ctx context.Context) error {
	l := p.launcher
	started := l.Now()
	for {
		pod, err := p.pod(ctx)
		waited := l.Now().Sub(started)
		if err == nil {
			if failure := p.startFailure(ctx, pod, waited); failure != nil {
				return failure
			}
			if p.connection, err = l.dial(ctx, pod); err == nil {
				p.node = pod.Spec.NodeName
				return nil
			}
		}
		if waited > startLimit {
			return p.unavailable("did not start within %s: %v", startLimit, err)
		}
		interval := fastPoll
		if waited > fastPeriod {
			interval = slowPoll
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(interval):
		}
	}
}

// pod returns the Job's Pod, or nil. The Job creates only one.
func (p *process) pod(ctx context.Context) (*corev1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	list, ofJob := &corev1.PodList{}, client.MatchingLabels{batchv1.ControllerUidLabel: string(p.job.UID)}
	if err := p.launcher.Reader.List(ctx, list, client.InNamespace(p.job.Namespace), ofJob); err != nil {
		return nil, fmt.Errorf("cannot read its Pod: %w", err)
	}
	for i := range list.Items {
		if metav1.IsControlledBy(&list.Items[i], p.job) {
			return &list.Items[i], nil
		}
	}
	return nil, nil
}
