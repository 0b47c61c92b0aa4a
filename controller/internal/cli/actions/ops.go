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
		Long: "List, approve and create EtcdOpsRequests. " +
			"A request changes one member at a time, and preserves quorum.",
		Example: `  kubectl cozy-etcd ops list -A
  kubectl cozy-etcd ops restart -n tenant-a`,
		SuggestFor: []string{"approve", "restart", "compact", "defrag", "replace-member"},
		Args:       cobra.NoArgs,
		// Without RunE, cobra would accept unknown subcommands.
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(
		listCommand(env),
		approveCommand(env),
		restartCommand(env),
		compactCommand(env),
		defragCommand(env),
		replaceMemberCommand(env),
	)
	return cmd
}

func restartCommand(env *command.Env) *cobra.Command {
	return requestCommand(env, opsv1alpha1.Restart, &cobra.Command{
		Use:   "restart",
		Short: "Restart the members one at a time",
		Long: "Restart the members one at a time, the leader last. " +
			"A member is evicted only while the others are a healthy quorum.",
		Example: `  kubectl cozy-etcd ops restart -n tenant-a
  kubectl cozy-etcd ops restart -n tenant-a --allow-downtime --wait=false`,
	})
}

func compactCommand(env *command.Env) *cobra.Command {
	return requestCommand(env, opsv1alpha1.Compact, &cobra.Command{
		Use:   "compact",
		Short: "Discard the history of keys",
		Long: "Discard old revisions, so that their space can be reused. " +
			"The database files shrink only with a defrag afterwards.\n" +
			"No current value is lost, but clients that watch from an older revision must list again.",
		Example: `  kubectl cozy-etcd ops compact -n tenant-a && kubectl cozy-etcd ops defrag -n tenant-a
  kubectl cozy-etcd ops compact -n tenant-a --revision 120000`,
	})
}

func defragCommand(env *command.Env) *cobra.Command {
	return requestCommand(env, opsv1alpha1.Defragment, &cobra.Command{
		Use:   "defrag",
		Short: "Shrink the database files of the members",
		Long: "Defragment the members one at a time. Each is unresponsive meanwhile, so its clients pause.\n" +
			"With more than 128 MiB in use and changes: Automatic, each is restarted first if possible, " +
			"to move them away.\n" +
			"A NOSPACE alarm is cleared if that frees enough space.",
		Example: "  kubectl cozy-etcd ops defrag -n tenant-a",
	})
}

func replaceMemberCommand(env *command.Env) *cobra.Command {
	return requestCommand(env, opsv1alpha1.ReplaceMember, &cobra.Command{
		Use:   "replace-member MEMBER",
		Short: "Replace a member and its volume",
		Long: "Delete a member together with its volume. " +
			"The operator adds a new member, which gets its data from the others.",
		Example: "  kubectl cozy-etcd ops replace-member etcd-x7k2p -n tenant-a",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("give exactly one argument: the member to replace. '%s status --etcd=NAME' lists the choices",
					command.Name)
			}
			return nil
		},
		ValidArgsFunction: command.FirstArg(env.CompleteNames(&etcdv1alpha2.EtcdMemberList{})),
	})
}

// requestFlags are the flags that fill in a request.
type requestFlags struct {
	spec          opsv1alpha1.EtcdOpsRequestSpec
	apply         string
	memberTimeout time.Duration
}

// requestCommand takes a command that has only its help texts and arguments. It adds the flags and the code that create
// a request of the given type and follow it.
func requestCommand(env *command.Env, requestType opsv1alpha1.Type, cmd *cobra.Command) *cobra.Command {
	var opts options
	values := requestFlags{spec: opsv1alpha1.EtcdOpsRequestSpec{Type: requestType}}

	if cmd.Args == nil {
		cmd.Args = cobra.NoArgs
		cmd.ValidArgsFunction = cobra.NoFileCompletions
	}
	cmd.Long += "\n\nCtrl-C only detaches. The exit code is 3 if the request is denied or fails."
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// In the spec, revision 0 would discard all history.
		if cmd.Flags().Changed("revision") && values.spec.Revision < 1 {
			return command.Errorf(command.ExitUsage,
				"--revision is %d: must be at least 1, or unset for the current revision", values.spec.Revision)
		}
		spec, err := values.toSpec(args)
		if err != nil {
			return err
		}

		s, err := connect(env, opts)
		if err != nil {
			return err
		}
		return s.startRequest(cmd.Context(), cmd.Name(), spec)
	}

	opts.addCreateFlags(cmd, kinds.Request, waitForEnd)
	values.addTo(env, cmd)
	return cmd
}

// addTo adds the flags to a command. The request's type must already be set.
func (f *requestFlags) addTo(env *command.Env, cmd *cobra.Command) {
	env.AddEtcdFlag(cmd, &f.spec.ClusterRef.Name)
	flags := cmd.Flags()
	if f.spec.Type == opsv1alpha1.Compact {
		flags.Int64Var(&f.spec.Revision, "revision", 0,
			"Keep the history from this `revision` on (default: the current one)")
	}
	flags.BoolVar(&f.spec.AllowDowntime, "allow-downtime", false,
		"Accept that a cluster of one or two members is unavailable meanwhile")
	flags.DurationVar(&f.memberTimeout, "member-timeout", 0,
		"Fail if a member is not healthy again after this `duration` (default 10m)")
	flags.StringVar(&f.apply, "apply", string(opsv1alpha1.ApplyIfReady),
		"The start `condition`: IfReady waits for healthy members, Always starts as soon as quorum allows")

	completeApply := completeFixed(string(opsv1alpha1.ApplyIfReady), string(opsv1alpha1.ApplyAlways))
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("apply", completeApply))
}

// toSpec checks the flags and arguments, and returns the request's spec. The etcd's name stays empty if the user has
// not selected an etcd.
func (f *requestFlags) toSpec(args []string) (opsv1alpha1.EtcdOpsRequestSpec, error) {
	spec := f.spec
	for _, apply := range []opsv1alpha1.Apply{opsv1alpha1.ApplyIfReady, opsv1alpha1.ApplyAlways} {
		if strings.EqualFold(f.apply, string(apply)) {
			spec.Apply = apply
		}
	}
	if spec.Apply == "" {
		return spec, command.Errorf(command.ExitUsage, "--apply is %q: use IfReady or Always", f.apply)
	}

	if f.memberTimeout != 0 {
		if f.memberTimeout < time.Second {
			return spec, command.Errorf(command.ExitUsage,
				"--member-timeout is %s: must be a duration of at least 1s, such as 15m", f.memberTimeout)
		}
		spec.Timeout = &metav1.Duration{Duration: f.memberTimeout}
	}

	if len(args) > 0 {
		// A kind before the name is ignored. A member has the name of its Pod, so the output of "kubectl get -o name"
		// works for both members and Pods.
		member := args[0]
		spec.Member = member[strings.LastIndex(member, "/")+1:]
		if !backupsv1alpha1.PossibleName(spec.Member) {
			return spec, command.Errorf(command.ExitUsage, "%q is not the name of a member", member)
		}
	}
	return spec, nil
}

// startRequest creates a request and follows it. If the spec names no etcd, the request is for the etcd of the named
// member, or else for the namespace's only etcd.
func (s *session) startRequest(ctx context.Context, namePrefix string, spec opsv1alpha1.EtcdOpsRequestSpec) error {
	if spec.ClusterRef.Name == "" && spec.Member != "" {
		spec.ClusterRef.Name = s.etcdOfMember(ctx, spec.Member)
	}
	etcd, err := command.FindEtcd(ctx, s.client, s.namespace, spec.ClusterRef.Name)
	if err != nil {
		return err
	}
	spec.ClusterRef.Name = etcd

	request := &opsv1alpha1.EtcdOpsRequest{
		Name: cmp.Or(s.name, s.newName(namePrefix)),
		Spec: spec,
	}
	return s.start(ctx, request, fmt.Sprintf(" for %s/%s", s.namespace, etcd))
}

// etcdOfMember returns the name of a member's EtcdCluster. It is empty if the member cannot be read.
func (s *session) etcdOfMember(ctx context.Context, name string) string {
	member := &etcdv1alpha2.EtcdMember{}
	if err := s.client.Get(ctx, client.ObjectKey{Namespace: s.namespace, Name: name}, member); err != nil {
		return ""
	}
	return member.Spec.ClusterName
}
