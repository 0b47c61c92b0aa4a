package actions

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/validation"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/why"
)

// callTimeout bounds a write that Ctrl-C must not interrupt, and the search for a cause.
const callTimeout = 30 * time.Second

// options are the flags that the commands of this package share.
type options struct {
	output  command.Output
	name    string
	wait    bool
	timeout time.Duration
}

// addWaitFlags adds the flags of a command that follows an operation.
func (o *options) addWaitFlags(cmd *cobra.Command) {
	command.AddOutputFlag(cmd, &o.output)
	cmd.Flags().DurationVar(&o.timeout, "timeout", 0, "Stop waiting after this `duration`. The operation continues (default: no limit)")
}

// addCreateFlags adds the flags of a command that creates an operation.
func (o *options) addCreateFlags(cmd *cobra.Command, kind *kinds.Kind, wait bool) {
	o.addWaitFlags(cmd)
	cmd.Flags().StringVar(&o.name, "name", "", "The `name` of the "+kind.Name+" (default: generated)")
	cmd.Flags().BoolVar(&o.wait, "wait", wait, "Follow the "+kind.Name+" until it ends")
}

// session is one run of a command in a namespace.
type session struct {
	*command.Env
	options
	client    client.WithWatch
	namespace string
	hints     hint.Scope
	// say prints for people. That goes to stderr if stdout is for a script.
	say func(format string, args ...any)
	// nextSteps are printed once a restore has succeeded.
	nextSteps []hint.Step
}

func connect(env *command.Env, o options) (*session, error) {
	if problems := validation.IsDNS1123Subdomain(o.name); o.name != "" && len(problems) > 0 {
		return nil, command.Errorf(command.ExitUsage, "--name %q is invalid: use at most 253 lowercase letters, digits, dashes and dots", o.name)
	}
	c, namespace, err := env.Connect()
	if err != nil {
		return nil, err
	}
	s := &session{Env: env, options: o, client: c, namespace: namespace, hints: hint.NewScope(env.Flags, namespace), say: env.Printf}
	if o.output != "" {
		s.say = env.Notef
	}
	return s, nil
}

// get reads an object.
func (s *session) get(ctx context.Context, ref kinds.Ref) (client.Object, error) {
	o := ref.Kind.New()
	if err := s.client.Get(ctx, client.ObjectKey{Namespace: s.namespace, Name: ref.Name}, o); err != nil {
		return nil, fmt.Errorf("read %s in namespace %s: %w", ref, s.namespace, err)
	}
	return o, nil
}

// newName returns a name that sorts by time. Unlike with generateName, it is known even if the API server's response is lost.
func (s *session) newName(prefix string) string {
	return strings.Join([]string{prefix, s.Now().UTC().Format("20060102-1504"), rand.String(4)}, "-")
}

// create creates an operation. Ctrl-C does not interrupt the call, so that the user learns whether it exists.
func (s *session) create(ctx context.Context, o client.Object) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	o.SetNamespace(s.namespace)
	ref := kinds.RefOf(o)
	var answer apierrors.APIStatus
	switch err := s.client.Create(ctx, o); {
	case err == nil:
		return nil
	case apierrors.IsAlreadyExists(err):
		return nameTaken(ref)
	case apierrors.IsInvalid(err):
		return command.Errorf(command.ExitUsage, "%w", err)
	case command.ExitCode(err) == command.ExitNotFound, errors.As(err, &answer) && answer.Status().Code < 500:
		return fmt.Errorf("create %s: %w", ref, err)
	default:
		return fmt.Errorf("create %s: %w\nIt may have been created anyway. Check with: %s", ref, err, s.hints.Plugin("follow", ref.Arg()))
	}
}

// mayCreate returns the error of RBAC or an admission policy that would refuse an operation.
func (s *session) mayCreate(ctx context.Context, o client.Object) error {
	trial := o.DeepCopyObject().(client.Object)
	trial.SetNamespace(s.namespace)
	switch err := s.client.Create(ctx, trial, client.DryRunAll); {
	case apierrors.IsInvalid(err):
		return command.Errorf(command.ExitUsage, "%w", err)
	case err != nil:
		return fmt.Errorf("create %s: %w", kinds.RefOf(o), err)
	}
	return nil
}

func nameTaken(ref kinds.Ref) error {
	return command.Errorf(command.ExitUsage, "%s already exists, and never runs twice: choose another --name", ref)
}

// printObject prints an object if -o asks for it.
func (s *session) printObject(o client.Object) error {
	if s.output == "" {
		return nil
	}
	if err := s.prepare(o); err != nil {
		return err
	}
	return s.PrintAs(s.output, o)
}

// prepare makes an object look as kubectl prints it.
func (s *session) prepare(o client.Object) error {
	gvk, err := apiutil.GVKForObject(o, s.client.Scheme())
	o.GetObjectKind().SetGroupVersionKind(gvk)
	o.SetManagedFields(nil)
	return err
}

// confirm asks the user to type a value.
func (s *session) confirm(ctx context.Context, what, want string) error {
	err := s.Confirm(ctx, fmt.Sprintf("Type %s (%s) to continue: ", what, want), want)
	switch {
	case !errors.Is(err, terminal.ErrNotConfirmed):
		return err
	case s.Interactive:
		return fmt.Errorf("%w: the answer was not %s. Nothing was changed", err, want)
	}
	return fmt.Errorf("%w: stdin is not a terminal, and did not contain %s. Nothing was changed. In scripts, use --yes", err, want)
}

func (s *session) explainer() why.Explainer {
	logs := func(ctx context.Context, pod *corev1.Pod, options *corev1.PodLogOptions) ([]byte, error) {
		config, err := s.RESTConfig()
		if err != nil {
			return nil, err
		}
		core, err := corev1client.NewForConfig(config)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, callTimeout/6) // the node may be down
		defer cancel()
		result := core.Pods(pod.Namespace).GetLogs(pod.Name, options).Do(ctx)
		log, _ := result.Raw()
		return log, result.Error() // unlike that of Raw, this error has the API server's message
	}
	alarms := func(ctx context.Context, etcd string) (map[string]string, error) {
		return status.Alarms(ctx, s.Env, s.client, client.ObjectKey{Namespace: s.namespace, Name: etcd})
	}
	etcds := func(ctx context.Context, omitted *command.Omissions) ([]*fleet.Etcd, error) {
		source, err := fleet.NewSource(s.Env)
		if err != nil {
			return nil, err
		}
		return source.Load(ctx, s.namespace, omitted)
	}
	return why.Explainer{Reader: s.client, Logs: logs, Alarms: alarms, Etcds: etcds, Hints: s.hints, Now: s.Now()}
}
