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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// immutable is an EtcdCluster field that cannot be updated, and that only a request can change.
type immutable struct {
	path string
	// request returns the existing request, a new one without a UID, or nil if the members already match the field.
	request func(*reconcileContext, context.Context) (*opsv1alpha1.EtcdOpsRequest, error)
}

// immutables returns the immutable fields in which the spec differs from the cluster, in rollout order. A difference that no request can
// apply is left to the dry run, which rejects it.
func (p *reconcileContext) immutables() (fields []immutable) {
	if !p.state.Cluster.Started {
		return nil
	}
	want, has := p.etcd.Spec, p.cluster.Spec
	if specdiff.OtherRootSecret(want, has) != "" {
		fields = append(fields, immutable{"spec.auth", (*reconcileContext).rotation})
	}
	if class := ptr.Deref(want.Storage.StorageClassName, ""); class != "" && class != ptr.Deref(has.Storage.StorageClassName, "") {
		fields = append(fields, immutable{"spec.storage.storageClassName", (*reconcileContext).migration})
	}
	if want.TLS != nil && !equality.Semantic.DeepEqual(want.TLS, has.TLS) {
		fields = append(fields, immutable{"spec.tls", (*reconcileContext).tlsChange})
	}
	return fields
}

// keepImmutables resets those fields of the desired cluster to their live values.
func (p *reconcileContext) keepImmutables() error {
	for _, field := range p.immutables() {
		path := strings.Split(field.path, ".")
		unstructured.RemoveNestedField(p.desired.Object, path...)
		if value, has, _ := unstructured.NestedFieldNoCopy(p.live.Object, path...); has {
			if err := unstructured.SetNestedField(p.desired.Object, value, path...); err != nil {
				return err
			}
		}
	}
	return nil
}

// fieldRequest is the request for an immutable field.
type fieldRequest struct {
	path string
	*opsv1alpha1.EtcdOpsRequest
}

// observeFieldRequests finds the requests that the immutable fields need, and any obsolete request.
func (p *reconcileContext) observeFieldRequests(ctx context.Context) error {
	for _, field := range p.immutables() {
		request, err := field.request(p, ctx)
		if err != nil {
			return err
		}
		if request == nil {
			continue
		}
		if request.UID == "" { // if the EtcdCluster owned it, recreating the cluster would delete it
			request.OwnerReferences = []metav1.OwnerReference{{
				APIVersion: gitopsv1alpha1.GroupVersion.String(), Kind: "Etcd", Name: p.etcd.Name, UID: p.etcd.UID, Controller: ptr.To(true),
			}}
		}
		p.fieldRequests = append(p.fieldRequests, fieldRequest{field.path, request})
	}
	for i := range p.requests {
		if r := &p.requests[i]; p.isObsolete(r) || p.supersededScaling(r) {
			p.obsolete, p.state.Cluster.Obsolete = r, r.Name
		}
	}
	return nil
}

// isObsolete reports whether a request has not started, and is either no longer needed or was denied long enough ago to retry.
func (p *reconcileContext) isObsolete(r *opsv1alpha1.EtcdOpsRequest) bool {
	if !metav1.IsControlledBy(r, p.etcd) || r.Status.StartedAt != nil || !r.DeletionTimestamp.IsZero() {
		return false
	}
	needed := slices.ContainsFunc(p.fieldRequests, func(a fieldRequest) bool { return a.UID == r.UID })
	if r.Status.Phase == opsv1alpha1.Denied {
		return !needed || r.Status.CompletedAt != nil && p.Now().Sub(r.Status.CompletedAt.Time) >= denialTTL
	}
	return !needed && !r.Status.Phase.Terminal()
}

// setNextStep makes the request for an immutable field the next step.
func (p *reconcileContext) setNextStep(a fieldRequest) {
	step := &Step{Part: a.path, NeedsRequest: true, Policy: p.policy()}
	switch {
	case a.UID != "":
		step.Request = requestOf(a.EtcdOpsRequest)
	case recreates(a.EtcdOpsRequest):
		step.NoBackupClass = p.noBackupClass
	}
	p.state.Cluster.Next, p.request = step, a.EtcdOpsRequest
}

// rotation returns the request that changes root's password. It is named after the Secret's resource version, because a hash would
// reveal a weak password. Only the first attempt is approved automatically: a client that wrote the old password back would do so again.
func (p *reconcileContext) rotation(ctx context.Context) (*opsv1alpha1.EtcdOpsRequest, error) {
	p.state.Cluster.RootSecret = p.cluster.Spec.Auth.RootCredentialsSecretRef.Name
	other := specdiff.OtherRootSecret(p.etcd.Spec, p.cluster.Spec)
	secret, applied, err := specdiff.ComparePassword(ctx, p.Reader, p.cluster, other)
	if err != nil || applied {
		return nil, err
	}
	edit := specdiff.Edit{Type: opsv1alpha1.RotateAuth, Wanted: []any{other, secret.ResourceVersion, p.policy(), p.etcd.Generation}}
	request := edit.Request(p.cluster, p.requests...)
	if request.UID == "" && request.Name == edit.Request(p.cluster).Name && p.policy() == "" {
		autoApprove(request)
	}
	return request, nil
}
