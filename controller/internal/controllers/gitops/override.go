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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// +kubebuilder:rbac:groups=autoscaling.cozy-etcd.io,resources=etcdautoscalers,verbs=get;list;watch

// claim is an autoscaler's hold on one field.
type claim struct {
	// wanted is nil unless the autoscaler owns the field.
	wanted *resource.Quantity
	// announced reports, without wanted, that the autoscaler is about to own it. A commit may still raise it, but not lower it.
	announced bool
	// withdrawn reports that wanted replaces a larger value that could not be rolled out.
	withdrawn bool
}

// claimsOf returns the claims of an autoscaler, which may be nil, by field.
func claimsOf(a *autoscalingv1alpha1.EtcdAutoscaler, e *gitopsv1alpha1.Etcd) map[string]claim {
	claims := map[string]claim{}
	if a == nil {
		return claims
	}
	storage, compute := a.Sections(e)
	if storage != nil {
		claims[gitopsv1alpha1.FieldSize] = claim{wanted: a.Status.Size, announced: true}
		claims[gitopsv1alpha1.FieldQuota] = claim{wanted: a.Status.Quota, announced: true}
	}
	if compute != nil {
		limit := meta.FindStatusCondition(a.Status.Conditions, autoscalingv1alpha1.ConditionMemoryLimited)
		claims[gitopsv1alpha1.FieldMemory] = claim{
			wanted: a.Status.Memory, announced: limit == nil, withdrawn: limit != nil && limit.Reason == autoscalingv1alpha1.ReasonRolloutFailed,
		}
	}
	return claims
}

// observeOverrides replaces the committed values that an autoscaler owns, or has left behind.
func (p *reconcileContext) observeOverrides(ctx context.Context) error {
	if p.state.Unreadable != "" {
		return nil
	}
	a, err := p.autoscaler(ctx)
	if err != nil {
		return err
	}
	p.spec, p.overrides = override(p.etcd, p.cluster, a)
	for _, o := range p.overrides {
		p.state.Overrides = append(p.state.Overrides, o.Message)
	}
	return nil
}

// autoscaler confirms a cached autoscaler with the API server: a commit that follows its deletion must not be ignored.
func (p *reconcileContext) autoscaler(ctx context.Context) (a *autoscalingv1alpha1.EtcdAutoscaler, err error) {
	if !p.Autoscalers {
		return nil, nil
	}
	for _, reader := range []client.Reader{p.Client, p.Reader} {
		list := &autoscalingv1alpha1.EtcdAutoscalerList{}
		if err := reader.List(ctx, list, client.InNamespace(p.etcd.Namespace)); err != nil {
			return nil, fmt.Errorf("list EtcdAutoscalers: %w", err)
		}
		if a = list.For(p.etcd.Name); a == nil {
			break
		}
	}
	return a, nil
}

// override returns the spec to roll out, and the fields in which it differs from the committed one.
func override(
	e *gitopsv1alpha1.Etcd, cluster *etcdv1alpha2.EtcdCluster, a *autoscalingv1alpha1.EtcdAutoscaler,
) (spec etcdv1alpha2.EtcdClusterSpec, overrides []gitopsv1alpha1.Override) {
	spec = *e.Spec.DeepCopy()
	claims, previous := claimsOf(a, e), e.Overridden(cluster)
	for _, f := range specdiff.Scalables {
		c, committed, value := claims[f.Name], f.Key(e.Spec), f.Bytes(cluster.Spec)
		why := "an EtcdAutoscaler set it, and it stays until a commit changes that field"
		switch {
		case c.wanted != nil:
			why = fmt.Sprintf("EtcdAutoscaler %q owns it, so commits to it are ignored", a.Name)
			if c.withdrawn || c.wanted.Value() > value {
				value = c.wanted.Value()
			}
		case previous[f.Name] == committed, c.announced && value > f.Bytes(e.Spec):
		default:
			continue
		}
		changed := spec.DeepCopy()
		if f.Set(changed, cluster.Spec, value); f.Key(*changed) == committed {
			continue
		}
		spec = *changed
		overrides = append(overrides, gitopsv1alpha1.Override{
			Field: f.Name, Committed: committed, Message: fmt.Sprintf("%s is %s instead of the committed %s: %s", f.Path,
				resource.NewQuantity(value, resource.BinarySI), resource.NewQuantity(f.Bytes(e.Spec), resource.BinarySI), why),
		})
	}
	return spec, overrides
}

// applyOverrides writes the overridden values to the Etcd's raw spec.
func (p *reconcileContext) applyOverrides(spec map[string]any) error {
	typed, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&p.spec)
	for _, o := range p.overrides {
		path := rawPaths[o.Field]
		unstructured.RemoveNestedField(spec, path...)
		if value, set, _ := unstructured.NestedFieldNoCopy(typed, path...); set && err == nil {
			err = unstructured.SetNestedField(spec, value, path...)
		}
	}
	return err
}

var rawPaths = map[string][]string{
	gitopsv1alpha1.FieldSize: {"storage", "size"}, gitopsv1alpha1.FieldQuota: {"options", "quotaBackendBytes"},
	gitopsv1alpha1.FieldMemory: {"resources"},
}

// annotateOverrides records the overrides on the cluster. That precedes the write of an autoscaler's value, which so outlives it.
func (p *reconcileContext) annotateOverrides(annotations map[string]string) {
	delete(annotations, gitopsv1alpha1.AnnotationOverridden)
	committed := map[string]string{}
	for _, o := range p.overrides {
		committed[o.Field] = o.Committed
	}
	if raw, err := json.Marshal(committed); err == nil && len(committed) > 0 { // a map of strings always encodes
		annotations[gitopsv1alpha1.AnnotationOverridden] = string(raw)
	}
}
