package actions

import (
	"context"
	"errors"
	"fmt"
	"net/http"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

const (
	// callTimeout bounds a write that Ctrl-C must not interrupt, and the search for the cause of a failure.
	callTimeout = 30 * time.Second
	// podLogTimeout bounds the read of one Pod's log. It is short because the Pod's node may be down.
	podLogTimeout = callTimeout / 6
)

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
	cmd.Flags().DurationVar(&o.timeout, "timeout", 0,
		"Stop waiting after this `duration`. The operation continues (default: no limit)")
}

// These are the two defaults of the flag --wait, for addCreateFlags.
const (
	waitForEnd   = true
	returnAtOnce = false
)

// addCreateFlags adds the flags of a command that creates an operation.
func (o *options) addCreateFlags(cmd *cobra.Command, kind *kinds.Kind, waitByDefault bool) {
	o.addWaitFlags(cmd)
	cmd.Flags().StringVar(&o.name, "name", "", "The `name` of the "+kind.Name+" (default: generated)")
	cmd.Flags().BoolVar(&o.wait, "wait", waitByDefault, "Follow the "+kind.Name+" until it ends")
}

// session is one run of a command in a namespace.
type session struct {
	*command.Env
	options
	client    client.WithWatch
	namespace string
	hints     hint.Scope
	// say prints text for people. It writes to stdout, or to stderr if stdout is reserved for output that scripts read.
	say func(format string, args ...any)
	// nextSteps are printed once a restore has succeeded.
	nextSteps []hint.Step
	// brief means that a restore prints a summary in place of its full report.
	brief bool
	// shown is the report that was printed in full or as a summary. The result of the restore does not repeat it.
	shown report.Report
	// failureReason is the reason of the last operation whose failure was explained.
	failureReason string
}

// connect checks the shared flags, and starts a session in the cluster and namespace that the user has selected.
func connect(env *command.Env, opts options) (*session, error) {
	if opts.name != "" && len(validation.IsDNS1123Subdomain(opts.name)) > 0 {
		return nil, command.Errorf(command.ExitUsage,
			"--name %q is invalid: use at most 253 lowercase letters, digits, dashes and dots", opts.name)
	}
	c, namespace, err := env.Connect()
	if err != nil {
		return nil, err
	}

	s := &session{
		Env:       env,
		options:   opts,
		client:    c,
		namespace: namespace,
		hints:     hint.NewScope(env.Flags, namespace),
		say:       env.Printf,
	}
	if opts.output != "" {
		s.say = env.Notef
	}
	return s, nil
}

// get reads an object in the session's namespace.
func (s *session) get(ctx context.Context, ref kinds.Ref) (client.Object, error) {
	o := ref.Kind.New()
	if err := s.client.Get(ctx, client.ObjectKey{Namespace: s.namespace, Name: ref.Name}, o); err != nil {
		return nil, fmt.Errorf("read %s in namespace %s: %w", ref, s.namespace, err)
	}
	return o, nil
}

// newName returns a name for an operation that sorts by time. The plugin does not use generateName, because it must
// know the name even if the API server's response is lost. The seconds tell consecutive commands apart, and the random
// suffix tells simultaneous ones apart.
func (s *session) newName(prefix string) string {
	const randomLength = 4
	timestamp := s.Now().UTC().Format("20060102-150405")
	return strings.Join([]string{prefix, timestamp, rand.String(randomLength)}, "-")
}

// create creates an operation. Ctrl-C does not interrupt the call, so that the user learns whether it has succeeded.
func (s *session) create(ctx context.Context, operation client.Object) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()

	operation.SetNamespace(s.namespace)
	ref := kinds.RefOf(operation)
	err := s.client.Create(ctx, operation)
	switch {
	case err == nil:
		return nil
	case apierrors.IsAlreadyExists(err):
		return nameTakenError(ref)
	case apierrors.IsInvalid(err):
		return command.Errorf(command.ExitUsage, "%w", err)
	case wasRefused(err):
		return fmt.Errorf("create %s: %w", ref, err)
	default:
		return fmt.Errorf("create %s: %w\nIt may have been created anyway. Check with: %s",
			ref, err, s.hints.Plugin("follow", ref.Arg()))
	}
}

// wasRefused reports whether an error proves that a write had no effect. After a lost connection or an internal error
// of the API server, the outcome is unknown.
func wasRefused(err error) bool {
	if command.ExitCode(err) == command.ExitNotFound {
		return true
	}
	var answer apierrors.APIStatus
	return errors.As(err, &answer) && answer.Status().Code < http.StatusInternalServerError
}

// checkCreateAllowed returns the error with which RBAC or an admission policy would refuse an operation. It creates
// nothing.
func (s *session) checkCreateAllowed(ctx context.Context, operation client.Object) error {
	trial := operation.DeepCopyObject().(client.Object)
	trial.SetNamespace(s.namespace)
	err := s.client.Create(ctx, trial, client.DryRunAll)
	if apierrors.IsInvalid(err) {
		return command.Errorf(command.ExitUsage, "%w", err)
	}
	if err != nil {
		return fmt.Errorf("create %s: %w", kinds.RefOf(operation), err)
	}
	return nil
}

func nameTakenError(ref kinds.Ref) error {
	return command.Errorf(command.ExitUsage, "%s already exists, and never runs twice: choose another --name", ref)
}

// printObject prints an object if -o asks for it.
func (s *session) printObject(o client.Object) error {
	if s.output == "" {
		return nil
	}
	if err := s.prepareForOutput(o); err != nil {
		return err
	}
	return s.PrintAs(s.output, o)
}

// prepareForOutput makes an object look as kubectl prints it: with apiVersion and kind, and without managed fields.
func (s *session) prepareForOutput(o client.Object) error {
	gvk, err := apiutil.GVKForObject(o, s.client.Scheme())
	o.GetObjectKind().SetGroupVersionKind(gvk)
	o.SetManagedFields(nil)
	return err
}

// confirm asks the user to type the expected answer. description says what that answer is, such as "the cluster's
// name".
func (s *session) confirm(ctx context.Context, description, expected string) error {
	err := s.Confirm(ctx, fmt.Sprintf("Type %s (%s) to continue: ", description, expected), expected)
	if !errors.Is(err, terminal.ErrNotConfirmed) {
		return err
	}
	if s.Interactive {
		s.Notef("Cancelled, because the answer was not %s. Nothing was changed.\n", expected)
		return command.Exit(command.ExitError)
	}
	return fmt.Errorf("%w: stdin is not a terminal, and did not contain %s. Nothing was changed. In scripts, use --yes",
		err, expected)
}

// explainer returns an Explainer for the objects in the session's namespace.
func (s *session) explainer() why.Explainer {
	return why.Explainer{
		Reader: s.client,
		Logs:   s.readPodLog,
		Alarms: s.readAlarms,
		Etcds:  s.loadEtcds,
		Hints:  s.hints,
		Now:    s.Now(),
	}
}

// readPodLog reads a log through a client of its own, because the session's client cannot read logs.
func (s *session) readPodLog(ctx context.Context, pod *corev1.Pod, options *corev1.PodLogOptions) ([]byte, error) {
	config, err := s.RESTConfig()
	if err != nil {
		return nil, err
	}
	core, err := corev1client.NewForConfig(config)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, podLogTimeout)
	defer cancel()
	result := core.Pods(pod.Namespace).GetLogs(pod.Name, options).Do(ctx)
	// The error of Raw lacks the API server's message, which result.Error has.
	log, _ := result.Raw()
	return log, result.Error()
}

func (s *session) readAlarms(ctx context.Context, etcd string) (remedies.AlarmFacts, error) {
	return status.Alarms(ctx, s.Env, s.client, client.ObjectKey{Namespace: s.namespace, Name: etcd})
}

func (s *session) loadEtcds(ctx context.Context, omitted *command.Omissions) ([]*fleet.Etcd, error) {
	source, err := fleet.NewSource(s.Env)
	if err != nil {
		return nil, err
	}
	return source.Load(ctx, s.namespace, omitted)
}
