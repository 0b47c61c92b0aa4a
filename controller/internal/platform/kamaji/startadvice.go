package kamaji

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// StartAdvice says how to start a cluster that an unfinished restore of Cozystack's has left stopped, or returns "" for
// any other. It is safe to follow only once all keys of the control plane are restored.
func StartAdvice(ctx context.Context, r client.Reader, tcp *kamajiv1alpha1.TenantControlPlane) (string, error) {
	state, err := RestoreStateOf(ctx, r, tcp)
	if err != nil || !state.ByCozystack {
		return "", err
	}
	stopped := QualifiedName(tcp) + " stays stopped, and counts as half restored, because a restore of Cozystack's did not finish"

	autoscaler := apis.Metadata(appsv1.SchemeGroupVersion.WithKind("Deployment"))
	err = r.Get(ctx, client.ObjectKey{Namespace: tcp.Namespace, Name: tcp.Name + "-cluster-autoscaler"}, autoscaler)
	if client.IgnoreNotFound(err) != nil {
		return stopped, fmt.Errorf("read the cluster's autoscaler: %w", err)
	}
	if restoredDisks := StoppedByCozystack(autoscaler); restoredDisks {
		return stopped + ". That restore has also removed the workers and deleted the disks. To restore the disks and " +
			`start the cluster, create a RestoreJob for the same Backup of Cozystack's, with spec.options {"etcd":false}`, nil
	}

	commands, err := startCommands(ctx, r, tcp)
	if err != nil {
		return stopped, err
	}
	return stopped + ". To start it, an administrator runs: " + commands, nil
}

// startCommands undoes what Cozystack has recorded on the KamajiControlPlane and on the HelmReleases of a cluster.
func startCommands(ctx context.Context, r client.Reader, tcp *kamajiv1alpha1.TenantControlPlane) (string, error) {
	ref := metav1.GetControllerOf(tcp)
	owner := apis.Unstructured(schema.FromAPIVersionAndKind(ref.APIVersion, ownerKind))
	if err := r.Get(ctx, client.ObjectKey{Namespace: tcp.Namespace, Name: ref.Name}, owner); err != nil {
		return "", fmt.Errorf("read %s %s: %w", ownerKind, ref.Name, err)
	}
	replicas := "null"
	if before, err := strconv.Atoi(owner.GetAnnotations()[AnnotationCozystackReplicasBefore]); err == nil {
		replicas = strconv.Itoa(before)
	}
	const patch = `kubectl -n %s patch %s %s --type=merge -p '{"metadata":{"annotations":{%q:null}},"spec":{%q:%s}}'`
	commands := fmt.Sprintf(patch,
		tcp.Namespace, "kamajicontrolplane", ref.Name, AnnotationCozystackReplicasBefore, "replicas", replicas)

	releases, err := releasesSuspendedByCozystack(ctx, r, tcp)
	if err != nil || len(releases) == 0 {
		return commands, err
	}
	return commands + " && " + fmt.Sprintf(patch,
		tcp.Namespace, "helmrelease", strings.Join(releases, " "), AnnotationCozystackSuspended, "suspend", "false"), nil
}

// releasesSuspendedByCozystack returns those of the cluster's own release and of the releases of its worker pools.
func releasesSuspendedByCozystack(
	ctx context.Context, r client.Reader, tcp *kamajiv1alpha1.TenantControlPlane,
) ([]string, error) {
	list := apis.UnstructuredList(fluxv2.GroupVersion.WithKind("HelmRelease"))
	if err := r.List(ctx, list, client.InNamespace(tcp.Namespace)); err != nil && !isAbsent(err) {
		return nil, fmt.Errorf("list HelmReleases: %w", err)
	}
	var names []string
	for i := range list.Items {
		release := &list.Items[i]
		poolOf, _, _ := unstructured.NestedString(release.Object, "spec", "values", "cluster")
		ofCluster := release.GetName() == tcp.Name || cozystack.KubernetesReleasePrefix+poolOf == tcp.Name
		if _, suspended := release.GetAnnotations()[AnnotationCozystackSuspended]; suspended && ofCluster {
			names = append(names, release.GetName())
		}
	}
	return names, nil
}
