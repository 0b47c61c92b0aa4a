package specdiff

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// Edit is a part of the spec that has not been rolled out to every member.
type Edit struct {
	Type opsv1alpha1.Type
	// Wanted is the desired value in canonical form. Its JSON is hashed into request names.
	Wanted any

	spec map[opsv1alpha1.Type]any // the desired value of every type, whether the members have it or not
}

// Edits returns the differences between a spec and the members, in rollout order: volume and resources before options, because a larger
// quota needs more of both, and the version last. Values are compared by meaning, not by spelling.
func Edits(want etcdv1alpha2.EtcdClusterSpec, members []Member) []Edit {
	var edits []Edit
	spec := map[opsv1alpha1.Type]any{}
	for _, part := range []struct {
		what   opsv1alpha1.Type
		wanted any
		has    func(Member) bool
	}{
		{opsv1alpha1.VolumeExpansion, want.Storage.Size, func(m Member) bool { return !m.bound() || m.HasVolume(want.Storage.Size) }},
		{opsv1alpha1.VerticalScaling, want.Resources, func(m Member) bool { return m.HasResources(want.Resources) }},
		{opsv1alpha1.Reconfigure, tuningOf(want.Options), func(m Member) bool { return m.HasOptions(want.Options) }},
		{opsv1alpha1.UpdateVersion, want.Version, func(m Member) bool { return m.hasVersion(want.Version) }},
	} {
		spec[part.what] = part.wanted
		if slices.ContainsFunc(members, func(m Member) bool { return !part.has(m) }) {
			edits = append(edits, Edit{Type: part.what, Wanted: part.wanted, spec: spec})
		}
	}
	return edits
}

// Request returns the request that rolls out the edit: one of the existing requests, or a new one without a UID.
//
// Its name is derived from the cluster's UID, the type, the desired value and the attempt. So no request is created twice, a restored
// cluster gets its own requests, and an edit that is reverted and repeated gets a new one. A denied or failed request keeps representing
// its edit until it is deleted, or until a request that failed together with it is deleted or corrected.
func (e Edit) Request(cluster *etcdv1alpha2.EtcdCluster, existing ...opsv1alpha1.EtcdOpsRequest) *opsv1alpha1.EtcdOpsRequest {
	for attempt := 0; ; attempt++ {
		name := requestName(cluster, e.Type, e.Wanted, attempt)
		i := slices.IndexFunc(existing, func(r opsv1alpha1.EtcdOpsRequest) bool { return r.Name == name })
		if i < 0 {
			return e.newRequest(cluster, name)
		}
		if r := &existing[i]; r.Status.Phase != opsv1alpha1.Successful && r.Status.Phase != opsv1alpha1.Skipped &&
			!e.worthRetrying(cluster, r, existing) {
			return r
		}
	}
}

func requestName(cluster *etcdv1alpha2.EtcdCluster, t opsv1alpha1.Type, wanted any, attempt int) string {
	parts := []any{cluster.UID, t, wanted}
	if attempt > 0 {
		parts = append(parts, attempt)
	}
	raw, _ := json.Marshal(parts) // strings, numbers and API types always encode
	sum := sha256.Sum256(raw)
	return fmt.Sprintf("%s-%s-%s", cluster.Name, strings.ToLower(string(t)), hex.EncodeToString(sum[:4]))
}

// worthRetrying reports whether a request failed in a shared rolling restart, of which another part has been deleted or has a new value.
// That part may have been the cause.
func (e Edit) worthRetrying(cluster *etcdv1alpha2.EtcdCluster, r *opsv1alpha1.EtcdOpsRequest, existing []opsv1alpha1.EtcdOpsRequest) bool {
	if r.Status.Phase != opsv1alpha1.Failed {
		return false
	}
	carrier := r
	if r.Status.CarriedBy != "" {
		if carrier = CarrierOf(r, existing); carrier == nil {
			return true
		}
	}
	first := opsv1alpha1.CarriedRequest{Name: carrier.Name, UID: carrier.UID, Type: carrier.Spec.Type}
	together := append([]opsv1alpha1.CarriedRequest{first}, carrier.Status.Carries...)
	return carrier.Status.Phase == opsv1alpha1.Failed && slices.ContainsFunc(together, func(c opsv1alpha1.CarriedRequest) bool {
		exists := slices.ContainsFunc(existing, func(o opsv1alpha1.EtcdOpsRequest) bool { return o.UID == c.UID })
		return c.UID != r.UID && (!exists || !e.stillWanted(cluster, c, len(existing)))
	})
}

// stillWanted reports whether a request is one of the first attempts to roll out the value that the spec has now.
func (e Edit) stillWanted(cluster *etcdv1alpha2.EtcdCluster, c opsv1alpha1.CarriedRequest, attempts int) bool {
	for attempt := range attempts {
		if requestName(cluster, c.Type, e.spec[c.Type], attempt) == c.Name {
			return true
		}
	}
	return false
}

func (e Edit) newRequest(cluster *etcdv1alpha2.EtcdCluster, name string) *opsv1alpha1.EtcdOpsRequest {
	var annotations map[string]string
	if e.Type == opsv1alpha1.UpdateVersion {
		annotations = map[string]string{opsv1alpha1.AnnotationForVersion: fmt.Sprint(e.Wanted)}
	}
	return &opsv1alpha1.EtcdOpsRequest{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: cluster.Namespace, Name: name,
			Labels: map[string]string{opsv1alpha1.LabelEdited: cluster.Name}, Annotations: annotations,
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(cluster, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))},
		},
		Spec: opsv1alpha1.EtcdOpsRequestSpec{ClusterRef: corev1.LocalObjectReference{Name: cluster.Name}, Type: e.Type},
	}
}
