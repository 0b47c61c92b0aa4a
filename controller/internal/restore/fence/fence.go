// Package fence makes the fences of restores visible to the admission policy that enforces them.
//
// A fence keeps an application's EtcdCluster from being created, unless it starts from a restore's staged snapshot.
// Flux or a user could otherwise create an empty one. A restore records its fence as a label on the Lease of the
// application's lock. The policy must not read Leases: every API server of the cluster would have to list them, and one
// without that permission fails its readiness check. So each fence is copied to an annotation of its Namespace, which
// any policy can read.
package fence

import (
	"context"
	"fmt"
	"maps"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch;patch

// Policy is the name of the admission policy and its binding in charts/etcd-controller.
const Policy = "etcd-restore-fence.cozy-etcd.io"

// AnnotationPrefix is followed by the name of the fenced EtcdCluster. The value is the name of the RestoreJob, a space,
// and the only snapshot from which the cluster may be created.
const AnnotationPrefix = "fence.cozy-etcd.io/"

// Refused reports whether an error is a denial by the fence.
func Refused(err error) bool { return cozystack.DeniedByPolicy(err, Policy) }

// Sync makes the annotations of a Namespace match the fences on its Leases.
func Sync(ctx context.Context, reader deps.Uncached, writer client.Writer, name string) error {
	namespace := namespaceNamed(name)
	if err := reader.Get(ctx, client.ObjectKey{Name: name}, namespace); err != nil {
		return client.IgnoreNotFound(err)
	}
	leases, err := leasesWithFence(ctx, reader, name)
	if err != nil {
		return err
	}

	annotations := annotationsFor(leases)
	for key, value := range namespace.Annotations {
		if !strings.HasPrefix(key, AnnotationPrefix) {
			annotations[key] = value
		}
	}
	if maps.Equal(annotations, namespace.Annotations) {
		return nil
	}

	// Removing the last annotation removes the whole map, so the patch must not meet a newer Namespace.
	patch := client.MergeFromWithOptions(namespace.DeepCopy(), client.MergeFromWithOptimisticLock{})
	namespace.Annotations = annotations
	if err := writer.Patch(ctx, namespace, patch); err != nil {
		return fmt.Errorf("copy the fences to Namespace %s: %w", name, err)
	}
	return nil
}

func leasesWithFence(ctx context.Context, reader client.Reader, namespace string) ([]coordinationv1.Lease, error) {
	leases := &coordinationv1.LeaseList{}
	fenced := client.MatchingLabels{lock.LabelFence: lock.LabelFenceValue}
	if err := reader.List(ctx, leases, client.InNamespace(namespace), fenced); err != nil {
		return nil, fmt.Errorf("list the Leases with a fence: %w", err)
	}
	return leases.Items, nil
}

// annotationsFor ignores Leases that no restore can have written, so that they do not block the other fences.
func annotationsFor(leases []coordinationv1.Lease) map[string]string {
	annotations := map[string]string{}
	for _, lease := range leases {
		application := lease.Annotations[lock.AnnotationApplication]
		key := AnnotationPrefix + application
		if lease.Name != lock.Name(application) || len(validation.IsQualifiedName(key)) > 0 {
			continue
		}
		job := lease.Annotations[lock.AnnotationFenceJob]
		source := lease.Annotations[lock.AnnotationFenceSource]
		annotations[key] = job + " " + source
	}
	return annotations
}

// SetForCheck fences the name of an EtcdCluster without a Lease, so the next Sync removes that fence.
func SetForCheck(ctx context.Context, c client.Writer, cluster client.ObjectKey, options ...client.PatchOption) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"check none"}}}`, AnnotationPrefix+cluster.Name)
	return c.Patch(ctx, namespaceNamed(cluster.Namespace), client.RawPatch(types.MergePatchType, patch), options...)
}

func namespaceNamed(name string) *metav1.PartialObjectMetadata {
	namespace := apis.Metadata(corev1.SchemeGroupVersion.WithKind("Namespace"))
	namespace.Name = name
	return namespace
}
