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

// messageWidth bounds the last column. "why" and -o print the whole message.
const messageWidth = 80

func listCommand(env *command.Env) *cobra.Command {
	var (
		o   options
		all bool
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List requests, oldest first",
		Example: `  kubectl cozy-etcd ops list -n tenant-a
  kubectl cozy-etcd ops list -A -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := connect(env, o)
			if err != nil {
				return err
			}
			return s.listRequests(cmd.Context(), all)
		},
	}
	command.AddOutputFlag(cmd, &o.output)
	cmd.Flags().BoolVarP(&all, "all-namespaces", "A", false, "List the requests of all namespaces")
	return cmd
}

func (s *session) listRequests(ctx context.Context, all bool) error {
	namespace, where := s.namespace, " in namespace "+s.namespace
	if all {
		namespace, where = "", ""
	}
	requests := []*opsv1alpha1.EtcdOpsRequest{}
	keep := func(r *opsv1alpha1.EtcdOpsRequest) { requests = append(requests, r.DeepCopy()) }
	if err := command.Each(ctx, s.client, kinds.Request.NewList(), keep, client.InNamespace(namespace)); err != nil {
		return fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	slices.SortStableFunc(requests, func(a, b *opsv1alpha1.EtcdOpsRequest) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), a.CreationTimestamp.Compare(b.CreationTimestamp.Time))
	})
	switch {
	case s.output != "":
		for _, r := range requests {
			if err := s.prepare(r); err != nil {
				return err
			}
		}
		return s.PrintAs(s.output, map[string]any{"apiVersion": "v1", "kind": "List", "items": requests})
	case len(requests) == 0:
		s.Notef("No EtcdOpsRequests found%s.\n", where)
	default:
		s.printRequests(requests, all)
	}
	return nil
}

func (s *session) printRequests(requests []*opsv1alpha1.EtcdOpsRequest, all bool) {
	table := s.Table("NAMESPACE", "NAME", "ETCD", "TYPE", "PHASE", "MEMBERS", "AGE", "MESSAGE")
	for _, r := range requests {
		table.Row(r.Namespace, r.Name, r.Spec.ClusterRef.Name, r.Spec.Type, coloredPhase(r.Status.Phase), cmp.Or(r.Status.Done, "-"),
			terminal.Age(s.Now(), r.CreationTimestamp.Time), text.Truncate(kinds.Proposal(r), messageWidth))
	}
	table.KeepColumnIf("NAMESPACE", all)
	table.Print()
	if waiting := slices.DeleteFunc(requests, func(r *opsv1alpha1.EtcdOpsRequest) bool { return !kinds.Approvable(r) }); len(waiting) > 0 {
		next, names := waiting[0], []string{waiting[0].Name}
		for _, r := range waiting {
			if clusterOf(r) == clusterOf(next) && kinds.ApproveTogether(next.Spec.Type, r.Spec.Type) {
				names = append(names, r.Name)
			}
		}
		s.Notef("\n%s %s for approval. To approve the first%s:\n  %s\n",
			text.Count(len(waiting), "request"), text.Form(len(waiting), "waits", "wait"),
			text.Form(len(names), "", ", and those that roll out with it"),
			s.hints.In(next.Namespace).Plugin(append([]string{"ops", "approve"}, names...)...))
	}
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
