// Package etcdoperator tells what the etcd-operator that runs can do.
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
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// +kubebuilder:rbac:groups=apps,resources=deployments,verbs=get

// lastCompiledIn is the last release that has an etcdutl of etcd 3.6 compiled in. It refuses every other minor, and only after the former cluster is deleted.
var lastCompiledIn = version.MustParseSemantic("0.5.4")

// laterKind came into the operator's chart right after its restores had begun to run the etcdutl of the target's image. No other object shows that they do.
var laterKind = etcdv1alpha2.GroupVersion.WithKind("EtcdDefrag")

// Minors that the two kinds of operators restore.
var (
	minorsCompiledIn = []string{"3.6"}
	minorsOfImages   = []string{"3.5", "3.6", "3.7"}
)

// Abilities finds out which etcd minors the running operator can restore.
type Abilities struct {
	Reader client.Reader // uncached: the operator may have been upgraded, or rolled back, just now
	// Deployment of the operator; without a name nobody looks.
	Deployment types.NamespacedName
	// Kinds that the API server has.
	Kinds meta.RESTMapper
	// Otherwise is the answer where neither the tag of the Deployment's image nor the kinds tell.
	Otherwise []string
}

// Minors are the restorable etcd minors, such as 3.6.
func (a Abilities) Minors(ctx context.Context) ([]string, error) {
	d, err := a.deployment(ctx)
	if err != nil {
		return nil, err
	}
	if d == nil {
		return a.Otherwise, nil
	}
	v, err := version.ParseSemantic(tag(d.Spec.Template.Spec.Containers))
	switch {
	case err != nil:
		return a.Otherwise, nil //nolint:nilerr // a tag that is no version, or a digest alone, tells nothing
	case !v.GreaterThan(lastCompiledIn): // whatever kinds a later one has left behind
		return minorsCompiledIn, nil
	}
	_, err = a.Kinds.RESTMapping(laterKind.GroupKind(), laterKind.Version)
	switch {
	case meta.IsNoMatchError(err):
		return a.Otherwise, nil
	case err != nil:
		return nil, fmt.Errorf("look for the kind %s: %w", laterKind.Kind, err)
	}
	return minorsOfImages, nil
}

// deployment is nil where none is named or there.
func (a Abilities) deployment(ctx context.Context) (*appsv1.Deployment, error) {
	if a.Deployment.Name == "" {
		return nil, nil
	}
	d := &appsv1.Deployment{}
	err := a.Reader.Get(ctx, a.Deployment, d)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the operator's Deployment %s: %w", a.Deployment, err)
	}
	return d, nil
}

// Runs tells, as a transient fault, that no operator is there that would carry anything out. Where nobody counts its replicas, nothing is known.
func (a Abilities) Runs(ctx context.Context) error {
	d, err := a.deployment(ctx)
	if d == nil || err != nil || d.Status.ObservedGeneration == 0 || d.Status.AvailableReplicas > 0 {
		return err
	}
	return fault.Transientf(backupsv1alpha1.ReasonRecreateRefused, "the etcd-operator does not run, so nothing is deleted: it has to recreate the cluster. Deployment %s has no available replica", a.Deployment)
}

// tag is that of the operator's own container: the one whose image is called so, else the first. Others are side-cars.
func tag(containers []corev1.Container) string {
	for _, c := range containers {
		if name, tag := split(c.Image); strings.HasSuffix(name, "etcd-operator") {
			return tag
		}
	}
	if len(containers) == 0 {
		return ""
	}
	_, tag := split(containers[0].Image)
	return tag
}

// split cuts an image reference into name and tag. The colon of a registry's port comes before a slash.
func split(image string) (name, tag string) {
	image, _, _ = strings.Cut(image, "@")
	colon := strings.LastIndexByte(image, ':')
	if colon < 0 || strings.Contains(image[colon:], "/") {
		return image, ""
	}
	return image[:colon], image[colon+1:]
}
