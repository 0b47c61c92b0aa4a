// Package marks keeps Cozystack's strategy for Kubernetes applications from restoring a control plane while a restore or
// a migration of this controller works on it.
//
// A mark is an annotation of the control plane's Namespace, which an admission policy can read. Each operation has its
// own. Unlike a fence, a mark is not repaired: removing it is how an administrator overrules a restore that is stuck.
//
// An operation sets its marks first, and then calls cozystack.RunningRestore. So whichever of the two restores comes
// second is either refused by the policy, or sees the other.
package marks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch;patch

// AnnotationPrefix is followed by the UID of the operation. The value has the operation's kind, its namespace/name and
// the names of the control planes, separated by spaces.
const AnnotationPrefix = "restoring.cozy-etcd.io/"

var namespaceKind = corev1.SchemeGroupVersion.WithKind("Namespace")

// Holder is the RestoreJob or EtcdOpsRequest that a mark belongs to.
type Holder struct {
	Namespace string
	lock.Claim
}

// Annotation returns the key of the holder's marks.
func (h Holder) Annotation() string { return AnnotationPrefix + string(h.UID) }

// HoldersOf returns the holders of the marks on a Namespace. The holder of an invalid mark has only a UID.
func HoldersOf(namespace metav1.Object) []Holder {
	var holders []Holder
	for key, value := range namespace.GetAnnotations() {
		uid, isMark := strings.CutPrefix(key, AnnotationPrefix)
		if !isMark {
			continue
		}
		holder := Holder{Claim: lock.Claim{UID: types.UID(uid)}}
		if words := strings.Fields(value); len(words) > 2 {
			if inNamespace, name, ok := strings.Cut(words[1], "/"); ok {
				holder.Kind, holder.Namespace, holder.Name = words[0], inNamespace, name
			}
		}
		holders = append(holders, holder)
	}
	return holders
}

// Contested returns those of the control planes that Cozystack could restore. No other needs a mark. Here and below,
// control planes are given as namespace/name.
func Contested(controlPlanes []string) []string {
	return slices.DeleteFunc(slices.Clone(controlPlanes), func(controlPlane string) bool {
		_, name, _ := strings.Cut(controlPlane, "/")
		return !strings.HasPrefix(name, cozystack.KubernetesReleasePrefix)
	})
}

// Find returns the Namespaces of the control planes that have the holder's mark, and those in which a control plane
// lacks it. A Namespace that is gone is in neither list.
func Find(
	ctx context.Context, r deps.Uncached, holder Holder, controlPlanes []string,
) (marked, unmarked []string, err error) {
	wanted := byNamespace(controlPlanes)
	namespaces, err := readNamespaces(ctx, r, NamespacesOf(controlPlanes))
	if err != nil {
		return nil, nil, fmt.Errorf("read the Namespaces of the control planes: %w", err)
	}
	for i := range namespaces {
		namespace := &namespaces[i]
		names, isWanted := wanted[namespace.Name]
		if !isWanted {
			continue
		}
		words := strings.Fields(namespace.Annotations[holder.Annotation()])
		if slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(words, name) }) {
			unmarked = append(unmarked, namespace.Name)
		} else {
			marked = append(marked, namespace.Name)
		}
	}
	return marked, unmarked, nil
}

// readNamespaces makes at most one request, and may return other Namespaces too.
func readNamespaces(ctx context.Context, r client.Reader, names []string) ([]metav1.PartialObjectMetadata, error) {
	switch len(names) {
	case 0:
		return nil, nil
	case 1:
		namespace := apis.Metadata(namespaceKind)
		if err := r.Get(ctx, client.ObjectKey{Name: names[0]}, namespace); err != nil {
			return nil, client.IgnoreNotFound(err)
		}
		return []metav1.PartialObjectMetadata{*namespace}, nil
	}
	list := apis.MetadataList(namespaceKind)
	err := r.List(ctx, list)
	return list.Items, err
}

// Set marks those of the control planes that are in the given Namespaces.
func Set(ctx context.Context, c client.Writer, holder Holder, controlPlanes, namespaces []string) error {
	names := byNamespace(controlPlanes)
	return annotate(ctx, c, holder, namespaces, func(namespace string) any {
		return fmt.Sprintf("%s %s/%s %s", holder.Kind, holder.Namespace, holder.Name, strings.Join(names[namespace], " "))
	})
}

// Remove removes the holder's marks from Namespaces.
func Remove(ctx context.Context, c client.Writer, holder Holder, namespaces ...string) error {
	return annotate(ctx, c, holder, namespaces, func(string) any { return nil })
}

// Denied reports whether the API server has refused to change a mark, so that a retry would not help.
func Denied(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
}

func annotate(ctx context.Context, c client.Writer, holder Holder, namespaces []string, value func(string) any) error {
	errs := make([]error, len(namespaces))
	members.InParallel(len(namespaces), func(i int) {
		namespace := apis.Metadata(namespaceKind)
		namespace.Name = namespaces[i]
		annotations := map[string]any{holder.Annotation(): value(namespace.Name)}
		patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": annotations}})
		if err == nil {
			err = client.IgnoreNotFound(c.Patch(ctx, namespace, client.RawPatch(types.MergePatchType, patch)))
		}
		if err != nil {
			errs[i] = fmt.Errorf("change annotation %s of Namespace %s: %w", holder.Annotation(), namespaces[i], err)
		}
	})
	return errors.Join(errs...)
}

// NamespacesOf returns the Namespaces of control planes.
func NamespacesOf(controlPlanes []string) []string {
	return slices.Sorted(maps.Keys(byNamespace(controlPlanes)))
}

func byNamespace(controlPlanes []string) map[string][]string {
	names := map[string][]string{}
	for _, controlPlane := range controlPlanes {
		namespace, name, _ := strings.Cut(controlPlane, "/")
		names[namespace] = append(names[namespace], name)
	}
	return names
}
