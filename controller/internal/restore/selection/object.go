package selection

import (
	"slices"
	"strconv"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// These limits apply to one decoded object. The package does not decode into Kubernetes' own types, because those would
// take hundreds of bytes of memory for each two bytes of a crafted value.
const (
	// maxText is the length of the longest namespace/name.
	maxText = 317
	// maxItems limits the length of a list.
	maxItems = 1000
	// maxOwnerJSON limits the bytes of the owner references in a JSON object.
	maxOwnerJSON = 256 << 10
)

// These constants estimate the memory of the parts of an object, without the text in them.
const (
	objectBytes   = 300
	ownerBytes    = 80
	listItemBytes = 32
)

const serviceTypeLoadBalancer = "LoadBalancer"

// noClaim is the value of object.claim for a volume that refers to no claim.
const noClaim = "/"

// object has the fields of a stored object that the checks read.
type object struct {
	// opaque is true if the value is encrypted at rest, or is not an object in protobuf or JSON. No other field is set
	// in that case.
	opaque bool

	uid string
	// apiVersion is set only for an object that is stored as JSON.
	apiVersion string
	deletedAt  time.Time
	owners     []owner
	// controllerUID is the UID of the controlling owner, if there is one.
	controllerUID string
	hasFinalizers bool

	// These fields describe a PersistentVolume. claim is the namespace/name of its claim, or noClaim.
	claim         string
	claimUID      string
	reclaimPolicy string
	phase         string

	// volumeName is the volume to which a PersistentVolumeClaim is bound.
	volumeName string

	// These fields describe a Service.
	clusterIPs     []string
	nodePorts      []string
	isLoadBalancer bool

	// parent and parentName identify the object to which an IPAddress is allocated. parent is empty if that object is
	// not in the core API group.
	parent     keyspace.Place
	parentName string

	// podCIDRs are the ranges from which the Pods of a Node get their IPs.
	podCIDRs []string

	// These fields describe a Job. hasTTL is true if it has ttlSecondsAfterFinished.
	finished bool
	hasTTL   bool

	// unfinishedPod is true if a kubelet has started the Pod, and the Pod has not ended. It is set only for protobuf.
	unfinishedPod bool

	// These fields describe a HorizontalPodAutoscaler. They are set only if it scales a StatefulSet.
	scaledSetName string
	maxReplicas   int64

	// These fields describe a CustomResourceDefinition.
	versions    []string
	definedKind string

	// These fields describe a StatefulSet. whenScaled is its policy for the claims of the replicas that it removes.
	whenScaled   string
	firstOrdinal int64
	replicas     int64
}

// owner is an owner reference.
type owner struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Name       string `json:"name"`
	UID        string `json:"uid"`
	Controller bool   `json:"controller"`
}

// Owners returns the UIDs of a stored object's owners. readable is false if the value is encrypted at rest, or is not
// an object.
func Owners(value []byte) (uids []string, readable bool) {
	o := decodeMetadata(value)
	for _, owner := range o.owners {
		uids = append(uids, owner.UID)
	}
	return uids, !o.opaque
}

// decode reads a stored value of a resource. It never returns nil: a value that it cannot read is an opaque object.
func decode(resource string, value []byte) *object {
	o := &object{}
	var valid bool
	if isProtobuf(value) {
		valid = o.readProtobuf(resource, bodyOf(value))
	} else {
		valid = o.readJSON(resource, value)
	}

	isObject := valid && o.uid != ""
	// A list beyond maxItems makes the object opaque. The limit does not apply to podCIDRs, so a Node with more of them
	// stays readable. The inspection counts each Pod CIDR against its own memory limit.
	longestList := max(len(o.owners), len(o.clusterIPs), len(o.nodePorts), len(o.versions))
	if !isObject || longestList > maxItems {
		return &object{opaque: true}
	}

	for _, owner := range o.owners {
		if owner.Controller {
			o.controllerUID = owner.UID
			break
		}
	}
	return o
}

// decodeMetadata reads only the fields that the objects of all resources have.
func decodeMetadata(value []byte) *object {
	return decode("", value)
}

// addClusterIP adds the IP of a Service, unless the Service is headless or has no IP.
func (o *object) addClusterIP(ip string) {
	if ip != "" && ip != "None" {
		o.clusterIPs = append(o.clusterIPs, ip)
	}
}

// addNodePort adds a node port of a Service, unless the port is unset.
func (o *object) addNodePort(port int64) {
	if port != 0 {
		o.nodePorts = append(o.nodePorts, strconv.FormatInt(port, 10))
	}
}

// terminating reports whether the object exists and is being deleted.
func (o *object) terminating() bool {
	return o != nil && !o.deletedAt.IsZero()
}

// unreadable reports whether the object exists and is opaque.
func (o *object) unreadable() bool {
	return o != nil && o.opaque
}

// readable reports whether the object exists and is not opaque.
func (o *object) readable() bool {
	return o != nil && !o.opaque
}

// hasOwners reports whether the object exists and has an owner reference.
func (o *object) hasOwners() bool {
	return o != nil && len(o.owners) > 0
}

// hasOwnerAmong reports whether one of the object's owners is in a set of UIDs.
func (o *object) hasOwnerAmong(uids map[string]bool) bool {
	return slices.ContainsFunc(o.owners, func(owner owner) bool { return uids[owner.UID] })
}

// controlledBy reports whether the object's controlling owner has one of the kinds.
func (o *object) controlledBy(kinds ...string) bool {
	for _, owner := range o.owners {
		if owner.Controller && slices.Contains(kinds, owner.Kind) {
			return true
		}
	}
	return false
}

// size estimates the memory of an object, which may be nil.
func (o *object) size() int {
	if o == nil {
		return 0
	}

	size := objectBytes
	for _, text := range []string{
		o.uid, o.apiVersion, o.claim, o.claimUID, o.reclaimPolicy, o.phase,
		o.volumeName, o.whenScaled, o.parentName, o.scaledSetName, o.definedKind,
	} {
		size += len(text)
	}
	for _, owner := range o.owners {
		size += ownerBytes + len(owner.APIVersion) + len(owner.Kind) + len(owner.Name) + len(owner.UID)
	}
	for _, item := range slices.Concat(o.versions, o.clusterIPs, o.nodePorts, o.podCIDRs) {
		size += listItemBytes + len(item)
	}
	return size
}

// isFinalJobCondition reports whether a condition means that a Job has finished.
func isFinalJobCondition(conditionType, status string) bool {
	isFinalType := conditionType == "Complete" || conditionType == "Failed"
	return isFinalType && status == "True"
}
