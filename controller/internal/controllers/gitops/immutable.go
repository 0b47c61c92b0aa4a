package gitops

import (
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// immutableField is a field of the EtcdCluster that cannot be updated. Only an EtcdOpsRequest can apply a new value.
type immutableField struct {
	path string
	// request returns the existing request for the field, or a new request that has no UID yet. It returns nil if
	// the members already match the field.
	request func(context.Context) (*opsv1alpha1.EtcdOpsRequest, error)
}

// changedImmutableFields returns the immutable fields in which the spec differs from the cluster, in rollout order.
//
// No request can remove the StorageClass or spec.tls, or change a cluster that has never started. Such differences are
// left out, so that the dry run rejects them.
func (rc *reconcileContext) changedImmutableFields() []immutableField {
	if !rc.state.Cluster.Started {
		return nil
	}
	committed, live := rc.etcd.Spec, rc.cluster.Spec

	var fields []immutableField
	// OtherRootSecret is not empty if the commit names another Secret for root's password.
	if rolloutdiff.OtherRootSecret(committed, live) != "" {
		fields = append(fields, immutableField{path: "spec.auth", request: rc.rotateAuthRequest})
	}

	committedClass := ptr.Deref(committed.Storage.StorageClassName, "")
	liveClass := ptr.Deref(live.Storage.StorageClassName, "")
	if committedClass != "" && committedClass != liveClass {
		fields = append(fields, immutableField{path: "spec.storage.storageClassName", request: rc.migrationRequest})
	}

	if committed.TLS != nil && !equality.Semantic.DeepEqual(committed.TLS, live.TLS) {
		fields = append(fields, immutableField{path: "spec.tls", request: rc.reconfigureTLSRequest})
	}
	return fields
}

// keepImmutableFields resets the changed immutable fields of the desired cluster to their live values. The dry run
// would reject them, although a request can apply them.
func (rc *reconcileContext) keepImmutableFields() error {
	for _, field := range rc.changedImmutableFields() {
		path := strings.Split(field.path, ".")
		unstructured.RemoveNestedField(rc.desired.Object, path...)

		liveValue, found, _ := unstructured.NestedFieldNoCopy(rc.live.Object, path...)
		if !found {
			continue
		}
		if err := unstructured.SetNestedField(rc.desired.Object, liveValue, path...); err != nil {
			return err
		}
	}
	return nil
}

// fieldRequest is the request for an immutable field. It has no UID if it is still to be created.
type fieldRequest struct {
	path string
	*opsv1alpha1.EtcdOpsRequest
}

// observeFieldRequests finds the requests that the immutable fields need, and any obsolete request.
func (rc *reconcileContext) observeFieldRequests(ctx context.Context) error {
	for _, field := range rc.changedImmutableFields() {
		request, err := field.request(ctx)
		if err != nil {
			return err
		}
		if request == nil {
			continue
		}
		if isNew(request) {
			// The Etcd owns the request. If the EtcdCluster owned it, recreating the cluster would delete it.
			request.OwnerReferences = []metav1.OwnerReference{{
				APIVersion: gitopsv1alpha1.GroupVersion.String(),
				Kind:       "Etcd",
				Name:       rc.etcd.Name,
				UID:        rc.etcd.UID,
				Controller: new(true),
			}}
		}
		rc.fieldRequests = append(rc.fieldRequests, fieldRequest{path: field.path, EtcdOpsRequest: request})
	}

	for i := range rc.requests {
		request := &rc.requests[i]
		if rc.isObsoleteFieldRequest(request) || rc.isSupersededScaling(request) {
			rc.obsoleteRequest = request
			rc.state.Cluster.Obsolete = request.Name
		}
	}
	return nil
}

// isObsoleteFieldRequest reports whether a request for an immutable field can be deleted. A request that has started is
// never deleted. A waiting or denied request is deleted if the spec no longer needs it. A denied request is also
// deleted once its denial has expired.
func (rc *reconcileContext) isObsoleteFieldRequest(request *opsv1alpha1.EtcdOpsRequest) bool {
	if !metav1.IsControlledBy(request, rc.etcd) {
		return false
	}
	if request.Status.StartedAt != nil || !request.DeletionTimestamp.IsZero() {
		return false
	}

	needed := slices.ContainsFunc(rc.fieldRequests, func(field fieldRequest) bool { return field.UID == request.UID })
	if request.Status.Phase == opsv1alpha1.Denied {
		return !needed || rc.denialExpired(request.Status.CompletedAt)
	}
	return !needed && !request.Status.Phase.Terminal()
}

// setNextStep makes the request for an immutable field the next step. A request that recreates the cluster needs a
// BackupClass. If such a request is still to be created, the step reports a missing class.
func (rc *reconcileContext) setNextStep(field fieldRequest) {
	request := field.EtcdOpsRequest
	step := &Step{Part: field.path, NeedsRequest: true, Policy: rc.changesPolicy()}
	if !isNew(request) {
		step.Request = requestOf(request)
	} else if recreatesCluster(request) {
		step.NoBackupClass = rc.noBackupClass
	}
	rc.state.Cluster.Next = step
	rc.nextRequest = request
}

// rotateAuthRequest returns the request that changes root's password, or nil if the cluster already has the password.
func (rc *reconcileContext) rotateAuthRequest(ctx context.Context) (*opsv1alpha1.EtcdOpsRequest, error) {
	rc.state.Cluster.RootSecret = rc.cluster.Spec.Auth.RootCredentialsSecretRef.Name

	secretName := rolloutdiff.OtherRootSecret(rc.etcd.Spec, rc.cluster.Spec)
	secret, samePassword, err := rolloutdiff.ComparePassword(ctx, rc.Uncached, rc.cluster, secretName)
	if err != nil {
		return nil, err
	}
	if samePassword {
		return nil, nil
	}

	// The request's name is derived from the Secret's resource version, because a hash of the password would reveal
	// a weak password.
	edit := rolloutdiff.Edit{
		Type:   opsv1alpha1.RotateAuth,
		Wanted: []any{secretName, secret.ResourceVersion, rc.changesPolicy(), rc.etcd.Generation},
	}
	request := edit.Request(rc.cluster, rc.requests...)
	if !isNew(request) {
		return request, nil
	}

	// Only the first attempt is approved automatically. If another is needed, a client has written the old password
	// back, and would do so again.
	firstAttempt := edit.Request(rc.cluster) // Without the existing requests, no earlier attempt is counted.
	isFirstAttempt := request.Name == firstAttempt.Name
	changesAreAutomatic := rc.changesPolicy() == ""
	if isFirstAttempt && changesAreAutomatic {
		autoApprove(request)
	}
	return request, nil
}
