package command

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// maxAdvisedControlPlanes limits the advice of AdviseEtcdElsewhere.
const maxAdvisedControlPlanes = 5

// AdviseEtcdElsewhere follows the error of a command that has found nothing. If the namespace has control planes and no
// etcd, it names the etcd of each, and repeats the command for it. It leaves out what the user may not read.
func (e *Env) AdviseEtcdElsewhere(ctx context.Context, cmd *cobra.Command) {
	flags := cmd.Flags()
	if flags.Lookup("etcd") == nil || flags.Changed("kubernetes") || flags.Changed("all-namespaces") {
		return
	}
	c, namespace, err := e.Connect()
	if err != nil {
		return
	}
	if etcds, err := etcdNames(ctx, c, namespace); err != nil || len(etcds) > 0 {
		return
	}

	controlPlanes := &kamajiv1alpha1.TenantControlPlaneList{}
	if err := c.List(ctx, controlPlanes, client.InNamespace(namespace)); err != nil {
		return
	}
	if named, _ := flags.GetString("control-plane"); named != "" {
		controlPlanes.Items = slices.DeleteFunc(controlPlanes.Items, func(p kamajiv1alpha1.TenantControlPlane) bool {
			return named != p.Name && named != kamaji.QualifiedName(&p)
		})
	}
	for _, controlPlane := range controlPlanes.Items[:min(len(controlPlanes.Items), maxAdvisedControlPlanes)] {
		etcd := etcdOf(ctx, c, &controlPlane)
		if etcd.Name == "" || etcd.Namespace == namespace {
			continue
		}
		name := kamaji.QualifiedName(&controlPlane)
		hint.Step{
			Text:    "Control plane " + name + " uses etcd " + etcd.String() + ", which others may share:",
			Command: hint.NewScope(e.Flags, etcd.Namespace).Plugin(repeatFor(cmd, etcd.Name, name)...),
		}.Print(e.Notef, "")
	}
}

// etcdOf returns the etcd that has a control plane's data. It is empty if that is unknown.
func etcdOf(ctx context.Context, r client.Reader, controlPlane *kamajiv1alpha1.TenantControlPlane) client.ObjectKey {
	store := &kamajiv1alpha1.DataStore{}
	name := cmp.Or(controlPlane.Status.Storage.DataStoreName, controlPlane.Spec.DataStore)
	if err := r.Get(ctx, client.ObjectKey{Name: name}, store); err != nil {
		return client.ObjectKey{}
	}
	return kamaji.ClusterOf(store)
}

// repeatFor returns the arguments that repeat a command on an etcd. They select the control plane wherever a command can,
// so that a restore leaves the neighbors alone. They drop --yes, because the user has not agreed to change that etcd.
func repeatFor(cmd *cobra.Command, etcd, controlPlane string) []string {
	given := GivenFlags(cmd)
	delete(given, "yes")
	given["etcd"] = []string{etcd}
	if cmd.Flags().Lookup("control-plane") != nil {
		given["control-plane"] = []string{controlPlane}
	}
	path := strings.Fields(strings.TrimPrefix(cmd.CommandPath(), cmd.Root().CommandPath()))
	return slices.Concat(path, cmd.Flags().Args(), given.Args())
}
