package actions

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

func opsCommand(env *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ops",
		Short: "List, approve and create EtcdOpsRequests: restart, compact, defrag, replace-member",
		Long:  "List, approve and create EtcdOpsRequests. A request changes one member at a time, and preserves quorum.",
		Example: `  kubectl cozy-etcd ops list -A
  kubectl cozy-etcd ops restart -n tenant-a`,
		SuggestFor: []string{"approve", "restart", "compact", "defrag", "replace-member"},
		Args:       cobra.NoArgs,
		RunE:       func(cmd *cobra.Command, _ []string) error { return cmd.Help() }, // without it, cobra accepts unknown subcommands
	}
	cmd.AddCommand(listCommand(env), approveCommand(env),
		requestCommand(env, opsv1alpha1.Restart, &cobra.Command{
			Use:   "restart",
			Short: "Restart the members one at a time",
			Long:  "Restart the members one at a time, the leader last. A member is evicted only while the others are a healthy quorum.",
			Example: `  kubectl cozy-etcd ops restart -n tenant-a
  kubectl cozy-etcd ops restart -n tenant-a --allow-downtime --wait=false`,
		}),
		requestCommand(env, opsv1alpha1.Compact, &cobra.Command{
			Use:   "compact",
			Short: "Discard the history of keys",
			Long: "Discard old revisions, so that their space can be reused. The database files shrink only with a defrag afterwards.\n" +
				"No current value is lost, but clients that watch from an older revision must list again.",
			Example: `  kubectl cozy-etcd ops compact -n tenant-a && kubectl cozy-etcd ops defrag -n tenant-a
  kubectl cozy-etcd ops compact -n tenant-a --revision 120000`,
		}),
		requestCommand(env, opsv1alpha1.Defragment, &cobra.Command{
			Use:   "defrag",
			Short: "Shrink the database files of the members",
			Long: "Defragment the members one at a time, without a restart. Each is unresponsive meanwhile.\n" +
				"A NOSPACE alarm is cleared if that frees enough space.",
			Example: "  kubectl cozy-etcd ops defrag -n tenant-a",
		}),
		requestCommand(env, opsv1alpha1.ReplaceMember, &cobra.Command{
			Use:     "replace-member MEMBER",
			Short:   "Replace a member and its volume",
			Long:    "Delete a member together with its volume. The operator adds a new member, which gets its data from the others.",
			Example: "  kubectl cozy-etcd ops replace-member etcd-x7k2p -n tenant-a",
			Args: func(_ *cobra.Command, args []string) error {
				if len(args) != 1 {
					return fmt.Errorf("give exactly one argument: the member to replace. '%s status' lists the choices", command.Name)
				}
				return nil
			},
			ValidArgsFunction: command.FirstArg(env.CompleteNames(&etcdv1alpha2.EtcdMemberList{})),
		}))
	return cmd
}

// requestFlags are the flags that fill in a request.
type requestFlags struct {
	spec          opsv1alpha1.EtcdOpsRequestSpec
	apply         string
	memberTimeout time.Duration
}

// requestCommand completes a command that creates and follows a request.
func requestCommand(env *command.Env, requestType opsv1alpha1.Type, cmd *cobra.Command) *cobra.Command {
	var o options
	f := requestFlags{spec: opsv1alpha1.EtcdOpsRequestSpec{Type: requestType}}
	if cmd.Args == nil {
		cmd.Args, cmd.ValidArgsFunction = cobra.NoArgs, cobra.NoFileCompletions
	}
	cmd.Long += "\n\nCtrl-C only detaches. The exit code is 3 if the request is denied or fails."
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("revision") && f.spec.Revision < 1 { // 0 would mean all history
			return command.Errorf(command.ExitUsage, "--revision is %d: must be at least 1, or unset for the current revision", f.spec.Revision)
		}
		spec, err := f.complete(args)
		if err != nil {
			return err
		}
		s, err := connect(env, o)
		if err != nil {
			return err
		}
		return s.request(cmd.Context(), cmd.Name(), spec)
	}
	o.addCreateFlags(cmd, kinds.Request, true)
	env.AddEtcdFlag(cmd, &f.spec.ClusterRef.Name)
	flags := cmd.Flags()
	if requestType == opsv1alpha1.Compact {
		flags.Int64Var(&f.spec.Revision, "revision", 0, "Keep the history from this `revision` on (default: the current one)")
	}
	flags.BoolVar(&f.spec.AllowDowntime, "allow-downtime", false, "Accept that a cluster of one or two members is unavailable meanwhile")
	flags.DurationVar(&f.memberTimeout, "member-timeout", 0, "Fail if a member is not healthy again after this `duration` (default 10m)")
	flags.StringVar(&f.apply, "apply", string(opsv1alpha1.ApplyIfReady),
		"The start `condition`: IfReady waits for healthy members, Always starts as soon as quorum allows")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("apply", fixed(string(opsv1alpha1.ApplyIfReady), string(opsv1alpha1.ApplyAlways))))
	return cmd
}

// complete returns the spec, except for the name of an etcd that the user did not select.
func (f requestFlags) complete(args []string) (opsv1alpha1.EtcdOpsRequestSpec, error) {
	spec := f.spec
	for _, apply := range []opsv1alpha1.Apply{opsv1alpha1.ApplyIfReady, opsv1alpha1.ApplyAlways} {
		if strings.EqualFold(f.apply, string(apply)) {
			spec.Apply = apply
		}
	}
	switch {
	case spec.Apply == "":
		return spec, command.Errorf(command.ExitUsage, "--apply is %q: use IfReady or Always", f.apply)
	case f.memberTimeout != 0 && f.memberTimeout < time.Second:
		return spec, command.Errorf(command.ExitUsage, "--member-timeout is %s: must be a duration of at least 1s, such as 15m", f.memberTimeout)
	case f.memberTimeout != 0:
		spec.Timeout = &metav1.Duration{Duration: f.memberTimeout}
	}
	if len(args) > 0 {
		spec.Member = args[0][strings.LastIndex(args[0], "/")+1:] // a member has the name of its Pod, so "kubectl get -o name" of both works
		if !backupsv1alpha1.PossibleName(spec.Member) {
			return spec, command.Errorf(command.ExitUsage, "%q is not the name of a member", args[0])
		}
	}
	return spec, nil
}

func (s *session) request(ctx context.Context, prefix string, spec opsv1alpha1.EtcdOpsRequestSpec) (err error) {
	member := &etcdv1alpha2.EtcdMember{}
	if spec.ClusterRef.Name == "" && spec.Member != "" &&
		s.client.Get(ctx, client.ObjectKey{Namespace: s.namespace, Name: spec.Member}, member) == nil {
		spec.ClusterRef.Name = member.Spec.ClusterName
	}
	if spec.ClusterRef.Name, err = command.FindEtcd(ctx, s.client, s.namespace, spec.ClusterRef.Name); err != nil {
		return err
	}
	request := &opsv1alpha1.EtcdOpsRequest{ObjectMeta: metav1.ObjectMeta{Name: cmp.Or(s.name, s.newName(prefix))}, Spec: spec}
	return s.start(ctx, request, fmt.Sprintf(" for %s/%s", s.namespace, spec.ClusterRef.Name))
}
