package gitops

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/speccheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// dryRunSpec validates the spec, and has the API server apply its defaults. It sets rc.desired if the spec is accepted.
// Otherwise it sets rc.state.Refused or rc.state.Shrinks to the explanation. No dry run is needed if the EtcdCluster
// already has the spec.
func (rc *reconcileContext) dryRunSpec(ctx context.Context) error {
	if rc.live != nil {
		if sameSpec(rc.spec, rc.cluster.Spec) {
			rc.desired = rc.live
			return nil
		}
		rc.state.Shrinks = rc.describeShrinkingVolume()
	}
	// speccheck.Invalid returns the reason why the spec is invalid, or "".
	rc.state.Refused = speccheck.Invalid(rc.spec, rc.cluster)
	if rc.state.Refused != "" || rc.state.Shrinks != "" {
		return nil
	}

	refusal, err := rc.sizeRefusal(ctx)
	if err != nil {
		return err
	}
	if refusal != "" {
		rc.state.Refused = refusal
		return nil
	}

	spec, err := rc.readRawSpec(ctx)
	if err != nil {
		return err
	}
	if err := rc.applyOverrides(spec); err != nil {
		return err
	}

	var stored *unstructured.Unstructured
	if rc.live == nil {
		stored, err = rc.dryRunCreate(ctx, spec)
	} else {
		err = rc.dryRunUpdate(ctx, spec)
		stored = rc.desired
	}
	// A rejection of the spec is reported in the status. Any other error is retried.
	if speccheck.Rejected(err) {
		rc.state.Refused = "the API server refuses this spec: " + err.Error() + rc.storageClassHint()
		rc.desired = nil
		return nil
	}
	if err != nil {
		return err
	}
	if dropped := droppedField(spec, stored, rc.live == nil); dropped != "" {
		rc.state.Refused = dropped + " is set, but the API server drops it from the EtcdCluster, " +
			"because the installed etcd-operator lacks that field. Upgrade the operator, or remove the field"
		rc.desired = nil
	}
	return nil
}

// droppedField returns the path of a field that an Etcd has, and that the API server has pruned from its EtcdCluster,
// or "". The Etcd's schema is that of the newest operator. Only a new cluster gets spec.bootstrap.
func droppedField(spec map[string]any, stored *unstructured.Unstructured, isNew bool) string {
	paths := [][]string{{"tolerations"}}
	if isNew {
		for _, name := range []string{"caSecretRef", "insecureSkipTLSVerify"} {
			paths = append(paths, []string{bootstrapField, "restore", "source", "s3", name})
		}
	}
	for _, path := range paths {
		wanted, _, _ := unstructured.NestedFieldNoCopy(spec, path...)
		list, isList := wanted.([]any)
		hasEffect := wanted != nil && wanted != false && (!isList || len(list) > 0)

		path = append([]string{"spec"}, path...)
		if _, kept, _ := unstructured.NestedFieldNoCopy(stored.Object, path...); hasEffect && !kept {
			return strings.Join(path, ".")
		}
	}
	return ""
}

// readRawSpec reads the Etcd's spec again in unstructured form, so that it has exactly the fields that are stored.
func (rc *reconcileContext) readRawSpec(ctx context.Context) (map[string]any, error) {
	raw := apis.Unstructured(gitopsv1alpha1.GroupVersion.WithKind("Etcd"))
	if err := rc.Uncached.Get(ctx, client.ObjectKeyFromObject(rc.etcd), raw); err != nil {
		return nil, fmt.Errorf("read Etcd %q: %w", rc.etcd.Name, err)
	}
	if raw.GetGeneration() != rc.etcd.Generation {
		return nil, fmt.Errorf("Etcd %q was changed after it was validated", rc.etcd.Name)
	}
	spec, _, _ := unstructured.NestedMap(raw.Object, "spec")
	return spec, nil
}

// dryRunCreate sets rc.desired to a new cluster without defaults, and returns it as the API server would store it.
func (rc *reconcileContext) dryRunCreate(ctx context.Context, spec map[string]any) (*unstructured.Unstructured, error) {
	rc.desired = rc.newCluster(spec)
	stored := rc.desired.DeepCopy()
	return stored, rc.Client.Create(ctx, stored, client.DryRunAll, fieldOwner)
}

// dryRunUpdate sets rc.desired to the live cluster with the new spec, as the API server would store it.
func (rc *reconcileContext) dryRunUpdate(ctx context.Context, spec map[string]any) error {
	rc.desired = rc.live.DeepCopy()
	if err := replaceSpec(rc.desired, rc.cluster, spec); err != nil {
		return err
	}
	if err := rc.keepImmutableFields(); err != nil {
		return err
	}
	return rc.Client.Patch(ctx, rc.desired, client.MergeFrom(rc.live), client.DryRunAll, fieldOwner)
}

// storageClassHint returns advice if the commit removes the cluster's StorageClass, and otherwise "". A class cannot be
// unset. A user runs into this by reverting the commit that first set the class.
func (rc *reconcileContext) storageClassHint() string {
	if rc.cluster == nil {
		return ""
	}
	liveClass := rc.cluster.Spec.Storage.StorageClassName
	classRemoved := liveClass != nil && rc.etcd.Spec.Storage.StorageClassName == nil
	if !classRemoved {
		return ""
	}
	return fmt.Sprintf(". Set spec.storage.storageClassName to %q, or to the class to migrate to", *liveClass)
}
