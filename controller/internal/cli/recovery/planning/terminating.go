package planning

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// errTerminating returns the refusal for a namespace that is being deleted. Kamaji removes its finalizers only after it
// has cleaned up in etcd, so a namespace stays Terminating forever if its etcd was deleted first. The error then has
// the commands that remove those finalizers.
func (p *Planner) errTerminating(ctx context.Context, t *EtcdPlan) error {
	const deleting = "its namespace is being deleted"
	kindsWithFinalizers := []schema.GroupVersionKind{
		kamajiv1alpha1.GroupVersion.WithKind("TenantControlPlane"),
		corev1.SchemeGroupVersion.WithKind("Secret"),
	}

	var finalizers, commands []string
	for _, kind := range kindsWithFinalizers {
		list := apis.MetadataList(kind)
		err := p.Reader.List(ctx, list, client.InNamespace(t.Name.Namespace))
		if err != nil && !meta.IsNoMatchError(err) {
			return fmt.Errorf("%s, and what it waits for cannot be read: %w", deleting, err)
		}

		for i := range list.Items {
			object := &list.Items[i]
			if !slices.ContainsFunc(object.Finalizers, isKamajiFinalizer) {
				continue
			}
			finalizers = append(finalizers, object.Finalizers...)
			commands = append(commands, p.Hints(t).Kubectl("patch", strings.ToLower(kind.Kind), object.Name,
				"--type=merge", "-p", `{"metadata":{"finalizers":null}}`))
		}
	}
	if len(commands) == 0 {
		return errors.New(deleting + ": wait until it is gone")
	}

	slices.Sort(finalizers)
	finalizers = slices.Compact(finalizers)
	return fmt.Errorf("%s, and waits for the finalizers %s. "+
		"Kamaji cannot remove its own once the etcd is gone. Remove them with: %s",
		deleting, strings.Join(finalizers, ", "), strings.Join(commands, " && "))
}

func isKamajiFinalizer(finalizer string) bool {
	return strings.HasPrefix(finalizer, "finalizer.kamaji.clastix.io")
}
