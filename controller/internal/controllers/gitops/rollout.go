package gitops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// writePart writes the next part and those that share its rolling restart at once, so that their requests are approved together.
func writePart(s Observed) Decision {
	return do("WritePart", func(p *reconcileContext, ctx context.Context) error {
		return p.patchCluster(ctx, func(u *unstructured.Unstructured) error {
			for _, pt := range append(p.later, *p.next) {
				if err := pt.copy(p.desired, u); err != nil {
					return err
				}
			}
			return nil
		})
	}, gitopsv1alpha1.ReasonChanging, "writing %s to the EtcdCluster", s.next().Part)
}

// createRequest tolerates an existing request, which has not reached the cache yet.
func createRequest(s Observed) Decision {
	return do("CreateRequest", func(p *reconcileContext, ctx context.Context) error {
		return client.IgnoreAlreadyExists(p.Client.Create(ctx, p.request, fieldOwner))
	}, gitopsv1alpha1.ReasonChanging, "creating an EtcdOpsRequest for %s", s.next().Part)
}

// deleteObsoleteRequest deletes only the version that was observed, because the request may have started since.
func deleteObsoleteRequest(s Observed) Decision {
	return do("DeleteObsoleteRequest", func(p *reconcileContext, ctx context.Context) error {
		unchanged := client.Preconditions{UID: &p.obsolete.UID, ResourceVersion: &p.obsolete.ResourceVersion}
		return client.IgnoreNotFound(p.Client.Delete(ctx, p.obsolete, unchanged, actionlog.Quiet))
	}, gitopsv1alpha1.ReasonChanging, "deleting EtcdOpsRequest %q, which has changed nothing", s.Cluster.Obsolete).WithoutStatus()
}

// recordFailure saves the failure before the rollback. The rollback causes a denied request to be deleted, and without this entry the
// value would be written and requested again.
func recordFailure(s Observed) Decision {
	name := s.next().Request.Name
	return decide.Wait(statemachine.Immediately, gitopsv1alpha1.ReasonRequestFailed, "EtcdOpsRequest %q did not roll out %s",
		name, s.next().Part).With(effects{summary: gitopsv1alpha1.InProgress, failedRequest: name})
}

// rollBack resets the next part of the EtcdCluster to the value that the members run with, and so the parts that were written with it.
func rollBack(s Observed) Decision {
	d := do("RollBack", func(p *reconcileContext, ctx context.Context) error {
		return p.patchCluster(ctx, func(u *unstructured.Unstructured) error {
			err := p.reset(*p.next, u)
			for _, pt := range p.partsAfterNext() {
				if specdiff.Restarts(p.next.requestType) && specdiff.Restarts(pt.requestType) {
					err = errors.Join(err, p.reset(pt, u))
				}
			}
			return err
		})
	}, gitopsv1alpha1.ReasonRequestFailed, "EtcdOpsRequest %q did not roll out %s. "+
		"Resetting the EtcdCluster to the previous value, so that no new member is created with the new one",
		s.next().Request.Name, s.next().Part)
	d.Detail.warning = true
	return d
}

// reset sets a part of a cluster to the value that all members run with. It changes nothing if they differ.
func (p *reconcileContext) reset(pt part, cluster *unstructured.Unstructured) error {
	spec, uniform := p.runningSpec(pt.requestType)
	if !uniform || pt.same(spec, p.cluster.Spec) {
		return nil
	}
	raw, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&spec)
	if err != nil {
		return err
	}
	return pt.copy(&unstructured.Unstructured{Object: map[string]any{"spec": raw}}, cluster)
}

func requestFailed(s Observed) Decision {
	r := s.next().Request
	return fail(gitopsv1alpha1.ReasonRequestFailed, "%s was not rolled out: %s. "+
		"Commit another value, or fix the cause and delete EtcdOpsRequest %q if it still exists", s.next().Part, r.Message, r.Name)
}

func noBackupClass(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonSpecRefused, "changing %s recreates the cluster from a Backup, but %s",
		s.next().Part, s.next().NoBackupClass)
}

func awaitMembers(s Observed) Decision {
	c := s.Cluster
	d := wait(gitopsv1alpha1.InProgress, gitopsv1alpha1.ReasonWaitingForMembers,
		"Members: %d ready, %d present, %d desired", c.Ready, c.Present, c.Desired)
	if c.StaleTarget != "" {
		d.Message += ". " + c.StaleTarget
	}
	return d
}

// stall reports a wait as Stalled although nothing has failed, so that a Flux upgrade stops waiting for the Etcd. The restore waits for
// that upgrade, and the control planes would stay scaled to zero until it timed out.
func stall(d Decision) Decision {
	d.Verb = statemachine.Fail
	return d
}

func awaitConfirmation(s Observed) Decision {
	r := s.next().Request
	return stall(wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForConfirmation, "changing %s needs downtime. EtcdOpsRequest %q: %s",
		s.next().Part, r.Name, cmp.Or(r.Message, "the estimate is not available yet")))
}

func awaitRecreation(s Observed) Decision {
	d := wait(gitopsv1alpha1.InProgress, gitopsv1alpha1.ReasonRecreating, "EtcdOpsRequest %q is recreating the cluster", s.Recreating)
	if s.Replaced { // the Flux upgrade that follows the restore should wait, and then succeed
		return d
	}
	return stall(d)
}

func awaitRequest(s Observed) Decision {
	const pending, reason = gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForRequest
	step, r := s.next(), s.next().Request
	switch {
	case r != nil && r.Withheld != "":
		return wait(pending, reason, "EtcdOpsRequest %q for %s is not approved yet. %s", r.Name, step.Part, r.Withheld)
	case step.Policy != "" && (r == nil || r.AwaitsApproval):
		return wait(pending, reason, "the running members keep their previous %s until a user approves the change, because annotation %s is %s",
			step.Part, opsv1alpha1.AnnotationChanges, step.Policy)
	case step.NeedsRequest && r != nil && r.AwaitsApproval && !r.Automatic:
		return wait(pending, reason, "a client wrote another password to Secret %q, which the operator reads. Stop that client. "+
			"EtcdOpsRequest %q: %s", s.Cluster.RootSecret, r.Name, r.Message)
	case r != nil:
		return wait(gitopsv1alpha1.InProgress, reason, "EtcdOpsRequest %q is rolling out %s", r.Name, step.Part)
	}
	return wait(pending, reason, "the running members have a different %s: waiting for its EtcdOpsRequest", step.Part)
}

func current(s Observed) Decision {
	n := s.Cluster.Desired
	d := decide.Succeed(gitopsv1alpha1.ReasonCurrent, "%s %s the spec", text.Count(n, "member"), text.Form(n, "matches", "match"))
	if name := s.Cluster.RootSecret; name != "" {
		d.RequeueAfter = slowPollInterval // Secrets are not watched
		d.Message += fmt.Sprintf(". Keep Secret %q: the operator reads the password there", name)
	}
	d.Message = strings.Join(append([]string{d.Message}, s.Overrides...), ". ")
	return d.With(effects{summary: gitopsv1alpha1.Current})
}
