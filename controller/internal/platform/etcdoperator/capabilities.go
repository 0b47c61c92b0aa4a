// Package etcdoperator checks that a supported etcd-operator runs, and builds Pods like the operator's for dry runs.
package etcdoperator

import (
	"context"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/version"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups=apps,resources=deployments,verbs=get

// OldestSupported is the first release of the operator that this project works with. Earlier ones restore only etcd
// 3.6, and refuse other versions when the previous cluster is already deleted.
const OldestSupported = "v0.5.6"

// markerKind identifies a supported operator whose version is unknown. Its chart has no other object that would.
var markerKind = etcdv1alpha2.GroupVersion.WithKind("EtcdDefrag")

// Capabilities inspects the running operator.
type Capabilities struct {
	Reader deps.Uncached
	// Deployment is the operator's Deployment. Its name is empty if none is configured.
	Deployment types.NamespacedName
	// Mapper looks up the kinds that the API server serves.
	Mapper meta.RESTMapper
}

// CheckSupported returns a terminal error if the operator is older than OldestSupported.
func (c Capabilities) CheckSupported(ctx context.Context) error {
	d, err := c.deployment(ctx)
	if err != nil {
		return err
	}
	// The version counts too, because a downgrade leaves the CRDs behind.
	if d != nil && isTooOld(ImageTag(d)) {
		return unsupported("its version is " + ImageTag(d))
	}

	_, err = c.Mapper.RESTMapping(markerKind.GroupKind(), markerKind.Version)
	if meta.IsNoMatchError(err) {
		return unsupported("the API server lacks its kind " + markerKind.Kind)
	}
	if err != nil {
		return fmt.Errorf("look for the kind %s: %w", markerKind.Kind, err)
	}
	return nil
}

// isTooOld reports whether an image tag is a version before OldestSupported. A suffix such as -12-gabcdef is ignored.
func isTooOld(tag string) bool {
	parsed, err := version.ParseGeneric(tag)
	return err == nil && parsed.LessThan(version.MustParseGeneric(OldestSupported))
}

func unsupported(cause string) error {
	return fault.Terminalf(backupsv1alpha1.ReasonOperatorUnsupported,
		"the etcd-operator is too old to recreate a cluster: %s. Upgrade it and its CRDs to %s or later",
		cause, OldestSupported)
}

// deployment returns nil if no Deployment is configured or found.
func (c Capabilities) deployment(ctx context.Context) (*appsv1.Deployment, error) {
	if c.Deployment.Name == "" {
		return nil, nil
	}
	d := &appsv1.Deployment{}
	err := c.Reader.Get(ctx, c.Deployment, d)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the operator's Deployment %s: %w", c.Deployment, err)
	}
	return d, nil
}

// ImageTag returns the tag of the operator's image in its Deployment, or "".
func ImageTag(d *appsv1.Deployment) string {
	_, tag := splitImage(operatorContainer(d.Spec.Template.Spec.Containers).Image)
	return tag
}

// operatorContainer returns the container whose image is named etcd-operator, or else the first one.
func operatorContainer(containers []corev1.Container) corev1.Container {
	for _, container := range containers {
		if name, _ := splitImage(container.Image); strings.HasSuffix(name, "etcd-operator") {
			return container
		}
	}
	if len(containers) == 0 {
		return corev1.Container{}
	}
	return containers[0]
}

// splitImage splits an image reference into name and tag. A colon before a slash belongs to the registry's port.
func splitImage(image string) (name, tag string) {
	image, _, _ = strings.Cut(image, "@")
	name, tag, _ = strings.CutLast(image, ":")
	if strings.Contains(tag, "/") {
		return image, ""
	}
	return name, tag
}
