package storeca

import (
	"context"
	"errors"
	"fmt"
	"path"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=admissionregistration.k8s.io,resources=mutatingadmissionpolicies,resourceNames=etcd-store-ca.cozy-etcd.io,verbs=get

// Names that the chart's admission policy uses too.
const (
	PolicyName    = "etcd-store-ca.cozy-etcd.io"
	ConfigMapName = "cozy-etcd-store-ca"
	ConfigMapKey  = "ca-bundle.crt"
)

const policyKind = "MutatingAdmissionPolicy"

// The reasons why the operator's Pods do not get the bundle, each with its remedy.
var (
	ErrNoPolicyAPI = errors.New("the cluster does not serve " + policyKind +
		", which mounts the CA bundle into the etcd-operator's Pods. " +
		"Use Kubernetes 1.36 or later, or enable that API and its feature gate, " +
		"and then upgrade the chart etcd-controller")
	ErrNoPolicy = errors.New(policyKind + " " + PolicyName +
		", which mounts the CA bundle into the etcd-operator's Pods, is missing. " +
		"Upgrade the chart etcd-controller")
	ErrNotMounted = errors.New(policyKind + " " + PolicyName +
		" did not mount the CA bundle into a Pod in a dry run. " +
		"Upgrade the chart etcd-controller to restore it and its binding, " +
		"and check that the API server runs the admission plugin " + policyKind)
)

// FindPolicy returns the metadata of the admission policy, in the newest API version that is served. It returns
// ErrNoPolicyAPI if no version is served, and ErrNoPolicy if the policy is missing or is being deleted.
func FindPolicy(ctx context.Context, reader client.Reader) (*metav1.PartialObjectMetadata, error) {
	served := false
	for _, version := range []string{"v1", "v1beta1", "v1alpha1"} {
		kind := schema.GroupVersionKind{Group: admissionv1.GroupName, Version: version, Kind: policyKind}
		policy := apis.Metadata(kind)
		err := reader.Get(ctx, client.ObjectKey{Name: PolicyName}, policy)
		if meta.IsNoMatchError(err) {
			continue
		}
		served = true
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read %s %s: %w", policyKind, PolicyName, err)
		}

		if policy.DeletionTimestamp.IsZero() {
			policy.SetGroupVersionKind(kind)
			return policy, nil
		}
	}

	if !served {
		return nil, ErrNoPolicyAPI
	}
	return nil, ErrNoPolicy
}

// CheckMounted returns ErrNotMounted unless the API server gives the bundle to an agent's Pod.
//
// It creates such a Pod in a dry run. That the policy exists is not enough: the policy may not be bound or enforced,
// or a webhook may undo its changes.
func CheckMounted(
	ctx context.Context, c client.Writer, namespace string, agent etcdoperator.Agent, endpoint string,
) error {
	pod := agent.Pod(namespace, endpoint)
	// Another admission policy restricts the Pods that the controller creates. It exempts dry runs with this name.
	pod.GenerateName = "cozy-etcd-ca-check-"
	if err := c.Create(ctx, pod, client.DryRunAll); err != nil {
		return fmt.Errorf("test %s %s with a dry run of a Pod in namespace %s: %w",
			policyKind, PolicyName, namespace, err)
	}

	container := agent.ContainerOf(pod)
	if container == nil || !readsBundle(container, pod.Spec.Volumes) {
		return ErrNotMounted
	}
	return nil
}

// readsBundle reports whether a container mounts the whole ConfigMap, and AWS_CA_BUNDLE names the bundle in that mount.
func readsBundle(container *corev1.Container, volumes []corev1.Volume) bool {
	file := ""
	for _, variable := range container.Env {
		if variable.Name == "AWS_CA_BUNDLE" {
			file = variable.Value // If the variable is set twice, the last value wins.
		}
	}

	for _, mount := range container.VolumeMounts {
		providesFile := mount.SubPath == "" && path.Join(mount.MountPath, ConfigMapKey) == file
		if providesFile && isBundleVolume(mount.Name, volumes) {
			return true
		}
	}
	return false
}

// isBundleVolume reports whether the named volume has all keys of the bundle's ConfigMap.
func isBundleVolume(name string, volumes []corev1.Volume) bool {
	for _, volume := range volumes {
		if volume.Name != name || volume.ConfigMap == nil {
			continue
		}
		hasAllKeys := len(volume.ConfigMap.Items) == 0
		if volume.ConfigMap.Name == ConfigMapName && hasAllKeys {
			return true
		}
	}
	return false
}
