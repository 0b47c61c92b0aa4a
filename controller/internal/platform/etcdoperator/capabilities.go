// Package etcdoperator detects the capabilities of the running etcd-operator, and builds Pods like the operator's for
// dry runs.
package etcdoperator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/version"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups=apps,resources=deployments,verbs=get

// OldestSupported is the first release of the operator that this project works with.
var OldestSupported = version.MustParseSemantic("0.5.4")

// lastCompiledIn is the last release with etcdutl 3.6 compiled in. That release refuses to restore any other minor
// version. The refusal comes late: the previous cluster is already deleted by then.
var lastCompiledIn = version.MustParseSemantic("0.5.4")

// markerKind identifies the operators that restore with the etcdutl of the target image. The kind was added to the
// operator's chart right after that feature, and no other object shows the feature.
var markerKind = etcdv1alpha2.GroupVersion.WithKind("EtcdDefrag")

// The etcd minor versions that the older and the newer operators can restore.
var (
	minorsCompiledIn = []string{"3.6"}
	minorsOfImages   = []string{"3.5", "3.6", "3.7"}
)

// Capabilities inspects the running operator.
type Capabilities struct {
	Reader deps.Uncached
	// Deployment is the operator's Deployment. An empty name disables detection.
	Deployment types.NamespacedName
	// Mapper looks up the kinds that the API server serves.
	Mapper meta.RESTMapper
	// DefaultMinors is used if neither the image tag nor the served kinds are conclusive.
	DefaultMinors []string
}

// RestorableMinors returns the etcd minor versions that the operator can restore, such as 3.6.
func (c Capabilities) RestorableMinors(ctx context.Context) ([]string, error) {
	d, err := c.deployment(ctx)
	if err != nil {
		return nil, err
	}
	if d == nil {
		return c.DefaultMinors, nil
	}

	operatorVersion, err := version.ParseSemantic(ImageTag(d))
	switch {
	case err != nil:
		return c.DefaultMinors, nil //nolint:nilerr // the image has no version tag
	case !operatorVersion.GreaterThan(lastCompiledIn): // even if a later release left its CRDs behind
		return minorsCompiledIn, nil
	}

	served, err := c.servesMarker()
	if err != nil {
		return nil, err
	}
	if !served {
		return c.DefaultMinors, nil
	}
	return minorsOfImages, nil
}

// installsTools reports whether the operator is newer than lastCompiledIn. If its image is unknown or has no version
// tag, the served kinds decide.
func (c Capabilities) installsTools(image string) (bool, error) {
	_, tag := splitImage(image)
	if operatorVersion, err := version.ParseSemantic(tag); err == nil {
		return operatorVersion.GreaterThan(lastCompiledIn), nil
	}
	return c.servesMarker()
}

func (c Capabilities) servesMarker() (bool, error) {
	_, err := c.Mapper.RESTMapping(markerKind.GroupKind(), markerKind.Version)
	if err != nil && !meta.IsNoMatchError(err) {
		return false, fmt.Errorf("look for the kind %s: %w", markerKind.Kind, err)
	}
	return err == nil, nil
}

// CanRestore reports whether the operator can restore a cluster of an etcd version. minors is the result of
// RestorableMinors.
func CanRestore(minors []string, etcdVersion string) bool {
	return slices.ContainsFunc(minors, func(minor string) bool { return strings.HasPrefix(etcdVersion, minor+".") })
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
