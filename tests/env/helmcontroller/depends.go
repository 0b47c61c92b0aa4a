package helmcontroller

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// dependencyInterval is how often a release rechecks its dependencies. The real helm-controller uses 30 seconds.
const dependencyInterval = 500 * time.Millisecond

// dependencies returns an error if a release in spec.dependsOn is not ready. readyExpr is not implemented.
func (c *Controller) dependencies(ctx context.Context, hr *fluxv2.HelmRelease) error {
	raw := fluxv2.WholeRelease() // the Go type has only the fields that the product reads
	if err := c.client.Get(ctx, client.ObjectKeyFromObject(hr), raw); err != nil {
		return err
	}
	list, _, err := unstructured.NestedSlice(raw.Object, "spec", "dependsOn")
	if err != nil {
		return err
	}

	for _, item := range list {
		ref, _ := item.(map[string]any)
		name, _ := ref["name"].(string)
		key := types.NamespacedName{Namespace: hr.Namespace, Name: name}
		if ns, _ := ref["namespace"].(string); ns != "" {
			key.Namespace = ns
		}
		other := &fluxv2.HelmRelease{}
		if err := c.client.Get(ctx, key, other); err != nil {
			return fmt.Errorf("unable to get '%s' dependency: %w", key, err)
		}
		if other.Status.ObservedGeneration != other.Generation || !ready(other) {
			return fmt.Errorf("dependency '%s' is not ready", key)
		}
	}
	return nil
}
