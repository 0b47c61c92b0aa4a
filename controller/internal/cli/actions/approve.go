package actions

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// approval is one run of the approve command.
type approval struct {
	*session
	// yes skips the prompts.
	yes bool
	// member is the value of --member: the member that the user expects to survive a quorum recovery.
	member string
}

func approveCommand(env *command.Env) *cobra.Command {
	var (
		opts options
		a    approval
	)
	cmd := &cobra.Command{
		Use:   "approve REQUEST...",
		Short: "Approve proposed requests, and follow them",
		Long: `Print what a proposed request will do, approve it, and follow it. A request that changes after it was printed is not approved.
Changes of resources, options and the patch version that you approve together restart each member only once.

You must type the cluster's name for a request that recreates the cluster, and for an upgrade after which Backups cannot be restored.
A quorum recovery can lose writes, so you must type the name of the surviving member, or give both --yes and --member.`,
		Example: `  kubectl cozy-etcd ops approve etcd-updateversion-3fa1c07b -n tenant-a
  kubectl cozy-etcd ops approve etcd-verticalscaling-ffe9f1ff etcd-reconfigure-5d0c2a17 -n tenant-a
  kubectl cozy-etcd ops approve recover -n tenant-a --yes --member etcd-x7k2p`,
		ValidArgsFunction: env.Complete(approvableNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			refs, err := parseRequests(args)
			if err != nil {
				return err
			}
			a.session, err = connect(env, opts)
			if err != nil {
				return err
			}
			return a.run(cmd.Context(), refs)
		},
	}

	opts.addWaitFlags(cmd)
	cmd.Flags().BoolVar(&opts.wait, "wait", true, "Follow the request until it ends")
	cmd.Flags().BoolVarP(&a.yes, "yes", "y", false, "Do not ask for a confirmation")
	cmd.Flags().StringVar(&a.member, "member", "", "The `name` of the member whose data a quorum recovery must keep")
	return cmd
}

// parseRequests returns the requests that the arguments name, without duplicates.
func parseRequests(args []string) ([]kinds.Ref, error) {
	names := spelling.List(args...)
	if len(names) == 0 {
		return nil, command.Errorf(command.ExitUsage,
			"name the requests to approve. '%s ops list' lists the choices", command.Name)
	}

	var refs []kinds.Ref
	for _, name := range names {
		ref, err := kinds.Parse([]string{name}, kinds.Request)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(refs, ref) {
			refs = append(refs, ref)
		}
	}
	return refs, nil
}

// approvableNames returns the names of the requests that can be approved now.
func approvableNames(ctx context.Context, r client.Reader, namespace string) (names []string, err error) {
	err = command.Each(ctx, r, kinds.Request.NewList(), func(request *opsv1alpha1.EtcdOpsRequest) {
		if kinds.Approvable(request) {
			names = append(names, request.Name)
		}
	}, client.InNamespace(namespace))
	return names, err
}

// run approves nothing until the user has confirmed all requests. It then approves them at once, so that they can share
// a rolling restart.
func (a *approval) run(ctx context.Context, refs []kinds.Ref) error {
	requests := make([]*opsv1alpha1.EtcdOpsRequest, len(refs))
	for i, ref := range refs {
		request, err := a.review(ctx, ref)
		if err != nil {
			return err
		}
		requests[i] = request
	}

	for _, request := range requests {
		if !kinds.Approvable(request) {
			continue
		}
		if err := a.confirmRequest(ctx, request); err != nil {
			return err
		}
	}

	for i, request := range requests {
		if !kinds.Approvable(request) {
			continue
		}
		approved, err := a.approve(ctx, request)
		if err != nil {
			return err
		}
		requests[i] = approved
		a.say("Approved %s.\n", refs[i])
	}
	return a.awaitAll(ctx, requests)
}

// review reads a request and prints what it would do. It returns an error if the request needs approval but cannot run
// now, or if the user may not approve it.
func (a *approval) review(ctx context.Context, ref kinds.Ref) (*opsv1alpha1.EtcdOpsRequest, error) {
	request, err := a.readProposal(ctx, ref)
	if err != nil {
		return nil, err
	}
	if !request.AwaitsApproval() || request.Status.Phase.Terminal() {
		a.say("%s is not waiting for approval.\n", ref)
		return request, nil
	}
	if !kinds.Approvable(request) {
		a.printFailure(ctx, request)
		return nil, command.Errorf(command.ExitFailed, "%s cannot run now, and was not approved", ref)
	}

	if err := a.printProposal(request); err != nil {
		return nil, err
	}
	// RBAC and admission policies refuse a dry run as they would the approval, so the user does not confirm in vain.
	if err := a.client.Patch(ctx, withApproval(request), client.MergeFrom(request), client.DryRunAll); err != nil {
		return nil, fmt.Errorf("approve %s: %w", ref, err)
	}
	return request, nil
}

// awaitAll follows the requests one after another. It continues after a failed request, and returns the first failure.
// Any other error, such as a timeout, ends it at once.
func (a *approval) awaitAll(ctx context.Context, requests []*opsv1alpha1.EtcdOpsRequest) error {
	waitFlag := a.wait
	var firstFailure error
	for i, request := range requests {
		if i > 0 && a.output == command.YAML {
			a.Printf("---\n")
		}

		// The result of an ended request is printed even with --wait=false, so that a denial is reported.
		a.wait = waitFlag || request.Status.Phase.Terminal()
		err := a.await(ctx, request)
		if err != nil && command.ExitCode(err) != command.ExitFailed {
			return err
		}
		firstFailure = cmp.Or(firstFailure, err)
	}
	return firstFailure
}

// readProposal reads a request. If the request needs approval, it waits until the controller has said what the request
// would do. For a quorum recovery, it also waits until the controller has read the members' volumes.
func (a *approval) readProposal(ctx context.Context, ref kinds.Ref) (*opsv1alpha1.EtcdOpsRequest, error) {
	object, err := a.get(ctx, ref)
	if err != nil {
		return nil, err
	}
	request := object.(*opsv1alpha1.EtcdOpsRequest)

	if request.AwaitsApproval() {
		request, err = a.waitSilently(ctx, request, cmp.Or(a.timeout, callTimeout), hasPhase)
		if err != nil {
			return nil, fmt.Errorf("the controller has not said what %s would do, so it was not approved: %w", ref, err)
		}
	}

	if request.AwaitsApproval() && !volumesAreRead(kinds.StateOf(request)) {
		a.Notef("Waiting until the controller has read the members' volumes.\n")
		request, err = a.waitSilently(ctx, request, a.timeout, volumesAreRead)
		if err != nil {
			return nil, fmt.Errorf("the volumes have not been read, so %s was not approved: %w", ref, err)
		}
	}
	return request, nil
}

func hasPhase(state kinds.State) bool { return state.Phase != "" }

// volumesAreRead is false while a quorum recovery reads the members' volumes to find the most up-to-date member.
func volumesAreRead(state kinds.State) bool { return state.Reason != opsv1alpha1.ReasonReadingVolumes }

// waitSilently follows a request until its state satisfies done, and prints no phases. A zero timeout means no limit.
func (a *approval) waitSilently(
	ctx context.Context, request *opsv1alpha1.EtcdOpsRequest, timeout time.Duration, done func(kinds.State) bool,
) (*opsv1alpha1.EtcdOpsRequest, error) {
	follower := a.follower()
	follower.Timeout = timeout
	follower.Printf = func(string, ...any) {}
	last, err := follower.Until(ctx, request, done)
	if err != nil {
		return nil, err
	}
	return last.(*opsv1alpha1.EtcdOpsRequest), nil
}

// printProposal prints what a request would do. It writes to stderr, like the prompt that follows.
func (a *approval) printProposal(request *opsv1alpha1.EtcdOpsRequest) error {
	spec := request.Spec
	a.Notef("%s: %s of %s\n  %s\n",
		kinds.RefOf(request), terminal.Bold(string(spec.Type)), clusterOf(request), request.ShownProposal().Summary)

	var change any
	switch {
	case spec.StorageMigration != nil:
		change = spec.StorageMigration
	case spec.ReconfigureTLS != nil:
		change = spec.ReconfigureTLS
	case spec.HorizontalScaling != nil:
		change = spec.HorizontalScaling
	default:
		return nil
	}
	values, err := json.Marshal(change)
	a.Notef("  new values: %s\n", string(values))
	return err
}

// clusterOf returns the request's EtcdCluster as NAMESPACE/NAME.
func clusterOf(r *opsv1alpha1.EtcdOpsRequest) string {
	return r.Namespace + "/" + r.Spec.ClusterRef.Name
}

func recreatesCluster(r *opsv1alpha1.EtcdOpsRequest) bool {
	return r.Spec.Type == opsv1alpha1.StorageMigration || r.Spec.Type == opsv1alpha1.ReconfigureTLS
}

// confirmRequest gets the user's confirmation for a request that cannot be undone. Other requests need none.
func (a *approval) confirmRequest(ctx context.Context, request *opsv1alpha1.EtcdOpsRequest) error {
	if request.Spec.Type == opsv1alpha1.RecoverFromQuorumLoss {
		// The proposal in the request's status names the most up-to-date member.
		return a.confirmSurvivor(ctx, request.ShownProposal().Member)
	}
	if a.member != "" {
		return command.Errorf(command.ExitUsage,
			"--member applies only to a quorum recovery, and this is a %s", request.Spec.Type)
	}
	if a.yes {
		return nil
	}

	makesBackupsUnrestorable := kinds.StateOf(request).Reason == opsv1alpha1.ReasonVersionNotRestorable
	if recreatesCluster(request) || makesBackupsUnrestorable {
		return a.confirm(ctx, "the cluster's name", clusterOf(request))
	}
	return nil
}

// confirmSurvivor makes the user name the member whose data a quorum recovery keeps, at the prompt or with --member.
func (a *approval) confirmSurvivor(ctx context.Context, survivor string) error {
	switch {
	case survivor == "":
		return command.Errorf(command.ExitFailed,
			"the request proposes no member to recover from, and was not approved")
	case a.member != "" && a.member != survivor:
		return command.Errorf(command.ExitFailed,
			"--member is %q, but the most up-to-date member is %s. Nothing was changed", a.member, survivor)
	case a.yes && a.member == "":
		return command.Errorf(command.ExitUsage,
			"--yes alone does not confirm a loss of data: add --member %s", survivor)
	}

	a.Notef("%s\n", terminal.Yellow("The other members are deleted. Writes that only they have are lost."))
	if a.yes {
		return nil
	}
	return a.confirm(ctx, "the surviving member's name", survivor)
}

// effectOf returns the part of a proposal that the user agrees to. Two kinds of summary are left out, because their
// text can change while the effect stays the same. The summary of a quorum recovery quotes the errors of the lost
// members. The summary of a request that recreates the cluster gives an estimate.
func effectOf(request *opsv1alpha1.EtcdOpsRequest) opsv1alpha1.Proposal {
	proposal := request.ShownProposal()
	if request.Spec.Type == opsv1alpha1.RecoverFromQuorumLoss || recreatesCluster(request) {
		proposal.Summary = ""
	}
	return proposal
}

// stillAsShown reports whether a later version of a request would do what the user was shown, and can be approved.
func stillAsShown(current, shown *opsv1alpha1.EtcdOpsRequest) bool {
	sameRequest := current.UID == shown.UID && equality.Semantic.DeepEqual(current.Spec, shown.Spec)
	if !sameRequest {
		return false
	}
	return kinds.Approvable(current) && effectOf(current) == effectOf(shown)
}

var errChanged = errors.New("it has changed since it was shown. Run the command again to review it")

// approve writes the approval. If the request has changed since it was shown, approve does so only if the effect is
// still the same. Ctrl-C does not interrupt the write, so that the user learns whether the request is approved.
func (a *approval) approve(
	ctx context.Context, shown *opsv1alpha1.EtcdOpsRequest,
) (*opsv1alpha1.EtcdOpsRequest, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()

	current := shown
	var approved *opsv1alpha1.EtcdOpsRequest
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		approved = withApproval(current)
		patch := client.MergeFromWithOptions(current, client.MergeFromWithOptimisticLock{})
		patchErr := a.client.Patch(ctx, approved, patch)
		if !apierrors.IsConflict(patchErr) {
			return patchErr
		}

		current = &opsv1alpha1.EtcdOpsRequest{}
		if err := a.client.Get(ctx, client.ObjectKeyFromObject(shown), current); err != nil {
			return err
		}
		if !stillAsShown(current, shown) {
			return errChanged
		}
		// The conflict causes another attempt, now with the current version.
		return patchErr
	})
	if err != nil {
		return nil, fmt.Errorf("approve %s: %w", kinds.RefOf(shown), err)
	}
	return approved, nil
}

// withApproval returns an approved copy of a request. The form of an approval depends on the request's type.
func withApproval(r *opsv1alpha1.EtcdOpsRequest) *opsv1alpha1.EtcdOpsRequest {
	approved := r.DeepCopy()
	switch {
	case r.Spec.Type == opsv1alpha1.RecoverFromQuorumLoss:
		approved.Spec.Member = r.ShownProposal().Member
	case recreatesCluster(r):
		approved.Spec.Confirm = clusterOf(r)
	default:
		metav1.SetMetaDataAnnotation(&approved.ObjectMeta, opsv1alpha1.AnnotationApproved, "true")
	}
	return approved
}
