package storeca

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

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
	ErrNoPolicyAPI = errors.New("the cluster does not serve " + policyKind + ", which mounts the CA bundle into the etcd-operator's Pods. " +
		"Use Kubernetes 1.36 or later, or enable that API and its feature gate, and then upgrade the chart etcd-controller")
	ErrNoPolicy = errors.New(policyKind + " " + PolicyName + ", which mounts the CA bundle into the etcd-operator's Pods, is missing. " +
		"Upgrade the chart etcd-controller")
	ErrNotMounted = errors.New(policyKind + " " + PolicyName + " did not mount the CA bundle into a Pod in a dry run. " +
		"Upgrade the chart etcd-controller to restore it and its binding, and check that the API server runs the admission plugin " + policyKind)
)

// FindPolicy returns the metadata of the admission policy in the newest version that is served, or ErrNoPolicyAPI or ErrNoPolicy.
func FindPolicy(ctx context.Context, reader client.Reader) (*metav1.PartialObjectMetadata, error) {
	missing := ErrNoPolicyAPI
	for _, version := range []string{"v1", "v1beta1", "v1alpha1"} {
		kind := schema.GroupVersionKind{Group: admissionv1.GroupName, Version: version, Kind: policyKind}
		policy := apis.Metadata(kind)
		switch err := reader.Get(ctx, client.ObjectKey{Name: PolicyName}, policy); {
		case meta.IsNoMatchError(err):
		case apierrors.IsNotFound(err), err == nil && !policy.DeletionTimestamp.IsZero():
			missing = ErrNoPolicy
		case err != nil:
			return nil, fmt.Errorf("read %s %s: %w", policyKind, PolicyName, err)
		default:
			policy.SetGroupVersionKind(kind)
			return policy, nil
		}
	}
	return nil, missing
}

// CheckMounted returns ErrNotMounted unless the API server gives the bundle to an agent's Pod. It creates such a Pod in a dry run, because
// the policy's existence does not show that it is bound and enforced, or that no webhook undoes it.
func CheckMounted(ctx context.Context, c client.Writer, namespace string, agent etcdoperator.Agent, endpoint string) error {
	pod := agent.Pod(namespace, endpoint)
	pod.GenerateName = "cozy-etcd-ca-check-" // the policy that confines the controller's Pods exempts dry runs with this name
	if err := c.Create(ctx, pod, client.DryRunAll); err != nil {
		return fmt.Errorf("test %s %s with a dry run of a Pod in namespace %s: %w", policyKind, PolicyName, namespace, err)
	}
	if c := agent.ContainerOf(pod); c == nil || !readsBundle(c, pod.Spec.Volumes) {
		return ErrNotMounted
	}
	return nil
}

// readsBundle reports whether AWS_CA_BUNDLE names the bundle in a mount of the whole ConfigMap.
func readsBundle(c *corev1.Container, volumes []corev1.Volume) bool {
	file := ""
	for _, variable := range c.Env {
		if variable.Name == "AWS_CA_BUNDLE" {
			file = variable.Value // the last one wins
		}
	}
	return slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
		return m.SubPath == "" && path.Join(m.MountPath, ConfigMapKey) == file && slices.ContainsFunc(volumes, func(v corev1.Volume) bool {
			return v.Name == m.Name && v.ConfigMap != nil && v.ConfigMap.Name == ConfigMapName && len(v.ConfigMap.Items) == 0
		})
	})
}
