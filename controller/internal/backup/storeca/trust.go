package storeca

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups="",resources=configmaps,verbs=get;create;patch

const fieldManager = "cozy-etcd-store-ca"

// Trust gives the CA bundle to the operator's Pods. With a nil Trust, snapshots and restores need no preparation.
type Trust struct {
	Client client.Client
	Reader deps.Uncached
	// Bundle is nil if the administrator has configured none.
	Bundle *Bundle
	// Namespace is the controller's own namespace.
	Namespace string
}

// PrepareSnapshot provides the bundle for a snapshot's Pod, and gives the snapshot the settings of OperatorTLS. It
// returns a terminal error if that Pod would not trust the store.
//
// If the check itself fails, the snapshot is taken anyway. Its Pod may reach a store that the controller cannot reach,
// and a failed snapshot loses no data.
func (t *Trust) PrepareSnapshot(ctx context.Context, snapshot *etcdv1alpha2.EtcdSnapshot) error {
	destination, inS3 := backupstrategy.DestinationOf(snapshot.Spec)
	if t == nil || !inS3 {
		return nil
	}

	var err error
	if destination.TLS, err = t.OperatorTLS(ctx, snapshot.Namespace, destination.TLS); err != nil {
		return err
	}
	snapshot.Spec.Destination.S3 = new(destination.Location())

	err = t.prepare(ctx, snapshot.Namespace, etcdoperator.SnapshotAgent, destination)
	if fault.ClassOf(err) == fault.Terminal {
		return err
	}
	if err != nil {
		log.FromContext(ctx).Info("cannot determine whether the snapshot's Pod will trust the store",
			"cause", err.Error())
	}
	return nil
}

// PrepareRestore provides the bundle for the first member of a restored cluster. It returns nil only if that member
// will trust the store. A dry run writes nothing.
func (t *Trust) PrepareRestore(ctx context.Context, namespace string, from location.Source, dryRun bool) error {
	if t == nil {
		return nil
	}
	var options []client.ApplyOption
	if dryRun {
		options = append(options, client.DryRunAll)
	}

	folder := from.Folder()
	var err error
	if folder.TLS, err = t.OperatorTLS(ctx, namespace, folder.TLS); err != nil {
		return err
	}
	return t.prepare(ctx, namespace, etcdoperator.RestoreAgent, folder, options...)
}

// prepare writes the bundle's ConfigMap, and checks that an agent's Pod will trust the store. A bundle that cannot be
// mounted is an error only if the store needs the bundle.
func (t *Trust) prepare(
	ctx context.Context, namespace string, agent etcdoperator.Agent, store backupstrategy.Destination,
	options ...client.ApplyOption,
) error {
	if t.Bundle == nil {
		return nil
	}

	// mountErr says why the Pod would not get the bundle. If CannotMount knows the error, it matters only for a store
	// that needs the bundle.
	var mountErr error
	if strings.HasPrefix(store.Endpoint, "https://") {
		// The policy applies to every https endpoint, so a store with a public certificate needs the ConfigMap too.
		mountErr = t.Copy(ctx, namespace, options...)
	} else {
		// An http endpoint can turn out to need the bundle only if it redirects to https.
		mountErr = errRedirected
	}
	if mountErr != nil && !CannotMount(mountErr) {
		return mountErr
	}
	if store.TLS != (backupstrategy.StoreTLS{}) {
		return nil // The Pod does not depend on the bundle.
	}

	needed, err := t.Bundle.neededBy(ctx, store)
	if err != nil {
		return err
	}
	if !needed {
		return nil
	}

	if mountErr == nil {
		mountErr = t.checkMounted(ctx, namespace, agent, store.Endpoint)
	}
	if CannotMount(mountErr) {
		return fault.Terminalf(backupsv1alpha1.ReasonStoreUntrusted,
			"the store %s has a private CA, but %w", store.Endpoint, mountErr)
	}
	return mountErr
}

var errRedirected = errors.New(
	"it is reached through a redirect from http, and the CA bundle is mounted only for https endpoints. " +
		"Write the endpoint with https://")

// CannotMount reports whether an error is one of the known reasons why the operator's Pods do not get the bundle.
func CannotMount(err error) bool {
	for _, reason := range []error{ErrNoPolicyAPI, ErrNoPolicy, ErrNotMounted, errRedirected} {
		if errors.Is(err, reason) {
			return true
		}
	}
	return false
}

// checkMounted runs CheckMounted in the tenant's namespace. That namespace may refuse the test Pod, for example because
// the members that a restore replaces use up its quota. The check then runs in the controller's namespace, which is
// just as good: the chart's policy treats all namespaces alike.
func (t *Trust) checkMounted(ctx context.Context, namespace string, agent etcdoperator.Agent, endpoint string) error {
	err := CheckMounted(ctx, t.Client, namespace, agent, endpoint)
	if isRefusal(err) {
		return CheckMounted(ctx, t.Client, t.Namespace, agent, endpoint)
	}
	return err
}

// isRefusal reports whether the API server has rejected a write, for example because of a quota or a policy.
func isRefusal(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
}

// Copy creates or repairs the bundle's ConfigMap in a namespace. The admission policy owns the ConfigMap, so that the
// ConfigMap is deleted when the chart is uninstalled or no longer has a CA bundle. If there is no policy, Copy returns
// the error of FindPolicy.
func (t *Trust) Copy(ctx context.Context, namespace string, options ...client.ApplyOption) error {
	policy, err := FindPolicy(ctx, t.Reader)
	if err != nil {
		return err
	}

	existing := &corev1.ConfigMap{}
	err = t.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: ConfigMapName}, existing)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read ConfigMap %q: %w", ConfigMapName, err)
	}
	upToDate := existing.Data[ConfigMapKey] == t.Bundle.mounted && ownedBy(existing, policy)
	if upToDate {
		return nil
	}

	owner := metav1ac.OwnerReference().
		WithAPIVersion(policy.APIVersion).
		WithKind(policy.Kind).
		WithName(policy.Name).
		WithUID(policy.UID)
	wanted := corev1ac.ConfigMap(ConfigMapName, namespace).
		WithOwnerReferences(owner).
		WithData(map[string]string{ConfigMapKey: t.Bundle.mounted})
	applyOptions := append([]client.ApplyOption{client.FieldOwner(fieldManager), client.ForceOwnership}, options...)

	err = t.Client.Apply(ctx, wanted, applyOptions...)
	switch {
	case err == nil:
		return nil
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return nil // No Pod starts in a namespace that is being deleted, so the ConfigMap is not needed.
	case isRefusal(err):
		return fault.Terminalf(backupsv1alpha1.ReasonStoreUntrusted,
			"the store's CA bundle cannot be written for the etcd-operator's Pods: %w. "+
				"Delete ConfigMap %q if it exists, or change the quota or policy that refuses it",
			err, ConfigMapName)
	default:
		return fmt.Errorf("write ConfigMap %q: %w", ConfigMapName, err)
	}
}

// ownedBy reports whether the policy owns a ConfigMap. It also compares the API version, because the garbage collector
// cannot follow a reference to a version that is no longer served.
func ownedBy(configMap *corev1.ConfigMap, policy *metav1.PartialObjectMetadata) bool {
	for _, owner := range configMap.OwnerReferences {
		if owner.UID == policy.UID && owner.APIVersion == policy.APIVersion {
			return true
		}
	}
	return false
}
