package why

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// defaultMemberTimeout is the default of spec.timeout in the CRD of EtcdOpsRequests.
const defaultMemberTimeout = 10 * time.Minute

// describeRequest describes an EtcdOpsRequest, says how to continue from its phase, and adds the object that it depends
// on.
func (w *walker) describeRequest(ctx context.Context, f *Finding, request *opsv1alpha1.EtcdOpsRequest) {
	etcd := request.Spec.ClusterRef.Name
	state := w.describeOperation(ctx, f, operation{
		object:       request,
		etcd:         etcd,
		repeatArgs:   requestArgs(request),
		remedyTables: []remedies.Table{remedies.Request},
	})
	if state.Started && !state.Ended {
		w.disruptionExpected = true
	}

	waitingSince := request.Status.WaitingSince
	waitsTooLong := waitingSince != nil && w.ageOf(waitingSince.Time) > maxStepTime
	if waitsTooLong && !state.Ended {
		f.Problem = true
	}

	phase := request.Status.Phase
	endedWithProblem := f.Problem && state.Ended
	waitsForApproval := phase == opsv1alpha1.Proposed && request.AwaitsApproval()
	switch {
	case request.Queued():
		f.State = string(request.ShownPhase())
		f.Message = request.ShownProposal().Summary
	case waitsForApproval:
		w.describeProposal(f, request)
	case phase == opsv1alpha1.Skipped:
		f.Problem = false
		f.retry = nil
		f.addCauses(w.explainSupersedingRequest(ctx, request))
	case phase == opsv1alpha1.Failed && isCreatedForEdit(request):
		f.setRetry("Correct the values, or delete the request to retry them:",
			w.Hints.Kubectl("delete", kinds.RefOf(request).Arg()))
	case phase == opsv1alpha1.Denied && isCreatedForEdit(request):
		f.setRetry("The controller creates the request again, at the latest ten minutes after the denial.", "")
	case endedWithProblem && requestArgs(request) == nil:
		// The plugin has no command that creates this request.
		f.setRetry("A finished operation never runs again. Create another EtcdOpsRequest.", "")
	}

	if !state.Succeeded {
		f.addCauses(w.explainCauseOfRequest(ctx, request, state.Reason))
	}
	w.describeDowntime(ctx, f, request, etcd)
}

// explainCauseOfRequest explains the object that an unsuccessful request depends on, or returns nil.
func (w *walker) explainCauseOfRequest(
	ctx context.Context, request *opsv1alpha1.EtcdOpsRequest, reason string,
) *Finding {
	// A carrier is another request that applies this request's change together with its own.
	carrier := w.explainRef(ctx, kinds.Ref{Kind: kinds.Request, Name: request.Status.CarriedBy})
	switch {
	case carrier != nil && carrier.State != string(opsv1alpha1.Successful):
		return carrier
	case request.Status.RestoreJob != "":
		return w.explainRef(ctx, kinds.Ref{Kind: kinds.RestoreJob, Name: request.Status.RestoreJob})
	case slices.Contains(clusterReasons, reason):
		return w.explainClusterByName(ctx, request.Spec.ClusterRef.Name)
	default:
		return nil
	}
}

// explainSupersedingRequest explains the request that has replaced a skipped request, or returns nil.
func (w *walker) explainSupersedingRequest(ctx context.Context, skipped *opsv1alpha1.EtcdOpsRequest) *Finding {
	return w.explainFirstRequest(ctx, skipped.Spec.ClusterRef.Name, func(other *opsv1alpha1.EtcdOpsRequest) bool {
		if other.Spec.Type != skipped.Spec.Type || other.Status.Phase == opsv1alpha1.Skipped {
			return false
		}
		return !other.CreationTimestamp.Before(&skipped.CreationTimestamp)
	})
}

// describeProposal describes a request that waits for a user's approval.
func (w *walker) describeProposal(f *Finding, request *opsv1alpha1.EtcdOpsRequest) {
	f.Problem = true
	f.retry = nil
	f.Message = request.ShownProposal().Summary
	if kinds.Approvable(request) {
		f.advise("The request waits for approval:", w.Hints.Plugin("ops", "approve", request.Name))
	}
}

// requestArgs returns the plugin's arguments that create the same request, or nil if the plugin cannot create it.
func requestArgs(request *opsv1alpha1.EtcdOpsRequest) []string {
	if isCreatedForEdit(request) {
		return nil
	}

	spec := request.Spec
	var args []string
	switch spec.Type {
	case opsv1alpha1.Restart:
		args = []string{"ops", "restart"}
	case opsv1alpha1.Defragment:
		args = []string{"ops", "defrag"}
	case opsv1alpha1.Compact:
		args = []string{"ops", "compact"}
	case opsv1alpha1.ReplaceMember:
		args = []string{"ops", "replace-member", spec.Member}
	default:
		return nil
	}

	args = append(args, "--etcd="+spec.ClusterRef.Name)
	if spec.Revision != 0 {
		args = append(args, fmt.Sprint("--revision=", spec.Revision))
	}
	if spec.AllowDowntime {
		args = append(args, "--allow-downtime")
	}
	if spec.Timeout != nil && spec.Timeout.Duration != defaultMemberTimeout {
		args = append(args, "--member-timeout="+spec.Timeout.Duration.String())
	}
	if spec.Apply == opsv1alpha1.ApplyAlways {
		args = append(args, "--apply="+strings.ToLower(string(spec.Apply)))
	}
	return args
}

// explainFirstRequest finds an etcd's requests that match, and explains the one that a rollout would run first. It
// returns nil if no request matches.
func (w *walker) explainFirstRequest(
	ctx context.Context, etcd string, match func(*opsv1alpha1.EtcdOpsRequest) bool,
) *Finding {
	found, _ := listMatching(ctx, w, kinds.Request.NewList(), func(request *opsv1alpha1.EtcdOpsRequest) bool {
		return request.Spec.ClusterRef.Name == etcd && match(request)
	})
	if len(found) == 0 {
		return nil
	}
	return w.explain(ctx, slices.MinFunc(found, compareRolloutOrder))
}

func compareRolloutOrder(a, b *opsv1alpha1.EtcdOpsRequest) int {
	return cmp.Or(
		cmp.Compare(rolloutRank(a), rolloutRank(b)),
		a.CreationTimestamp.Compare(b.CreationTimestamp.Time),
	)
}

// rolloutRank returns the position of a request's type in a rollout. The types that roll out no edit come last.
func rolloutRank(request *opsv1alpha1.EtcdOpsRequest) int {
	// Rank is negative for the types that roll out no edit.
	rank := rolloutdiff.Rank(request.Spec.Type)
	if rank < 0 {
		return math.MaxInt
	}
	return rank
}

// isCreatedForEdit reports whether the controller has created a request, to roll out an edit of the cluster.
func isCreatedForEdit(request *opsv1alpha1.EtcdOpsRequest) bool {
	return request.Labels[opsv1alpha1.LabelEdited] != ""
}

// isUnfinishedRollout reports whether a request was created for an edit, and has not ended.
func isUnfinishedRollout(request *opsv1alpha1.EtcdOpsRequest) bool {
	return isCreatedForEdit(request) && !request.Status.Phase.Terminal()
}
