package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/version"
)

// versionTimeout is the default of --request-timeout for the command "version".
const versionTimeout = 5 * time.Second

const unknownVersion = "unknown"

// versions is the output of the command "version".
type versions struct {
	Plugin     string `json:"plugin"`
	Controller string `json:"controller,omitempty"`
	Operator   string `json:"operator,omitempty"`
}

// VersionCommand returns the command "version".
func VersionCommand(env *command.Env) *cobra.Command {
	var (
		clientOnly bool
		output     command.Output
	)
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the versions of the plugin, the controller and the etcd-operator",
		Example: `  kubectl cozy-etcd version
  kubectl cozy-etcd version --client`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runVersion(cmd.Context(), env, clientOnly, output)
		},
	}

	cmd.Flags().BoolVar(&clientOnly, "client", false, "Print only the plugin's version, without contacting a cluster")
	command.AddOutputFlag(cmd, &output)
	return cmd
}

// runVersion prints the versions that it can find out, even if reading the cluster fails.
func runVersion(ctx context.Context, env *command.Env, clientOnly bool, output command.Output) error {
	found := versions{Plugin: version.String()}
	var omitted command.Omissions
	var clusterErr error
	if !clientOnly {
		clusterErr = omitted.Tolerate("the cluster's versions", found.readCluster(ctx, env))
	}

	if err := found.print(env, output); err != nil {
		return err
	}
	env.NoteOmissions(&omitted)

	if errors.Is(clusterErr, command.ErrNoCluster) {
		env.Notef("Not shown: the cluster's versions, because %s.\n", clusterErr)
		return nil
	}
	return clusterErr
}

// readCluster adds the versions of the controller and the operator, as far as they are installed.
func (v *versions) readCluster(ctx context.Context, env *command.Env) error {
	env.LimitRequests(versionTimeout)
	c, err := env.Client()
	if err != nil {
		return err
	}

	controller, err := findDeployment(ctx, c, controllerName)
	if err != nil {
		return err
	}
	if controller != nil {
		v.Controller, err = controllerVersion(ctx, c, controller.Namespace, time.Now())
		if err != nil {
			return err
		}
	}

	operator, err := findOperator(ctx, c, controller)
	if operator != nil {
		v.Operator = cmp.Or(etcdoperator.ImageTag(operator), unknownVersion)
	}
	return err
}

// controllerVersion returns the version that the leading controller reports on its Lease, or "unknown". The labels of
// the controller's Deployment would show only the chart's version, whatever image runs.
func controllerVersion(ctx context.Context, reader client.Reader, namespace string, now time.Time) (string, error) {
	lease := &coordinationv1.Lease{}
	err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: protectionv1alpha1.LeaseName}, lease)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return unknownVersion, nil
	}
	if err != nil {
		return "", fmt.Errorf("read the controller's version: %w", err)
	}

	// The version counts only while the Lease is renewed, because an expired Lease has the version of a controller that
	// no longer runs. As in package fleet, a renewal far in the future does not count either.
	duration := time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second
	renewed := lease.Spec.RenewTime != nil && now.Sub(lease.Spec.RenewTime.Time).Abs() <= duration
	if !renewed {
		return unknownVersion, nil
	}

	reported := lease.Annotations[protectionv1alpha1.AnnotationControllerVersion]
	return cmp.Or(strings.TrimPrefix(reported, "v"), unknownVersion), nil
}

func (v *versions) print(env *command.Env, output command.Output) error {
	if output != "" {
		return env.PrintAs(output, v)
	}

	table := env.Table()
	addIfKnown := func(label, value string) {
		if value != "" {
			table.Row(label, value)
		}
	}
	addIfKnown("Plugin:", v.Plugin)
	addIfKnown("Controller:", v.Controller)
	addIfKnown("etcd-operator:", v.Operator)
	table.Print()
	return nil
}
