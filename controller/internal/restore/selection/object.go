package selection

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// Bounds of one decoded object. Kubernetes' own types would take hundreds of bytes of memory for each two bytes of a crafted value.
const (
	maxText      = 317 // namespace/name
	maxItems     = 1000
	maxOwnerJSON = 256 << 10
)

// protobufMagic starts each value that an API server wrote as protobuf.
const protobufMagic = "k8s\x00"

// The field number and a value of a Service's spec.type.
const (
	serviceSpecType         = 4
	serviceTypeLoadBalancer = "LoadBalancer"
)

// object is what the checks read of a stored object.
type object struct {
	// opaque is true if the value is encrypted at rest, or is not an object in protobuf or JSON. Nothing else is set then.
	opaque bool

	uid        string
	apiVersion string // only of JSON
	deletedAt  time.Time
	owners     []owner
	controller string // the UID of the controlling owner
	finalizers bool

	// Of a PersistentVolume. claim is namespace/name.
	claim, claimUID, reclaimPolicy, phase string
	// Of a PersistentVolumeClaim.
	volumeName string
	// Of a Service.
	clusterIPs, nodePorts []string
	loadBalancer          bool
	// Of an IPAddress: where the object is that it is allocated to, unless that has an API group.
	parent     keyspace.Place
	parentName string
	// Of a Node.
	podCIDRs []string
	// Of a Job.
	finished, hasTTL bool
	// Of a Pod in protobuf: a kubelet has started it, and it has not ended.
	unfinishedPod bool
	// Of a HorizontalPodAutoscaler that scales a StatefulSet.
	target      string
	maxReplicas int64
	// Of a CustomResourceDefinition.
	versions []string
	kind     string
	// Of a StatefulSet: its reclaim policy for scaled-down claims, and its range of ordinals.
	whenScaled      string
	start, replicas int64
}

type owner struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Name       string `json:"name"`
	UID        string `json:"uid"`
	Controller bool   `json:"controller"`
}

func (o *object) terminating() bool { return o != nil && !o.deletedAt.IsZero() }

func (o *object) unreadable() bool { return o != nil && o.opaque }

// size estimates the memory of an object.
func (o *object) size() int {
	if o == nil {
		return 0
	}
	n := 300 + len(o.uid+o.apiVersion+o.claim+o.claimUID+o.reclaimPolicy+o.phase+o.volumeName+o.whenScaled+o.parentName+o.target+o.kind)
	for _, owner := range o.owners {
		n += 80 + len(owner.APIVersion) + len(owner.Kind) + len(owner.Name) + len(owner.UID)
	}
	for _, s := range slices.Concat(o.versions, o.clusterIPs, o.nodePorts, o.podCIDRs) {
		n += 32 + len(s)
	}
	return n
}

// Owners returns the UIDs of a stored object's owners. readable is false if it is encrypted at rest, or is not an object.
func Owners(value []byte) (uids []string, readable bool) {
	o := decode("", value)
	for _, owner := range o.owners {
		uids = append(uids, owner.UID)
	}
	return uids, !o.opaque
}

func decode(resource string, value []byte) *object {
	o := &object{}
	var valid bool
	if envelope, ok := bytes.CutPrefix(value, []byte(protobufMagic)); ok {
		valid = o.readProtobuf(resource, message(envelope).child(2))
	} else {
		valid = o.readJSON(resource, value)
	}
	if !valid || o.uid == "" || max(len(o.owners), len(o.clusterIPs), len(o.nodePorts), len(o.versions)) > maxItems {
		return &object{opaque: true}
	}
	if i := slices.IndexFunc(o.owners, func(o owner) bool { return o.Controller }); i >= 0 {
		o.controller = o.owners[i].UID
	}
	return o
}

// readProtobuf uses the field numbers of generated.proto in k8s.io/api and k8s.io/apimachinery.
func (o *object) readProtobuf(resource string, m message) bool {
	metadata, spec := m.child(1), m.child(2)
	o.uid = metadata.text(5)
	if seconds := metadata.child(9).integer(1); seconds != 0 {
		o.deletedAt = time.Unix(seconds, 0)
	}
	for _, r := range metadata.children(13) {
		o.owners = append(o.owners,
			owner{APIVersion: r.text(5), Kind: r.text(1), Name: r.text(3), UID: r.text(4), Controller: r.integer(6) != 0})
	}
	o.finalizers = metadata.child(14) != nil
	switch resource {
	case pods:
		o.unfinishedPod = isUnfinished(m)
	case nodes:
		for _, cidr := range spec.children(7) {
			o.podCIDRs = append(o.podCIDRs, string(cidr))
		}
	case jobs:
		o.finished = slices.ContainsFunc(m.child(3).children(1), func(c message) bool { return ends(c.text(1), c.text(2)) })
		o.hasTTL = spec.hasInteger(jobSpecTTLSecondsAfterFinished)
	case autoscalers:
		if target := spec.child(1); target.text(1) == "StatefulSet" {
			o.target, o.maxReplicas = target.text(2), spec.integer(3)
		}
	case volumes:
		claim := spec.child(4)
		o.claim, o.claimUID = claim.text(2)+"/"+claim.text(3), claim.text(4)
		o.reclaimPolicy, o.phase = spec.text(5), m.child(3).text(1)
	case claims:
		o.volumeName = spec.text(3)
	case ipAddresses:
		if parent := spec.child(1); parent.text(1) == "" {
			o.parent = keyspace.Place{Resource: parent.text(2), Namespace: parent.text(3)}
			o.parentName = parent.text(4)
		}
	case statefulSets:
		o.whenScaled, o.start, o.replicas = spec.child(10).text(2), spec.child(11).integer(1), spec.integer(1)
	case services:
		for _, ip := range append(spec.children(18), spec.child(3)) {
			o.addClusterIP(string(ip))
		}
		for _, port := range spec.children(1) {
			o.addNodePort(port.integer(5))
		}
		o.addNodePort(spec.integer(12))
		o.loadBalancer = spec.text(serviceSpecType) == serviceTypeLoadBalancer
	}
	return m != nil
}

// ends reports whether a condition means that a Job has finished.
func ends(condition, status string) bool {
	return status == "True" && (condition == "Complete" || condition == "Failed")
}

// jsonSpec has the fields of all specs that the checks read.
type jsonSpec struct {
	ClaimRef struct {
		Namespace string `json:"namespace"`
		Name      string `json:"name"`
		UID       string `json:"uid"`
	} `json:"claimRef"`
	ReclaimPolicy string `json:"persistentVolumeReclaimPolicy"`
	VolumeName    string `json:"volumeName"`

	Type       string   `json:"type"`
	ClusterIP  string   `json:"clusterIP"`
	ClusterIPs []string `json:"clusterIPs"`
	Ports      []struct {
		NodePort int32 `json:"nodePort"`
	} `json:"ports"`
	HealthCheckNodePort int32 `json:"healthCheckNodePort"`

	ParentRef struct {
		Group string `json:"group"`
		Name  string `json:"name"`
		keyspace.Place
	} `json:"parentRef"`

	PodCIDRs []string `json:"podCIDRs"`

	TTLSecondsAfterFinished *int32 `json:"ttlSecondsAfterFinished"`

	Target      owner `json:"scaleTargetRef"`
	MaxReplicas int64 `json:"maxReplicas"`

	Versions []struct {
		Name string `json:"name"`
	} `json:"versions"`
	Names struct {
		Kind string `json:"kind"`
	} `json:"names"`

	Replicas int32 `json:"replicas"`
	Ordinals struct {
		Start int32 `json:"start"`
	} `json:"ordinals"`
	ClaimRetention struct {
		WhenScaled string `json:"whenScaled"`
	} `json:"persistentVolumeClaimRetentionPolicy"`
}

func (o *object) readJSON(resource string, value []byte) bool {
	var common struct {
		APIVersion string `json:"apiVersion"`
		Metadata   struct {
			UID        string          `json:"uid"`
			DeletedAt  time.Time       `json:"deletionTimestamp"`
			Owners     json.RawMessage `json:"ownerReferences"`
			Finalizers json.RawMessage `json:"finalizers"`
		} `json:"metadata"`
	}
	m := &common.Metadata
	if utiljson.Unmarshal(value, &common) != nil || len(m.Owners) > maxOwnerJSON ||
		(len(m.Owners) > 0 && utiljson.Unmarshal(m.Owners, &o.owners) != nil) {
		return false
	}
	o.apiVersion, o.uid, o.deletedAt = common.APIVersion, m.UID, m.DeletedAt
	o.finalizers = bytes.ContainsRune(m.Finalizers, '"')
	switch resource {
	case volumes, claims, services, ipAddresses, statefulSets, definitions, nodes, jobs, autoscalers:
		return o.readJSONSpec(value)
	}
	return true
}

func (o *object) readJSONSpec(value []byte) bool {
	var typed struct {
		Spec   jsonSpec `json:"spec"`
		Status struct {
			Phase      string `json:"phase"`
			Conditions []struct {
				Type   string `json:"type"`
				Status string `json:"status"`
			} `json:"conditions"`
		} `json:"status"`
	}
	s := &typed.Spec
	if utiljson.Unmarshal(value, &typed) != nil || max(len(s.ClusterIPs), len(s.Ports), len(s.Versions)) > maxItems {
		return false
	}
	o.claim, o.claimUID = s.ClaimRef.Namespace+"/"+s.ClaimRef.Name, s.ClaimRef.UID
	o.reclaimPolicy, o.phase, o.volumeName = s.ReclaimPolicy, typed.Status.Phase, s.VolumeName
	o.whenScaled, o.start, o.replicas = s.ClaimRetention.WhenScaled, int64(s.Ordinals.Start), int64(s.Replicas)
	o.podCIDRs, o.parentName = s.PodCIDRs, s.ParentRef.Name
	o.loadBalancer = s.Type == serviceTypeLoadBalancer
	o.kind = s.Names.Kind
	o.hasTTL = s.TTLSecondsAfterFinished != nil
	if s.Target.Kind == "StatefulSet" {
		o.target, o.maxReplicas = s.Target.Name, s.MaxReplicas
	}
	for _, c := range typed.Status.Conditions {
		o.finished = o.finished || ends(c.Type, c.Status)
	}
	for _, ip := range append(s.ClusterIPs, s.ClusterIP) {
		o.addClusterIP(ip)
	}
	for _, port := range s.Ports {
		o.addNodePort(int64(port.NodePort))
	}
	o.addNodePort(int64(s.HealthCheckNodePort))
	if s.ParentRef.Group == "" {
		o.parent = s.ParentRef.Place
	}
	for _, version := range s.Versions {
		o.versions = append(o.versions, version.Name)
	}
	return true
}

func (o *object) addClusterIP(ip string) {
	if ip != "" && ip != "None" {
		o.clusterIPs = append(o.clusterIPs, ip)
	}
}

func (o *object) addNodePort(port int64) {
	if port != 0 {
		o.nodePorts = append(o.nodePorts, strconv.FormatInt(port, 10))
	}
}
