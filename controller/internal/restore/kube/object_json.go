package kube

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// jsonHeader has the fields that the checks read from an object of any resource. Its lists stay encoded, because
// decoding a very long list would take much memory.
type jsonHeader struct {
	APIVersion string `json:"apiVersion"`
	Metadata   struct {
		UID        string         `json:"uid"`
		DeletedAt  time.Time      `json:"deletionTimestamp"`
		Owners     jsontext.Value `json:"ownerReferences"`
		Finalizers jsontext.Value `json:"finalizers"`
	} `json:"metadata"`
}

// jsonSpec combines the fields that the checks read from the specs of different kinds.
type jsonSpec struct {
	// Fields of a PersistentVolume.
	ClaimRef struct {
		Namespace string `json:"namespace"`
		Name      string `json:"name"`
		UID       string `json:"uid"`
	} `json:"claimRef"`
	ReclaimPolicy string `json:"persistentVolumeReclaimPolicy"`

	// Fields of a PersistentVolumeClaim.
	VolumeName string `json:"volumeName"`

	// Fields of a Service.
	Type       string   `json:"type"`
	ClusterIP  string   `json:"clusterIP"`
	ClusterIPs []string `json:"clusterIPs"`
	Ports      []struct {
		NodePort int32 `json:"nodePort"`
	} `json:"ports"`
	HealthCheckNodePort int32 `json:"healthCheckNodePort"`

	// Fields of an IPAddress.
	ParentRef struct {
		Group string `json:"group"`
		Name  string `json:"name"`
		keyspace.Place
	} `json:"parentRef"`

	// Fields of a Node.
	PodCIDRs []string `json:"podCIDRs"`

	// Fields of a Job.
	TTLSecondsAfterFinished *int32 `json:"ttlSecondsAfterFinished"`

	// Fields of a HorizontalPodAutoscaler.
	Target      Owner `json:"scaleTargetRef"`
	MaxReplicas int64 `json:"maxReplicas"`

	// Fields of a CustomResourceDefinition.
	Versions []struct {
		Name    string `json:"name"`
		Storage bool   `json:"storage"`
	} `json:"versions"`
	Names struct {
		Kind string `json:"kind"`
	} `json:"names"`

	// Fields of a StatefulSet.
	Replicas int32 `json:"replicas"`
	Ordinals struct {
		Start int32 `json:"start"`
	} `json:"ordinals"`
	ClaimRetention struct {
		WhenScaled string `json:"whenScaled"`
	} `json:"persistentVolumeClaimRetentionPolicy"`
}

// jsonStatus combines the stored versions of a CRD, the phase of a PersistentVolume and the conditions of a Job or CRD.
type jsonStatus struct {
	StoredVersions []string `json:"storedVersions"`

	Phase      string `json:"phase"`
	Conditions []struct {
		Type   string `json:"type"`
		Status string `json:"status"`
	} `json:"conditions"`
}

// unmarshalJSON accepts what an API server accepts, and matches names by case as it does. It skips the fields that the
// target lacks several times faster than Kubernetes' decoder, which matters while a control plane is stopped.
func unmarshalJSON(value []byte, target any) error {
	return json.Unmarshal(value, target, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// readJSON fills the object from a stored JSON value. It returns false if the value is invalid or exceeds a limit.
func (o *Object) readJSON(resource string, value []byte) bool {
	var header jsonHeader
	if err := unmarshalJSON(value, &header); err != nil {
		return false
	}

	metadata := &header.Metadata
	if len(metadata.Owners) > maxOwnerJSON {
		return false
	}
	if len(metadata.Owners) > 0 {
		if err := unmarshalJSON(metadata.Owners, &o.Owners); err != nil {
			return false
		}
	}

	o.APIVersion = header.APIVersion
	o.UID = metadata.UID
	o.DeletedAt = metadata.DeletedAt
	// A list of strings contains a quotation mark unless it is empty or null.
	o.HasFinalizers = bytes.ContainsRune(metadata.Finalizers, '"')

	switch resource {
	case Volumes, Claims, Services, IPAddresses, StatefulSets, Definitions, Nodes, Jobs, Autoscalers:
		return o.readJSONSpecAndStatus(value)
	}
	return true
}

// readJSONSpecAndStatus fills the fields of all kinds at once, because a value lacks the fields of the other kinds.
func (o *Object) readJSONSpecAndStatus(value []byte) bool {
	var body struct {
		Spec   jsonSpec   `json:"spec"`
		Status jsonStatus `json:"status"`
	}
	if err := unmarshalJSON(value, &body); err != nil {
		return false
	}

	spec := &body.Spec
	longestList := max(len(spec.ClusterIPs), len(spec.Ports), len(spec.Versions), len(body.Status.StoredVersions))
	if longestList > MaxItems {
		return false
	}

	o.Claim = spec.ClaimRef.Namespace + "/" + spec.ClaimRef.Name
	o.ClaimUID = spec.ClaimRef.UID
	o.ReclaimPolicy = spec.ReclaimPolicy
	o.Phase = body.Status.Phase
	o.VolumeName = spec.VolumeName

	o.WhenScaled = spec.ClaimRetention.WhenScaled
	o.FirstOrdinal = int64(spec.Ordinals.Start)
	o.Replicas = int64(spec.Replicas)
	if spec.Target.Kind == "StatefulSet" {
		o.ScaledSetName = spec.Target.Name
		o.MaxReplicas = spec.MaxReplicas
	}

	o.PodCIDRs = spec.PodCIDRs

	o.HasTTL = spec.TTLSecondsAfterFinished != nil
	for _, condition := range body.Status.Conditions {
		if isFinalJobCondition(condition.Type, condition.Status) {
			o.Finished = true
		}
	}

	o.readJSONService(spec)

	o.ParentName = spec.ParentRef.Name
	if spec.ParentRef.Group == "" {
		o.Parent = spec.ParentRef.Place
	}

	o.readJSONDefinition(spec, &body.Status)
	return true
}

func (o *Object) readJSONDefinition(spec *jsonSpec, status *jsonStatus) {
	migrating := false
	for _, condition := range status.Conditions {
		if condition.Type == "StorageMigrating" {
			migrating = condition.Status == "True"
		}
	}

	o.DefinedKind = spec.Names.Kind
	for _, version := range spec.Versions {
		o.Versions = append(o.Versions, version.Name)
		if slices.Contains(status.StoredVersions, version.Name) {
			o.StoredVersions = append(o.StoredVersions, version.Name)
		}
		if migrating && version.Storage {
			o.MigratingTo = version.Name
		}
	}
}

func (o *Object) readJSONService(spec *jsonSpec) {
	o.IsLoadBalancer = spec.Type == serviceTypeLoadBalancer

	for _, ip := range spec.ClusterIPs {
		o.addClusterIP(ip)
	}
	o.addClusterIP(spec.ClusterIP)

	for _, port := range spec.Ports {
		o.addNodePort(int64(port.NodePort))
	}
	o.addNodePort(int64(spec.HealthCheckNodePort))
}
