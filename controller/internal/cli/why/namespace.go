package why

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// explainTerminatingNamespace explains a namespace that is being deleted, and waits for Kamaji's finalizers. For any
// other namespace it returns nil.
func (w *walker) explainTerminatingNamespace(ctx context.Context) *Finding {
	namespace := &corev1.Namespace{}
	if err := w.Reader.Get(ctx, client.ObjectKey{Name: w.Hints.Namespace}, namespace); err != nil {
		// The failure is not noted, because it is normal that a tenant may not read its Namespace.
		return nil
	}
	if namespace.DeletionTimestamp == nil {
		return nil
	}

	causes := slices.Concat(
		w.explainKamajiFinalizers(ctx, kamajiv1alpha1.GroupVersion.WithKind("TenantControlPlane")),
		w.explainKamajiFinalizers(ctx, corev1.SchemeGroupVersion.WithKind("Secret")),
	)
	if len(causes) == 0 {
		return nil
	}
	return &Finding{Kind: "Namespace", Name: namespace.Name, State: "Terminating", Causes: causes}
}

// explainKamajiFinalizers explains the objects of one kind that have a finalizer of Kamaji. It reads only their
// metadata.
func (w *walker) explainKamajiFinalizers(ctx context.Context, kind schema.GroupVersionKind) []*Finding {
	objects := apis.MetadataList(kind)
	w.noteReadError(w.Reader.List(ctx, objects, client.InNamespace(w.Hints.Namespace)))

	var findings []*Finding
	for _, object := range objects.Items {
		if !slices.ContainsFunc(object.Finalizers, isKamajiFinalizer) {
			continue
		}
		f := &Finding{
			Kind:    kind.Kind,
			Name:    object.Name,
			State:   stateBeingDeleted,
			Message: "finalizers: " + strings.Join(object.Finalizers, ", "),
		}
		const removeFinalizers = `{"metadata":{"finalizers":null}}`
		f.advise("Kamaji cannot remove its finalizers once the etcd is gone. If it is, remove them:",
			w.Hints.Kubectl("patch", strings.ToLower(kind.Kind), object.Name, "--type=merge", "-p", removeFinalizers))
		findings = append(findings, f)
	}
	return findings
}

func isKamajiFinalizer(finalizer string) bool {
	return strings.HasPrefix(finalizer, "finalizer.kamaji.clastix.io")
}
