package gitops

import (
	"context"
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// +kubebuilder:rbac:groups=autoscaling.cozy-etcd.io,resources=etcdautoscalers,verbs=get;list;watch

// autoscalerClaim is what an autoscaler demands of one field of the spec.
type autoscalerClaim struct {
	// wanted is the autoscaler's value for the field. It is nil unless the autoscaler owns the field.
	wanted *resource.Quantity
	// announced matters only while wanted is nil. It means that the autoscaler is about to own the field. Until then a
	// commit may still raise the field, but not lower it.
	announced bool
	// withdrawn means that wanted replaces a larger value that could not be rolled out.
	withdrawn bool
}

// claimsOf returns an autoscaler's claims, by field. The autoscaler may be nil.
func claimsOf(autoscaler *autoscalingv1alpha1.EtcdAutoscaler, etcd *gitopsv1alpha1.Etcd) map[string]autoscalerClaim {
	claims := map[string]autoscalerClaim{}
	if autoscaler == nil {
		return claims
	}

	storage, compute := autoscaler.Sections(etcd)
	if storage != nil {
		claims[gitopsv1alpha1.FieldSize] = autoscalerClaim{wanted: autoscaler.Status.Size, announced: true}
		claims[gitopsv1alpha1.FieldQuota] = autoscalerClaim{wanted: autoscaler.Status.Quota, announced: true}
	}
	if compute != nil {
		// An autoscaler that reports MemoryLimited without a value cannot own the memory, for example because the
		// members have no memory limit. So it announces no claim.
		limited := meta.FindStatusCondition(autoscaler.Status.Conditions, autoscalingv1alpha1.ConditionMemoryLimited)
		claims[gitopsv1alpha1.FieldMemory] = autoscalerClaim{
			wanted:    autoscaler.Status.Memory,
			announced: limited == nil,
			withdrawn: limited != nil && limited.Reason == autoscalingv1alpha1.ReasonRolloutFailed,
		}
	}
	return claims
}

// observeOverrides replaces the committed values that an autoscaler owns, or has left behind. Each replacement is
// called an override. An Etcd that could not be parsed gets none, because its committed values may be missing.
func (rc *reconcileContext) observeOverrides(ctx context.Context) error {
	if rc.state.Unreadable != "" {
		return nil
	}
	autoscaler, err := rc.findAutoscaler(ctx)
	if err != nil {
		return err
	}

	rc.spec, rc.overrides = overrideSpec(rc.etcd, rc.cluster, autoscaler)
	for _, override := range rc.overrides {
		rc.state.Overrides = append(rc.state.Overrides, override.Message)
	}
	return nil
}

// findAutoscaler returns the Etcd's autoscaler, or nil. If the cache has an autoscaler, the API server is asked too.
// The autoscaler may just have been deleted, and its stale copy would override the next commit.
func (rc *reconcileContext) findAutoscaler(ctx context.Context) (*autoscalingv1alpha1.EtcdAutoscaler, error) {
	if !rc.Autoscalers {
		return nil, nil
	}
	cached, err := rc.readAutoscaler(ctx, rc.Client)
	if err != nil {
		return nil, err
	}
	if cached == nil {
		return nil, nil
	}
	return rc.readAutoscaler(ctx, rc.Uncached)
}

func (rc *reconcileContext) readAutoscaler(
	ctx context.Context, reader client.Reader,
) (*autoscalingv1alpha1.EtcdAutoscaler, error) {
	list := &autoscalingv1alpha1.EtcdAutoscalerList{}
	if err := reader.List(ctx, list, client.InNamespace(rc.etcd.Namespace)); err != nil {
		return nil, fmt.Errorf("list EtcdAutoscalers: %w", err)
	}
	return list.For(rc.etcd.Name), nil
}

// overrideSpec returns the spec to roll out, and the fields in which it differs from the committed spec. The
// autoscaler may be nil.
func overrideSpec(
	etcd *gitopsv1alpha1.Etcd, cluster *etcdv1alpha2.EtcdCluster, autoscaler *autoscalingv1alpha1.EtcdAutoscaler,
) (spec etcdv1alpha2.EtcdClusterSpec, overrides []gitopsv1alpha1.Override) {
	spec = *etcd.Spec.DeepCopy()
	claims := claimsOf(autoscaler, etcd)
	// A field's key is its value as a canonical string. overriddenBefore maps each field that is already overridden to
	// the key of the committed value that was replaced.
	overriddenBefore := etcd.Overridden(cluster)

	for _, field := range rolloutdiff.Scalables {
		claim := claims[field.Name]
		committedKey := field.Key(etcd.Spec)
		committedBytes := field.Bytes(etcd.Spec)
		liveBytes := field.Bytes(cluster.Spec)

		owned := claim.wanted != nil
		// An override outlives its autoscaler, until a commit changes the field.
		leftBehind := overriddenBefore[field.Name] == committedKey
		lowersAnnouncedField := claim.announced && committedBytes < liveBytes
		overridden := owned || leftBehind || lowersAnnouncedField
		if !overridden {
			continue
		}

		// The field keeps the cluster's value, unless the autoscaler wants more or has withdrawn that value.
		bytes := liveBytes
		why := "an EtcdAutoscaler set it, and it stays until a commit changes that field"
		if owned {
			why = fmt.Sprintf("EtcdAutoscaler %q owns it, so commits to it are ignored", autoscaler.Name)
			if claim.withdrawn || claim.wanted.Value() > liveBytes {
				bytes = claim.wanted.Value()
			}
		}

		changed := spec.DeepCopy()
		field.Set(changed, cluster.Spec, bytes)
		if sameAsCommitted := field.Key(*changed) == committedKey; sameAsCommitted {
			continue
		}

		spec = *changed
		overrides = append(overrides, gitopsv1alpha1.Override{
			Field:     field.Name,
			Committed: committedKey,
			Message: fmt.Sprintf("%s is %s instead of the committed %s: %s",
				field.Path,
				resource.NewQuantity(bytes, resource.BinarySI),
				resource.NewQuantity(committedBytes, resource.BinarySI),
				why),
		})
	}
	return spec, overrides
}

// overridePaths maps each field that an autoscaler can own to its path in an unstructured spec.
var overridePaths = map[string][]string{
	gitopsv1alpha1.FieldSize:   {"storage", "size"},
	gitopsv1alpha1.FieldQuota:  {"options", "quotaBackendBytes"},
	gitopsv1alpha1.FieldMemory: {"resources"},
}

// applyOverrides copies the overridden values from rc.spec to the Etcd's unstructured spec.
func (rc *reconcileContext) applyOverrides(rawSpec map[string]any) error {
	overriddenSpec, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&rc.spec)
	if err != nil {
		return err
	}

	for _, override := range rc.overrides {
		path := overridePaths[override.Field]
		unstructured.RemoveNestedField(rawSpec, path...)

		value, found, _ := unstructured.NestedFieldNoCopy(overriddenSpec, path...)
		if !found {
			continue
		}
		if err := unstructured.SetNestedField(rawSpec, value, path...); err != nil {
			return err
		}
	}
	return nil
}

// annotateOverrides records the overrides in the cluster's annotations. The rules write these annotations before they
// write an autoscaler's value to the spec. So the value stays even if the autoscaler is deleted right afterwards.
func (rc *reconcileContext) annotateOverrides(annotations map[string]string) {
	delete(annotations, gitopsv1alpha1.AnnotationOverridden)
	if len(rc.overrides) == 0 {
		return
	}

	committed := map[string]string{}
	for _, override := range rc.overrides {
		committed[override.Field] = override.Committed
	}
	encoded, _ := json.Marshal(committed) // A map of strings always encodes.
	annotations[gitopsv1alpha1.AnnotationOverridden] = string(encoded)
}
