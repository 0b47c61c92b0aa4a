// Package workerjobs runs workers as Kubernetes Jobs in the controller's namespace. It also has the program that runs
// in those Jobs.
//
//   - launcher.go creates and deletes the Jobs, and job.go builds them.
//   - process.go waits for the Pod of a Job, and connection.go has both ends of the connection to that Pod.
//   - causes.go explains why a worker did not start, or has ended.
//   - disk.go keeps a worker from filling the disk of its node.
//   - program.go is the program in the Job.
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
)

// policyName names the ValidatingAdmissionPolicy that confines the controller to creating worker Jobs. The permissions
// for Jobs and Events have no RBAC marker, because the chart grants them only together with that policy.
const policyName = "etcd-worker.cozy-etcd.io"

const (
	// callTimeout bounds a request to the API server, and a TLS handshake.
	callTimeout = 10 * time.Second
	// A failed deletion is repeated every deleteRetryInterval, until deleteRetryLimit has passed.
	deleteRetryInterval = 2 * time.Second
	deleteRetryLimit    = 10 * time.Minute
	// instanceIDLength is how many characters of the controller's public key identify its process.
	instanceIDLength = 16
)

// Options configure a Launcher.
type Options struct {
	Client    client.Client
	Reader    deps.Uncached
	Namespace string
	Template  corev1.PodTemplateSpec // from ParseTemplate
	// BackgroundPriorityClass replaces the template's PriorityClass for background tasks. Pods of this class never
	// preempt other Pods.
	BackgroundPriorityClass string
	// Owners has the controller's Pod, if the controller runs in a Pod. Uninstalling then deletes the Jobs too.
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

// New returns a Launcher with a new TLS key.
func New(o Options) (*Launcher, error) {
	identity, err := podtls.NewIdentity()
	return &Launcher{Options: o, identity: identity}, err
}

// instanceID returns the label value that distinguishes the Jobs of this process from those of previous leaders.
func (l *Launcher) instanceID() string { return l.identity.Public()[:instanceIDLength] }

// Start implements manager.Runnable. It deletes the Jobs of previous leaders, and retries until that succeeds. A new
// leader cannot use those Jobs, because each worker accepts only the key of the leader that started it.
func (l *Launcher) Start(ctx context.Context) error {
	const tryAtOnce = true
	_ = wait.PollUntilContextCancel(ctx, callTimeout, tryAtOnce, func(ctx context.Context) (bool, error) {
		err := l.deleteJobsOfPreviousLeaders(ctx)
		if err != nil && ctx.Err() == nil {
			log.FromContext(ctx).Error(err, "cannot delete the workers of previous leaders")
		}
		return err == nil, nil
	})
	return nil
}

func (l *Launcher) deleteJobsOfPreviousLeaders(ctx context.Context) error {
	jobs := &batchv1.JobList{}
	if err := l.Reader.List(ctx, jobs, client.InNamespace(l.Namespace), client.HasLabels{labelWorker}); err != nil {
		return err
	}
	for _, job := range jobs.Items {
		if job.Labels[labelWorker] == l.instanceID() {
			continue
		}
		if err := l.deleteJob(ctx, job.Name); err != nil {
			return err
		}
	}
	return nil
}

// Launch implements worker.Launcher. Only a running worker can tell how much disk space its node has. If that is too
// little, Launch deletes the worker and tries another node.
func (l *Launcher) Launch(ctx context.Context, needs worker.Needs) (worker.Process, error) {
	if err := l.Check(needs); err != nil {
		return nil, err
	}

	var fullNodes []string
	var fullNodeErr error
	for range maxFullNodes {
		p, err := l.startJob(ctx, needs, fullNodes)
		if err != nil {
			noOtherNode := fullNodeErr != nil && errors.As(err, new(*worker.CapacityError))
			if noOtherNode {
				// The full disk explains more than the scheduler's refusal does.
				return nil, fullNodeErr
			}
			return nil, err
		}
		if p.spareBytes >= needs.ScratchBytes {
			return p, nil
		}

		_ = p.Close()
		fullNodes = append(fullNodes, p.node)
		fullNodeErr = &worker.CapacityError{Err: p.unavailable(
			"needs %d MiB, and node %q has only %d MiB of disk space to spare. %s",
			roundUpToMiB(needs.ScratchBytes)>>20, p.node, p.spareBytes>>20, diskAdvice)}
	}
	return nil, fullNodeErr
}

// startJob creates a Job that avoids the given nodes, and connects to its worker.
func (l *Launcher) startJob(ctx context.Context, needs worker.Needs, fullNodes []string) (*process, error) {
	job := l.newJob(needs)
	for _, name := range fullNodes {
		excludeNode(&job.Spec.Template.Spec, name)
	}
	if err := l.checkPolicy(ctx, job); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}

	p := &process{
		launcher:  l,
		job:       job,
		needs:     needs,
		deleteJob: sync.OnceFunc(func() { l.deleteJobEventually(context.WithoutCancel(ctx), job.Name) }),
	}
	if err := l.Client.Create(ctx, job); err != nil {
		p.deleteJob() // a creation that returned an error may still have succeeded
		return nil, cmp.Or(ctx.Err(), unavailable("cannot create a worker Job: %v", err))
	}
	if err := p.connect(ctx); err != nil {
		p.deleteJob()
		return nil, cmp.Or(ctx.Err(), err)
	}

	log.FromContext(ctx).V(1).Info("started worker Job "+job.Name, "purpose", needs.Purpose)
	return p, nil
}

// checkPolicy checks that the admission policy is active.
func (l *Launcher) checkPolicy(ctx context.Context, job *batchv1.Job) error {
	err := cozystack.CheckPodPolicy(ctx, l.Client, policyName, job)
	if errors.Is(err, cozystack.ErrPolicyInactive) {
		return unavailable("the controller creates no worker Jobs while ValidatingAdmissionPolicy %s is not active: "+
			"upgrade its chart", policyName)
	}
	if err != nil {
		return unavailable("cannot create a worker Job: %v", err)
	}
	return nil
}

// deleteJobEventually deletes a Job. If the first attempt fails, it keeps trying in the background.
func (l *Launcher) deleteJobEventually(ctx context.Context, name string) {
	firstErr := l.deleteJob(ctx, name)
	if firstErr == nil {
		return
	}

	tryAgain := wait.ConditionWithContextFunc(func(ctx context.Context) (bool, error) {
		deleted := l.deleteJob(ctx, name) == nil
		return deleted, nil
	})
	go func() {
		const tryAtOnce = false
		err := wait.PollUntilContextTimeout(ctx, deleteRetryInterval, deleteRetryLimit, tryAtOnce, tryAgain)
		if err != nil {
			log.FromContext(ctx).Error(firstErr, "a worker Job remains until it has expired")
		}
	}()
}

func (l *Launcher) deleteJob(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	job := &batchv1.Job{Namespace: l.Namespace, Name: name}
	// By default, deleting a Job orphans its Pods.
	err := l.Client.Delete(ctx, job, client.PropagationPolicy(metav1.DeletePropagationBackground), actionlog.Quiet)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete Job %s: %w", name, err)
	}
	return nil
}
