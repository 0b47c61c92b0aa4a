package actions

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// messageWidth bounds the table's last column. The command "why" and the flag -o print the whole message.
const messageWidth = 80

func listCommand(env *command.Env) *cobra.Command {
	var (
		opts          options
		allNamespaces bool
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List requests, oldest first",
		Example: `  kubectl cozy-etcd ops list -n tenant-a
  kubectl cozy-etcd ops list -A -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := connect(env, opts)
			if err != nil {
				return err
			}
			return s.listRequests(cmd.Context(), allNamespaces)
		},
	}

	command.AddOutputFlag(cmd, &opts.output)
	cmd.Flags().BoolVarP(&allNamespaces, "all-namespaces", "A", false, "List the requests of all namespaces")
	return cmd
}

func (s *session) listRequests(ctx context.Context, allNamespaces bool) error {
	namespace := s.namespace
	where := " in namespace " + s.namespace
	if allNamespaces {
		namespace = ""
		where = ""
	}

	// The slice is not nil, so that -o prints an empty list and not null.
	requests := []*opsv1alpha1.EtcdOpsRequest{}
	err := command.Each(ctx, s.client, kinds.Request.NewList(), func(request *opsv1alpha1.EtcdOpsRequest) {
		requests = append(requests, request.DeepCopy())
	}, client.InNamespace(namespace))
	if err != nil {
		return fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	slices.SortStableFunc(requests, func(a, b *opsv1alpha1.EtcdOpsRequest) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), a.CreationTimestamp.Compare(b.CreationTimestamp.Time))
	})

	if s.output != "" {
		return s.printRequestList(requests)
	}
	if len(requests) == 0 {
		s.Notef("No EtcdOpsRequests found%s.\n", where)
		return nil
	}
	s.printRequestTable(requests, allNamespaces)
	s.suggestApproval(requests)
	return nil
}

// printRequestList prints the requests as a List in the format of -o, as kubectl would.
func (s *session) printRequestList(requests []*opsv1alpha1.EtcdOpsRequest) error {
	for _, request := range requests {
		if err := s.prepareForOutput(request); err != nil {
			return err
		}
	}
	return s.PrintAs(s.output, map[string]any{"apiVersion": "v1", "kind": "List", "items": requests})
}

func (s *session) printRequestTable(requests []*opsv1alpha1.EtcdOpsRequest, allNamespaces bool) {
	table := s.Table("NAMESPACE", "NAME", "ETCD", "TYPE", "PHASE", "MEMBERS", "AGE", "MESSAGE")
	for _, request := range requests {
		table.Row(
			request.Namespace,
			request.Name,
			request.Spec.ClusterRef.Name,
			request.Spec.Type,
			coloredPhase(request.ShownPhase()),
			cmp.Or(request.Status.Done, "-"),
			terminal.Age(s.Now(), request.CreationTimestamp.Time),
			text.Truncate(request.ShownProposal().Summary, messageWidth),
		)
	}
	table.KeepColumnIf("NAMESPACE", allNamespaces)
	table.Print()
}

// suggestApproval prints the command that approves the first waiting request. The command also names the requests that
// can share a rolling restart with the first.
func (s *session) suggestApproval(requests []*opsv1alpha1.EtcdOpsRequest) {
	var waiting []*opsv1alpha1.EtcdOpsRequest
	for _, request := range requests {
		if kinds.Approvable(request) && request.NeedsUserApproval() {
			waiting = append(waiting, request)
		}
	}
	if len(waiting) == 0 {
		return
	}

	first := waiting[0]
	names := []string{first.Name}
	for _, other := range waiting[1:] {
		if clusterOf(other) == clusterOf(first) && kinds.ApproveTogether(first.Spec.Type, other.Spec.Type) {
			names = append(names, other.Name)
		}
	}

	approve := s.hints.In(first.Namespace).Plugin(append([]string{"ops", "approve"}, names...)...)
	s.Notef("\n%s %s for approval. To approve the first%s:\n  %s\n",
		text.Count(len(waiting), "request"),
		text.Form(len(waiting), "waits", "wait"),
		text.Form(len(names), "", ", and those that roll out with it"),
		approve)
}

func coloredPhase(phase opsv1alpha1.Phase) any {
	switch phase {
	case opsv1alpha1.Successful:
		return terminal.Green(string(phase))
	case opsv1alpha1.Failed, opsv1alpha1.Denied:
		return terminal.Red(string(phase))
	case opsv1alpha1.Proposed:
		return terminal.Yellow(string(phase))
	}
	return cmp.Or(string(phase), "-")
}
