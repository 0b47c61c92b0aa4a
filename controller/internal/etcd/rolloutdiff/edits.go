package rolloutdiff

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
	// Type is the type of request that rolls out this part.
	Type opsv1alpha1.Type
	// Wanted is the desired value in canonical form. Its JSON is hashed into request names.
	Wanted any

	// wantedByType holds the desired value of every part of the spec, whether the members have it or not.
	wantedByType map[opsv1alpha1.Type]any
}

// specPart is a part of the spec that one type of request rolls out.
type specPart struct {
	requestType opsv1alpha1.Type
	wanted      any
	// upToDate reports whether a member needs no rollout of this part.
	upToDate func(Member) bool
}

// specParts splits a spec into its parts, in rollout order. The volume and the resources come before the options,
// because a larger quota needs more of both. The version comes last.
func specParts(want etcdv1alpha2.EtcdClusterSpec) []specPart {
	return []specPart{
		{
			requestType: opsv1alpha1.VolumeExpansion,
			wanted:      want.Storage.Size,
			// A pending volume needs no expansion, because it will get the requested size.
			upToDate: func(m Member) bool { return !m.volumeProvisioned() || m.HasVolume(want.Storage.Size) },
		},
		{
			requestType: opsv1alpha1.VerticalScaling,
			wanted:      want.Resources,
			upToDate:    func(m Member) bool { return m.HasResources(want.Resources) },
		},
		{
			requestType: opsv1alpha1.Reconfigure,
			wanted:      canonicalOptionsOf(want.Options),
			upToDate:    func(m Member) bool { return m.HasOptions(want.Options) },
		},
		{
			requestType: opsv1alpha1.UpdateVersion,
			wanted:      want.Version,
			upToDate:    func(m Member) bool { return m.hasVersion(want.Version) },
		},
	}
}

// Edits returns the differences between a spec and the members, in rollout order. Values are compared by meaning, not
// by spelling.
func Edits(want etcdv1alpha2.EtcdClusterSpec, members []Member) []Edit {
	parts := specParts(want)
	wantedByType := map[opsv1alpha1.Type]any{}
	for _, part := range parts {
		wantedByType[part.requestType] = part.wanted
	}

	var edits []Edit
	for _, part := range parts {
		outdated := func(m Member) bool { return !part.upToDate(m) }
		if slices.ContainsFunc(members, outdated) {
			edits = append(edits, Edit{Type: part.requestType, Wanted: part.wanted, wantedByType: wantedByType})
		}
	}
	return edits
}

// Request returns the request that rolls out the edit. That is one of the existing requests, or a new request without
// a UID.
//
// The name of a request is derived from the cluster's UID, the type, the desired value and the number of the attempt.
// So no request is created twice, a restored cluster gets its own requests, and an edit that is reverted and repeated
// gets a new request.
//
// Request keeps returning a denied or failed request until that request is deleted, so the edit is not retried.
// worthRetrying describes the one exception.
func (e Edit) Request(
	cluster *etcdv1alpha2.EtcdCluster, existing ...opsv1alpha1.EtcdOpsRequest,
) *opsv1alpha1.EtcdOpsRequest {
	for attempt := 0; ; attempt++ {
		name := requestName(cluster, e.Type, e.Wanted, attempt)
		i := slices.IndexFunc(existing, func(r opsv1alpha1.EtcdOpsRequest) bool { return r.Name == name })
		if i < 0 {
			return e.newRequest(cluster, name)
		}

		request := &existing[i]
		completed := request.Status.Phase == opsv1alpha1.Successful || request.Status.Phase == opsv1alpha1.Skipped
		if completed || e.worthRetrying(cluster, request, existing) {
			continue // The edit is still outstanding, and gets the request of the next attempt.
		}
		return request
	}
}

// nameHashBytes is the length of the hash at the end of a request's name.
const nameHashBytes = 4

func requestName(cluster *etcdv1alpha2.EtcdCluster, requestType opsv1alpha1.Type, wanted any, attempt int) string {
	// The first attempt is hashed without its number. That must stay so, because existing requests are found by name.
	parts := []any{cluster.UID, requestType, wanted}
	if attempt > 0 {
		parts = append(parts, attempt)
	}

	raw, _ := json.Marshal(parts) // Strings, numbers and API types always encode.
	sum := sha256.Sum256(raw)
	hash := hex.EncodeToString(sum[:nameHashBytes])
	return fmt.Sprintf("%s-%s-%s", cluster.Name, strings.ToLower(string(requestType)), hash)
}

// worthRetrying reports whether another request may have caused a request's failure, and is now out of the way. The two
// must have failed in one shared rolling restart. The other request is out of the way if it was deleted, or if the spec
// no longer has its value.
func (e Edit) worthRetrying(
	cluster *etcdv1alpha2.EtcdCluster, request *opsv1alpha1.EtcdOpsRequest, existing []opsv1alpha1.EtcdOpsRequest,
) bool {
	if request.Status.Phase != opsv1alpha1.Failed {
		return false
	}

	// The carrier is the request that ran the restart. It lists the requests that shared the restart in status.carries.
	carrier := request
	if request.Status.CarriedBy != "" {
		carrier = CarrierOf(request, existing)
		if carrier == nil {
			return true // The carrier has been deleted.
		}
	}
	if carrier.Status.Phase != opsv1alpha1.Failed {
		return false
	}

	failedTogether := []opsv1alpha1.CarriedRequest{{Name: carrier.Name, UID: carrier.UID, Type: carrier.Spec.Type}}
	failedTogether = append(failedTogether, carrier.Status.Carries...)
	for _, other := range failedTogether {
		if other.UID == request.UID {
			continue
		}
		exists := slices.ContainsFunc(existing, func(r opsv1alpha1.EtcdOpsRequest) bool { return r.UID == other.UID })
		maxAttempts := len(existing) // Each attempt has a request of its own.
		if !exists || !e.stillWanted(cluster, other, maxAttempts) {
			return true
		}
	}
	return false
}

// stillWanted reports whether a request was created for the value that the spec has now. Only the hash in the request's
// name records that value, so the name is compared with the names of the first maxAttempts attempts.
func (e Edit) stillWanted(cluster *etcdv1alpha2.EtcdCluster, request opsv1alpha1.CarriedRequest, maxAttempts int) bool {
	for attempt := range maxAttempts {
		if requestName(cluster, request.Type, e.wantedByType[request.Type], attempt) == request.Name {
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

	owner := metav1.NewControllerRef(cluster, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	return &opsv1alpha1.EtcdOpsRequest{
		Namespace:       cluster.Namespace,
		Name:            name,
		Labels:          map[string]string{opsv1alpha1.LabelEdited: cluster.Name},
		Annotations:     annotations,
		OwnerReferences: []metav1.OwnerReference{*owner},
		Spec: opsv1alpha1.EtcdOpsRequestSpec{
			ClusterRef: corev1.LocalObjectReference{Name: cluster.Name},
			Type:       e.Type,
		},
	}
}
