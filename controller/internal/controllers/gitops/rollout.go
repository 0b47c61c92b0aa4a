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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// writePart writes the next part, a group of spec fields, to the EtcdCluster. The same patch writes the later parts
// that share the rolling restart, so that the requests for all these parts are approved together.
func writePart(s Observed) Decision {
	action := func(rc *reconcileContext, ctx context.Context) error {
		changed := rc.live.DeepCopy()
		for _, p := range append(rc.laterParts, *rc.nextPart) {
			if err := p.copyFields(rc.desired, changed); err != nil {
				return err
			}
		}
		return rc.patchCluster(ctx, changed)
	}
	return do("WritePart", action, gitopsv1alpha1.ReasonChanging, "writing %s to the EtcdCluster", s.nextStep().Part)
}

// createRequest creates the request for the next step. The request may already exist without having reached the cache.
func createRequest(s Observed) Decision {
	action := func(rc *reconcileContext, ctx context.Context) error {
		return client.IgnoreAlreadyExists(rc.Client.Create(ctx, rc.nextRequest, fieldOwner))
	}
	return do("CreateRequest", action, gitopsv1alpha1.ReasonChanging,
		"creating an EtcdOpsRequest for %s", s.nextStep().Part)
}

// deleteObsoleteRequest deletes only the version that was observed, because the request may have started since.
func deleteObsoleteRequest(s Observed) Decision {
	action := func(rc *reconcileContext, ctx context.Context) error {
		request := rc.obsoleteRequest
		unchanged := client.Preconditions{UID: &request.UID, ResourceVersion: &request.ResourceVersion}
		return client.IgnoreNotFound(rc.Client.Delete(ctx, request, unchanged, actionlog.Quiet))
	}
	return do("DeleteObsoleteRequest", action, gitopsv1alpha1.ReasonChanging,
		"deleting EtcdOpsRequest %q, which is obsolete", s.Cluster.Obsolete).WithoutStatus()
}

// recordFailure saves the failure in the status history before the rollback. After the rollback, the rollout controller
// deletes a denied request. Without the entry in the history, this controller would then write and request the same
// value again.
func recordFailure(s Observed) Decision {
	step := s.nextStep()
	d := decide.Wait(statemachine.Immediately, gitopsv1alpha1.ReasonRequestFailed,
		"EtcdOpsRequest %q did not roll out %s", step.Request.Name, step.Part)
	return d.With(effects{summary: gitopsv1alpha1.InProgress, failedRequest: step.Request.Name})
}

// rollBack resets the next part of the EtcdCluster to the value that the members run with. It also resets the parts
// that were written together with that part.
func rollBack(s Observed) Decision {
	step := s.nextStep()
	d := do("RollBack", (*reconcileContext).resetFailedParts, gitopsv1alpha1.ReasonRequestFailed,
		"EtcdOpsRequest %q did not roll out %s. "+
			"Resetting the EtcdCluster to the previous value, so that no new member is created with the new one",
		step.Request.Name, step.Part)
	d.Detail.warning = true
	return d
}

// resetFailedParts resets the next part. If that part needs a restart, it also resets each later part that needs one,
// because they may have been written together.
func (rc *reconcileContext) resetFailedParts(ctx context.Context) error {
	failedPart := *rc.nextPart
	changed := rc.live.DeepCopy()

	err := rc.resetPart(failedPart, changed)
	for _, later := range partsAfter(failedPart) {
		sharesRestart := rolloutdiff.Restarts(failedPart.requestType) && rolloutdiff.Restarts(later.requestType)
		if sharesRestart {
			err = errors.Join(err, rc.resetPart(later, changed))
		}
	}
	if err != nil {
		return err
	}
	return rc.patchCluster(ctx, changed)
}

// resetPart sets a part of a cluster to the value that all members run with. It changes nothing if the members differ
// from each other.
func (rc *reconcileContext) resetPart(p part, cluster *unstructured.Unstructured) error {
	spec, uniform := rc.runningSpec(p.requestType)
	if !uniform || p.sameIn(spec, rc.cluster.Spec) {
		return nil
	}
	rawSpec, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&spec)
	if err != nil {
		return err
	}
	previous := &unstructured.Unstructured{Object: map[string]any{"spec": rawSpec}}
	return p.copyFields(previous, cluster)
}

func failRollout(s Observed) Decision {
	step := s.nextStep()
	alternative := "Or commit another value"
	if step.Request.Expands {
		alternative = remedies.LowerSize
	}
	return fail(gitopsv1alpha1.ReasonRequestFailed,
		"%s was not rolled out: %s. To retry, fix the cause and delete EtcdOpsRequest %q if it still exists. %s",
		step.Part, step.Request.Message, step.Request.Name, alternative)
}

func failNoBackupClass(s Observed) Decision {
	step := s.nextStep()
	return fail(gitopsv1alpha1.ReasonSpecRefused,
		"changing %s recreates the cluster from a Backup, but %s", step.Part, step.NoBackupClass)
}

func awaitMembers(s Observed) Decision {
	cluster := s.Cluster
	d := wait(gitopsv1alpha1.InProgress, gitopsv1alpha1.ReasonWaitingForMembers,
		"Members: %d ready, %d present, %d desired", cluster.Ready, cluster.Present, cluster.Desired)
	if cluster.StaleTarget != "" {
		d.Message += ". " + cluster.StaleTarget
	}
	return d
}

// reportAsStalled makes a wait appear as Stalled although nothing has failed, so that a Flux upgrade stops waiting for
// the Etcd. Otherwise there would be a deadlock: the Etcd waits for a restore, the restore waits for the upgrade, and
// the upgrade waits for the Etcd. The control planes would stay scaled to zero until the upgrade timed out.
func reportAsStalled(d Decision) Decision {
	d.Verb = statemachine.Fail
	return d
}

func awaitConfirmation(s Observed) Decision {
	step := s.nextStep()
	estimate := cmp.Or(step.Request.Message, "the estimate is not available yet")
	d := wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForConfirmation,
		"changing %s needs downtime. EtcdOpsRequest %q: %s", step.Part, step.Request.Name, estimate)
	return reportAsStalled(d)
}

// awaitRecreation waits for the request that recreates the cluster. The wait appears as Stalled until the old cluster
// is gone (s.Replaced).
func awaitRecreation(s Observed) Decision {
	d := wait(gitopsv1alpha1.InProgress, gitopsv1alpha1.ReasonRecreating,
		"EtcdOpsRequest %q is recreating the cluster", s.Recreating)
	if s.Replaced {
		// The Flux upgrade that follows the restore should wait for the Etcd, and then succeed.
		return d
	}
	return reportAsStalled(d)
}

// awaitRequest explains what the request for the next step waits for, or that it is in progress.
func awaitRequest(s Observed) Decision {
	const reason = gitopsv1alpha1.ReasonWaitingForRequest
	step := s.nextStep()
	request := step.Request

	changesAreAutomatic := step.Policy == ""
	exists := request != nil
	unapproved := !exists || request.AwaitsApproval
	needsUserApproval := exists && request.AwaitsApproval && !request.Automatic

	switch {
	case exists && request.Withheld != "":
		return wait(gitopsv1alpha1.Pending, reason,
			"EtcdOpsRequest %q for %s is not approved yet. %s", request.Name, step.Part, request.Withheld)

	case !changesAreAutomatic && unapproved:
		return wait(gitopsv1alpha1.Pending, reason,
			"the running members keep their previous %s until a user approves the change, because annotation %s is %s",
			step.Part, opsv1alpha1.AnnotationChanges, step.Policy)

	case step.NeedsRequest && needsUserApproval:
		// Changes are automatic here, so this is a repeated change of root's password. See rotateAuthRequest.
		return wait(gitopsv1alpha1.Pending, reason,
			"a client wrote another password to Secret %q, which the operator reads. Stop that client. "+
				"EtcdOpsRequest %q: %s",
			s.Cluster.RootSecret, request.Name, request.Message)

	case exists:
		return wait(gitopsv1alpha1.InProgress, reason, "EtcdOpsRequest %q is rolling out %s", request.Name, step.Part)

	default:
		return wait(gitopsv1alpha1.Pending, reason,
			"the running members have a different %s: waiting for its EtcdOpsRequest", step.Part)
	}
}

// reportCurrent reports that all members match the spec.
func reportCurrent(s Observed) Decision {
	members := s.Cluster.Desired
	d := decide.Succeed(gitopsv1alpha1.ReasonCurrent,
		"%s %s the spec", text.Count(members, "member"), text.Form(members, "matches", "match"))
	if secret := s.Cluster.RootSecret; secret != "" {
		// Secrets are not watched, so only polling notices a new password.
		d.RequeueAfter = slowPollInterval
		d.Message += fmt.Sprintf(". Keep Secret %q: the operator reads the password there", secret)
	}
	d.Message = strings.Join(append([]string{d.Message}, s.Overrides...), ". ")
	return d.With(effects{summary: gitopsv1alpha1.Current})
}
