package storeca

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	metav1ac "k8s.io/client-go/applyconfigurations/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// +kubebuilder:rbac:groups="",resources=configmaps,verbs=get;create;patch

const fieldManager = "cozy-etcd-store-ca"

// Trust gives the bundle to the operator's Pods. With a nil Trust, snapshots and restores need no preparation.
type Trust struct {
	Client client.Client
	Reader client.Reader // uncached
	Bundle *Bundle
	// Namespace is the controller's own.
	Namespace string
}

// PrepareSnapshot provides the bundle for a snapshot's Pod. It returns a terminal error if that Pod would not trust the store. If that
// cannot be determined, the snapshot is taken anyway: its Pod may reach a store that the controller does not, and a failure loses nothing.
func (t *Trust) PrepareSnapshot(ctx context.Context, snapshot *etcdv1alpha2.EtcdSnapshot) error {
	to, inS3 := backupstrategy.DestinationOf(snapshot.Spec)
	if t == nil || !inS3 {
		return nil
	}
	err := t.prepare(ctx, snapshot.Namespace, etcdoperator.SnapshotAgent, to)
	if err != nil && fault.ClassOf(err) != fault.Terminal {
		log.FromContext(ctx).Info("cannot determine whether the snapshot's Pod will trust the store", "cause", err.Error())
		return nil
	}
	return err
}

// PrepareRestore provides the bundle for the first member of a restored cluster, and returns nil only if that member will trust the store.
// A dry run writes nothing.
func (t *Trust) PrepareRestore(ctx context.Context, namespace string, from location.Source, dryRun bool) error {
	if t == nil {
		return nil
	}
	var options []client.ApplyOption
	if dryRun {
		options = append(options, client.DryRunAll)
	}
	return t.prepare(ctx, namespace, etcdoperator.RestoreAgent, from.Folder(), options...)
}

func (t *Trust) prepare(
	ctx context.Context, namespace string, agent etcdoperator.Agent, store backupstrategy.Destination, options ...client.ApplyOption,
) error {
	// The policy applies to every https endpoint, so a store with a public certificate needs the ConfigMap too.
	var problem error
	if strings.HasPrefix(store.Endpoint, "https://") {
		if problem = t.Copy(ctx, namespace, options...); problem != nil && !CannotMount(problem) {
			return problem
		}
	} else {
		problem = errRedirected
	}
	if needed, err := t.Bundle.neededBy(ctx, store); err != nil || !needed {
		return err
	}
	if problem == nil {
		problem = t.checkMounted(ctx, namespace, agent, store.Endpoint)
	}
	if CannotMount(problem) {
		return fault.Terminalf(backupsv1alpha1.ReasonStoreUntrusted, "the store %s has a private CA, but %w", store.Endpoint, problem)
	}
	return problem
}

var errRedirected = errors.New("it is reached through a redirect from http, and the CA bundle is mounted only for https endpoints. " +
	"Write the endpoint with https://")

// CannotMount reports whether an error says why the operator's Pods do not get the bundle.
func CannotMount(err error) bool {
	return errors.Is(err, ErrNoPolicyAPI) || errors.Is(err, ErrNoPolicy) || errors.Is(err, ErrNotMounted) || errors.Is(err, errRedirected)
}

// checkMounted uses the controller's namespace if the tenant's refuses the test Pod. Its quota may be used up by the very members that a
// restore replaces, and the chart's policy treats all namespaces alike.
func (t *Trust) checkMounted(ctx context.Context, namespace string, agent etcdoperator.Agent, endpoint string) error {
	err := CheckMounted(ctx, t.Client, namespace, agent, endpoint)
	if refused(err) {
		return CheckMounted(ctx, t.Client, t.Namespace, agent, endpoint)
	}
	return err
}

func refused(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
}

// Copy creates or repairs the ConfigMap in a namespace. The admission policy owns it, so that it is deleted with the chart or its CA
// bundle. Without the policy, Copy returns the error of FindPolicy.
func (t *Trust) Copy(ctx context.Context, namespace string, options ...client.ApplyOption) error {
	policy, err := FindPolicy(ctx, t.Reader)
	if err != nil {
		return err
	}
	existing := &corev1.ConfigMap{}
	if err := t.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: ConfigMapName}, existing); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read ConfigMap %q: %w", ConfigMapName, err)
	}
	if existing.Data[ConfigMapKey] == t.Bundle.mounted && ownedBy(existing, policy) {
		return nil
	}
	owner := metav1ac.OwnerReference().WithAPIVersion(policy.APIVersion).WithKind(policy.Kind).WithName(policy.Name).WithUID(policy.UID)
	wanted := corev1ac.ConfigMap(ConfigMapName, namespace).WithOwnerReferences(owner).
		WithData(map[string]string{ConfigMapKey: t.Bundle.mounted})
	err = t.Client.Apply(ctx, wanted, append([]client.ApplyOption{client.FieldOwner(fieldManager), client.ForceOwnership}, options...)...)
	switch {
	case err == nil, apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause): // no Pod starts in such a namespace
		return nil
	case refused(err):
		return fault.Terminalf(backupsv1alpha1.ReasonStoreUntrusted, "the store's CA bundle cannot be written for the etcd-operator's Pods: %w. "+
			"Delete ConfigMap %q if it exists, or change the quota or policy that refuses it", err, ConfigMapName)
	}
	return fmt.Errorf("write ConfigMap %q: %w", ConfigMapName, err)
}

// ownedBy also compares the API version, because the garbage collector cannot follow one that is no longer served.
func ownedBy(o *corev1.ConfigMap, policy *metav1.PartialObjectMetadata) bool {
	return slices.ContainsFunc(o.OwnerReferences, func(owner metav1.OwnerReference) bool {
		return owner.UID == policy.UID && owner.APIVersion == policy.APIVersion
	})
}
