package why

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// problems returns those of the object's etcd that concern the object. An operation is not blamed for what is expected while it runs.
func (w *walker) problems(ctx context.Context, ref kinds.Ref, o client.Object) (found []string) {
	type problem = protectionv1alpha1.Problem
	name, concerns := "", func(p problem) bool { return p.Area == protectionv1alpha1.AreaService && !p.Warning }
	switch o := o.(type) {
	case *opsv1alpha1.EtcdOpsRequest:
		name = o.Spec.ClusterRef.Name
	case *backupsv1alpha1.RestoreJob:
		if backup := (&backupsv1alpha1.Backup{}); w.get(ctx, o.Spec.BackupRef.Name, backup) == nil {
			name = command.TargetOf(backup.Spec.ApplicationRef).Etcd
		}
	case *backupsv1alpha1.Plan:
		name = command.TargetOf(o.Spec.ApplicationRef).Etcd
		concerns = func(p problem) bool {
			return p.Area == protectionv1alpha1.AreaBackups || p.Area == protectionv1alpha1.AreaChangeLog
		}
	}
	if ref.Kind == kinds.Cluster || ref.Kind == kinds.Etcd {
		name, concerns = ref.Name, func(problem) bool { return true }
	}
	if name == "" || w.Etcds == nil {
		return nil
	}
	var omitted command.Omissions
	etcds, err := w.Etcds(ctx, &omitted)
	_ = w.record(err)
	for _, each := range omitted.List() {
		w.noteUnreadable(lacksPermission + each.Permission)
	}
	if i := slices.IndexFunc(etcds, func(e *fleet.Etcd) bool { return e.Name == name }); i >= 0 {
		for _, p := range etcds[i].Attention {
			if concerns(p) {
				found = append(found, etcds[i].Describe(p))
			}
		}
	}
	return found
}

// terminating explains a namespace that is being deleted and waits for Kamaji's finalizers. Otherwise it returns nil.
func (w *walker) terminating(ctx context.Context) *Finding {
	namespace := &corev1.Namespace{}
	if w.Reader.Get(ctx, client.ObjectKey{Name: w.Hints.Namespace}, namespace) != nil || namespace.DeletionTimestamp == nil {
		return nil // a tenant may not read it
	}
	f := &Finding{Kind: "Namespace", Name: namespace.Name, State: "Terminating"}
	for _, kind := range []schema.GroupVersionKind{
		kamajiv1alpha1.GroupVersion.WithKind("TenantControlPlane"), corev1.SchemeGroupVersion.WithKind("Secret"),
	} {
		all := apis.MetadataList(kind)
		_ = w.record(w.Reader.List(ctx, all, client.InNamespace(namespace.Name)))
		for _, o := range all.Items {
			if slices.ContainsFunc(o.Finalizers, func(name string) bool { return strings.HasPrefix(name, "finalizer.kamaji.clastix.io") }) {
				held := &Finding{Kind: kind.Kind, Name: o.Name, State: "being deleted", Message: "finalizers: " + strings.Join(o.Finalizers, ", ")}
				held.advise("Kamaji cannot remove its finalizers once the etcd is gone. If it is, remove them:",
					w.Hints.Kubectl("patch", strings.ToLower(kind.Kind), o.Name, "--type=merge", "-p", `{"metadata":{"finalizers":null}}`))
				f.because(held)
			}
		}
	}
	if len(f.Causes) == 0 {
		return nil
	}
	return f
}
