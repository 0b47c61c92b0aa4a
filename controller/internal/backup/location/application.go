package location

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// ApplicationKind is what Cozystack's aggregated API serves.
var ApplicationKind = schema.GroupVersionKind{
	Group: backupsv1alpha1.DefaultApplicationGroup, Version: backupsv1alpha1.DefaultApplicationVersion,
	Kind: backupsv1alpha1.EtcdApplicationKind,
}

// Applications reads the application object for strategy templates. Cozystack serves only the applications that were created through its
// API. For those installed with plain Flux the object is built from the HelmRelease.
type Applications struct {
	Cached client.Reader // for unstructured HelmReleases
	Reader client.Reader // uncached
	// Apps and Flux report whether Cozystack's applications and HelmReleases are served.
	Apps, Flux bool
}

// Get returns the application, or nil if neither it nor a HelmRelease exists.
func (a Applications) Get(ctx context.Context, ref corev1.TypedLocalObjectReference, key client.ObjectKey) (map[string]any, error) {
	return a.get(ctx, ApplicationKind, ref, key)
}

func (a Applications) get(
	ctx context.Context, kind schema.GroupVersionKind, ref corev1.TypedLocalObjectReference, key client.ObjectKey,
) (map[string]any, error) {
	if a.Apps {
		u := apis.Unstructured(kind)
		err := a.Reader.Get(ctx, key, u)
		if err == nil {
			return u.Object, nil
		}
		if !apierrors.IsNotFound(err) && !meta.IsNoMatchError(err) {
			return nil, fmt.Errorf("read application %s: %w", key, err)
		}
	}
	if !a.Flux {
		return nil, nil
	}
	release := fluxv2.WholeRelease()
	if err := a.Cached.Get(ctx, key, release); apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read HelmRelease %s: %w", key, err)
	}
	given, _, err := unstructured.NestedFieldNoCopy(release.Object, "spec", "values")
	values, fits := given.(map[string]any)
	if err != nil || given != nil && !fits {
		return nil, fmt.Errorf("HelmRelease %s: spec.values is not an object", key)
	}
	return backupstrategy.Application(ref, key.Namespace, values), nil
}
