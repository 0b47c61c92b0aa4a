package actions

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/legacy"
)

// approval is one run of the approve command.
type approval struct {
	*session
	yes    bool
	member string
}

func approveCommand(env *command.Env) *cobra.Command {
	var (
		o options
		a approval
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
		ValidArgsFunction: env.Complete(approvable),
		RunE: func(cmd *cobra.Command, args []string) error {
			refs, err := parseRequests(args)
			if err != nil {
				return err
			}
			if a.session, err = connect(env, o); err != nil {
				return err
			}
			return a.run(cmd.Context(), refs)
		},
	}
	o.addWaitFlags(cmd)
	cmd.Flags().BoolVar(&o.wait, "wait", true, "Follow the request until it ends")
	cmd.Flags().BoolVarP(&a.yes, "yes", "y", false, "Do not ask for a confirmation")
	cmd.Flags().StringVar(&a.member, "member", "", "The `name` of the member whose data a quorum recovery must keep")
	return cmd
}

func parseRequests(args []string) (refs []kinds.Ref, err error) {
	if args = spelling.List(args...); len(args) == 0 {
		return nil, command.Errorf(command.ExitUsage, "name the requests to approve. '%s ops list' lists the choices", command.Name)
	}
	for _, arg := range args {
		ref, err := kinds.Parse([]string{arg}, kinds.Request)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(refs, ref) {
			refs = append(refs, ref)
		}
	}
	return refs, nil
}

func approvable(ctx context.Context, r client.Reader, namespace string) (names []string, err error) {
	err = command.Each(ctx, r, kinds.Request.NewList(), func(request *opsv1alpha1.EtcdOpsRequest) {
		if kinds.Approvable(request) {
			names = append(names, request.Name)
		}
	}, client.InNamespace(namespace))
	return names, err
}

// run approves nothing until all requests are confirmed, and then all at once, so that they can share a rolling restart.
func (a *approval) run(ctx context.Context, refs []kinds.Ref) (err error) {
	requests := make([]*opsv1alpha1.EtcdOpsRequest, len(refs))
	for i, ref := range refs {
		if requests[i], err = a.review(ctx, ref); err != nil {
			return err
		}
	}
	for _, r := range requests {
		if !kinds.Approvable(r) {
			continue
		}
		if err := a.ask(ctx, r); err != nil {
			return err
		}
	}
	for i, r := range requests {
		if !kinds.Approvable(r) {
			continue
		}
		if requests[i], err = a.approve(ctx, r); err != nil {
			return err
		}
		a.say("Approved %s.\n", refs[i])
	}
	return a.awaitAll(ctx, requests)
}

// review prints what a request would do, and returns an error if it waits for an approval that cannot be given.
func (a *approval) review(ctx context.Context, ref kinds.Ref) (*opsv1alpha1.EtcdOpsRequest, error) {
	r, err := a.readProposal(ctx, ref)
	switch {
	case err != nil:
		return nil, err
	case !r.AwaitsWord() || r.Status.Phase.Terminal():
		a.say("%s is not waiting for approval.\n", ref)
		return r, nil
	case !kinds.Approvable(r):
		a.printFailure(ctx, r)
		return nil, command.Errorf(command.ExitFailed, "%s cannot run now, and was not approved", ref)
	}
	if err := a.show(r); err != nil {
		return nil, err
	}
	// RBAC and admission policies refuse a dry run as they would the approval, so the user does not confirm in vain.
	if err := a.client.Patch(ctx, withApproval(r), client.MergeFrom(r), client.DryRunAll); err != nil {
		return nil, fmt.Errorf("approve %s: %w", ref, err)
	}
	return r, nil
}

// awaitAll follows the requests one after another. One that fails does not stop the others.
func (a *approval) awaitAll(ctx context.Context, requests []*opsv1alpha1.EtcdOpsRequest) (failure error) {
	wait := a.wait
	for i, r := range requests {
		if i > 0 && a.output == command.YAML {
			a.Printf("---\n")
		}
		a.wait = wait || r.Status.Phase.Terminal() // so that a denial is reported
		err := a.await(ctx, r)
		if err != nil && command.ExitCode(err) != command.ExitFailed {
			return err
		}
		failure = cmp.Or(failure, err)
	}
	return failure
}

// readProposal reads a request. If that is new, it waits until the controller has said what it would do.
func (a *approval) readProposal(ctx context.Context, ref kinds.Ref) (*opsv1alpha1.EtcdOpsRequest, error) {
	o, err := a.get(ctx, ref)
	if err != nil {
		return nil, err
	}
	if o.(*opsv1alpha1.EtcdOpsRequest).AwaitsWord() {
		f := a.follower()
		f.Timeout, f.Printf = cmp.Or(f.Timeout, callTimeout), func(string, ...any) {}
		if o, err = f.Until(ctx, o, func(s kinds.State) bool { return s.Phase != "" }); err != nil {
			return nil, fmt.Errorf("the controller has not said what %s would do, so it was not approved: %w", ref, err)
		}
	}
	read := func(s kinds.State) bool { return s.Reason != opsv1alpha1.ReasonReadingVolumes }
	if o.(*opsv1alpha1.EtcdOpsRequest).AwaitsWord() && !read(kinds.StateOf(o)) {
		a.Notef("Waiting until the controller has read the members' volumes.\n")
		f := a.follower()
		f.Printf = func(string, ...any) {}
		if o, err = f.Until(ctx, o, read); err != nil {
			return nil, fmt.Errorf("the volumes have not been read, so %s was not approved: %w", ref, err)
		}
	}
	return o.(*opsv1alpha1.EtcdOpsRequest), nil
}

// show prints to stderr, like the prompt.
func (a *approval) show(r *opsv1alpha1.EtcdOpsRequest) error {
	a.Notef("%s: %s of %s\n  %s\n", kinds.RefOf(r), terminal.Bold(string(r.Spec.Type)), clusterOf(r), kinds.Proposal(r))
	var change any
	switch spec := r.Spec; {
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

func clusterOf(r *opsv1alpha1.EtcdOpsRequest) string {
	return r.Namespace + "/" + r.Spec.ClusterRef.Name
}

func recreates(r *opsv1alpha1.EtcdOpsRequest) bool {
	return r.Spec.Type == opsv1alpha1.StorageMigration || r.Spec.Type == opsv1alpha1.ReconfigureTLS
}

// ask gets the confirmation that a request needs, if any.
func (a *approval) ask(ctx context.Context, r *opsv1alpha1.EtcdOpsRequest) error {
	switch {
	case r.Spec.Type == opsv1alpha1.RecoverFromQuorumLoss:
		return a.askForSurvivor(ctx, legacy.Proposal(r.Status).Member)
	case a.member != "":
		return command.Errorf(command.ExitUsage, "--member applies only to a quorum recovery, and this is a %s", r.Spec.Type)
	case !a.yes && (recreates(r) || kinds.StateOf(r).Reason == opsv1alpha1.ReasonVersionNotRestorable):
		return a.confirm(ctx, "the cluster's name", clusterOf(r))
	}
	return nil
}

func (a *approval) askForSurvivor(ctx context.Context, survivor string) error {
	switch {
	case survivor == "":
		return command.Errorf(command.ExitFailed, "the request proposes no member to recover from, and was not approved")
	case a.member != "" && a.member != survivor:
		return command.Errorf(command.ExitFailed, "--member is %q, but the most up-to-date member is %s. Nothing was changed", a.member, survivor)
	case a.yes && a.member == "":
		return command.Errorf(command.ExitUsage, "--yes alone does not confirm a loss of data: add --member %s", survivor)
	}
	a.Notef("%s\n", terminal.Yellow("The other members are deleted. Writes that only they have are lost."))
	if a.yes {
		return nil
	}
	return a.confirm(ctx, "the surviving member's name", survivor)
}

// effectOf returns the part of a proposal that the user agrees to. The rest may change meanwhile: the errors of lost members, or an
// estimate for a change that the spec defines.
func effectOf(r *opsv1alpha1.EtcdOpsRequest) opsv1alpha1.Proposal {
	p := legacy.Proposal(r.Status)
	if r.Spec.Type == opsv1alpha1.RecoverFromQuorumLoss || recreates(r) {
		p.Summary = ""
	}
	return p
}

var errChanged = errors.New("it has changed since it was shown. Run the command again to review it")

// approve writes the approval to the version that was shown, or to a later one with the same effect.
func (a *approval) approve(ctx context.Context, shown *opsv1alpha1.EtcdOpsRequest) (*opsv1alpha1.EtcdOpsRequest, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	current, approved := shown, shown
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		approved = withApproval(current)
		conflict := a.client.Patch(ctx, approved, client.MergeFromWithOptions(current, client.MergeFromWithOptimisticLock{}))
		if !apierrors.IsConflict(conflict) {
			return conflict
		}
		current = &opsv1alpha1.EtcdOpsRequest{}
		if err := a.client.Get(ctx, client.ObjectKeyFromObject(shown), current); err != nil {
			return err
		}
		if current.UID != shown.UID || !equality.Semantic.DeepEqual(current.Spec, shown.Spec) || !kinds.Approvable(current) ||
			effectOf(current) != effectOf(shown) {
			return errChanged
		}
		return conflict
	})
	if err != nil {
		return nil, fmt.Errorf("approve %s: %w", kinds.RefOf(shown), err)
	}
	return approved, nil
}

func withApproval(r *opsv1alpha1.EtcdOpsRequest) *opsv1alpha1.EtcdOpsRequest {
	approved := r.DeepCopy()
	switch {
	case r.Spec.Type == opsv1alpha1.RecoverFromQuorumLoss:
		approved.Spec.Member = legacy.Proposal(r.Status).Member
	case recreates(r):
		approved.Spec.Confirm = clusterOf(r)
	default:
		metav1.SetMetaDataAnnotation(&approved.ObjectMeta, opsv1alpha1.AnnotationApproved, "true")
	}
	return approved
}
