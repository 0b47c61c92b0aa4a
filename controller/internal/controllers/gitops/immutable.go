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

// immutable is a field that the API server lets nobody change of an EtcdCluster, and that a request brings.
type immutable struct {
	path string
	// request is the one that was made, or a new one without a UID; nil where the members have what the field says.
	request func(*reconcileContext, context.Context) (*opsv1alpha1.EtcdOpsRequest, error)
}

// immutables are those in which the spec differs from the cluster, in the order in which they are brought. What no request can bring is left to the dry run, which refuses it.
func (p *reconcileContext) immutables() (fields []immutable) {
	if !p.seen.Cluster.Started {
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
		fields = append(fields, immutable{"spec.tls", (*reconcileContext).reconfiguration})
	}
	return fields
}

// keepImmutables leaves those fields of the wanted cluster as the live one has them.
func (p *reconcileContext) keepImmutables() error {
	for _, field := range p.immutables() {
		path := strings.Split(field.path, ".")
		unstructured.RemoveNestedField(p.wanted.Object, path...)
		if value, has, _ := unstructured.NestedFieldNoCopy(p.live.Object, path...); has {
			if err := unstructured.SetNestedField(p.wanted.Object, value, path...); err != nil {
				return err
			}
		}
	}
	return nil
}

// ask is the request for an immutable field.
type ask struct {
	path string
	*opsv1alpha1.EtcdOpsRequest
}

// observeAsks finds the requests that the immutable fields ask for, and one of the Etcd's that is obsolete.
func (p *reconcileContext) observeAsks(ctx context.Context) error {
	for _, field := range p.immutables() {
		request, err := field.request(p, ctx)
		if err != nil {
			return err
		}
		if request == nil {
			continue
		}
		if request.UID == "" { // the EtcdCluster must not own it: it would take the request along when it is made anew
			request.OwnerReferences = []metav1.OwnerReference{{
				APIVersion: gitopsv1alpha1.GroupVersion.String(), Kind: "Etcd", Name: p.etcd.Name, UID: p.etcd.UID, Controller: ptr.To(true),
			}}
		}
		p.asks = append(p.asks, ask{field.path, request})
	}
	for i := range p.requests {
		if r := &p.requests[i]; p.isObsolete(r) || p.supersededScaling(r) {
			p.obsolete, p.seen.Cluster.Obsolete = r, r.Name
		}
	}
	return nil
}

// isObsolete tells that a request has changed nothing, and that the spec asks for it no more, or that its denial is old enough for another attempt.
func (p *reconcileContext) isObsolete(r *opsv1alpha1.EtcdOpsRequest) bool {
	if !metav1.IsControlledBy(r, p.etcd) || r.Status.StartedAt != nil || !r.DeletionTimestamp.IsZero() {
		return false
	}
	asked := slices.ContainsFunc(p.asks, func(a ask) bool { return a.UID == r.UID })
	if r.Status.Phase == opsv1alpha1.Denied {
		return !asked || r.Status.CompletedAt != nil && p.Now().Sub(r.Status.CompletedAt.Time) >= deniedFor
	}
	return !asked && !r.Status.Phase.Terminal()
}

// observeAsk makes a request for an immutable field the next step.
func (p *reconcileContext) observeAsk(a ask) {
	step := &Step{Part: a.path, Asks: true, Mode: p.mode()}
	switch {
	case a.UID != "":
		step.Request = requestOf(a.EtcdOpsRequest)
	case recreates(a.EtcdOpsRequest):
		step.Lacks = p.noBackupClass
	}
	p.seen.Cluster.Next, p.asked = step, a.EtcdOpsRequest
}

// rotation is named after the version of the Secret: a hash of the password would give a weak one away. Only the first attempt goes by itself, as whoever has
// written the former password back would do so again.
func (p *reconcileContext) rotation(ctx context.Context) (*opsv1alpha1.EtcdOpsRequest, error) {
	p.seen.Cluster.RootSecret = p.cluster.Spec.Auth.RootCredentialsSecretRef.Name
	other := specdiff.OtherRootSecret(p.etcd.Spec, p.cluster.Spec)
	secret, arrived, err := specdiff.Password(ctx, p.Reader, p.cluster, other)
	if err != nil || arrived {
		return nil, err
	}
	edit := specdiff.Edit{Type: opsv1alpha1.RotateAuth, Wanted: []any{other, secret.ResourceVersion, p.mode(), p.etcd.Generation}}
	first, err := edit.Request(p.cluster)
	if err != nil {
		return nil, err
	}
	request, err := edit.Request(p.cluster, p.requests...)
	if err == nil && request.UID == "" && request.Name == first.Name && p.mode() == "" {
		autoApprove(request)
	}
	return request, err
}
