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
	// Members are the names of the members that lack it.
	Members []string
}

// Edits returns the differences between a spec and the members, in rollout order: volume and resources before options, because a larger
// quota needs more of both, and the version last. Values are compared by meaning, not by spelling.
func Edits(want etcdv1alpha2.EtcdClusterSpec, members []Member) []Edit {
	var edits []Edit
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
		edit := Edit{Type: part.what, Wanted: part.wanted}
		for _, m := range members {
			if !part.has(m) {
				edit.Members = append(edit.Members, m.Name)
			}
		}
		if len(edit.Members) > 0 {
			edits = append(edits, edit)
		}
	}
	return edits
}

// Request returns the request that rolls out the edit: one of the existing requests, or a new one without a UID.
//
// Its name is derived from the cluster's UID, the type, the desired value and the attempt. So no request is created twice, a restored
// cluster gets its own requests, and an edit that is reverted and repeated gets a new one. A denied or failed request keeps representing
// its edit until it is deleted.
func (e Edit) Request(cluster *etcdv1alpha2.EtcdCluster, existing ...opsv1alpha1.EtcdOpsRequest) (*opsv1alpha1.EtcdOpsRequest, error) {
	parts := []any{cluster.UID, e.Type, e.Wanted}
	for attempt := 1; ; attempt++ {
		raw, err := json.Marshal(parts)
		if err != nil {
			return nil, err
		}
		sum := sha256.Sum256(raw)
		name := fmt.Sprintf("%s-%s-%s", cluster.Name, strings.ToLower(string(e.Type)), hex.EncodeToString(sum[:4]))
		i := slices.IndexFunc(existing, func(r opsv1alpha1.EtcdOpsRequest) bool { return r.Name == name })
		if i < 0 {
			return e.newRequest(cluster, name), nil
		}
		if phase := existing[i].Status.Phase; phase != opsv1alpha1.Successful && phase != opsv1alpha1.Skipped {
			return &existing[i], nil
		}
		parts = append(parts[:3:3], attempt)
	}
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
