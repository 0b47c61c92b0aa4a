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

// versionTimeout is the default of --request-timeout.
const versionTimeout = 5 * time.Second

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
			var (
				omitted command.Omissions
				err     error
			)
			v := versions{Plugin: version.String()}
			if !clientOnly {
				err = omitted.Tolerate("the cluster's versions", v.readCluster(cmd.Context(), env))
			}
			if err := v.print(env, output); err != nil {
				return err
			}
			env.NoteOmissions(&omitted)
			if errors.Is(err, command.ErrNoCluster) {
				env.Notef("Not shown: the cluster's versions, because %s.\n", err)
				return nil
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&clientOnly, "client", false, "Print only the plugin's version, without contacting a cluster")
	command.AddOutputFlag(cmd, &output)
	return cmd
}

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
		if v.Controller, err = controllerVersion(ctx, c, controller.Namespace, time.Now()); err != nil {
			return err
		}
	}
	operator, err := findOperator(ctx, c, controller)
	if operator != nil {
		v.Operator = cmp.Or(etcdoperator.ImageTag(operator), "unknown")
	}
	return err
}

// controllerVersion returns the version that the leading controller reports on its Lease, or "unknown". The labels of its
// Deployment show only the chart's version, whatever image runs.
func controllerVersion(ctx context.Context, r client.Reader, namespace string, now time.Time) (string, error) {
	const unknown = "unknown"
	lease := &coordinationv1.Lease{}
	err := r.Get(ctx, client.ObjectKey{Namespace: namespace, Name: protectionv1alpha1.LeaseName}, lease)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return unknown, nil
	}
	if err != nil {
		return "", fmt.Errorf("read the controller's version: %w", err)
	}
	duration := time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second
	if lease.Spec.RenewTime == nil || now.Sub(lease.Spec.RenewTime.Time).Abs() > duration {
		return unknown, nil
	}
	reported := lease.Annotations[protectionv1alpha1.AnnotationControllerVersion]
	return cmp.Or(strings.TrimPrefix(reported, "v"), unknown), nil
}

func (v *versions) print(env *command.Env, output command.Output) error {
	if output != "" {
		return env.PrintAs(output, v)
	}
	table := env.Table()
	for _, row := range [][2]string{{"Plugin:", v.Plugin}, {"Controller:", v.Controller}, {"etcd-operator:", v.Operator}} {
		if row[1] != "" {
			table.Row(row[0], row[1])
		}
	}
	table.Print()
	return nil
}
