package selection

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// readProtobuf fills the object from the body of a stored protobuf value. It returns false if there is no body.
func (o *object) readProtobuf(resource string, body message) bool {
	if body == nil {
		return false
	}
	o.readProtobufMetadata(body.child(objectMetadata))

	spec := body.child(objectSpec)
	switch resource {
	case pods:
		o.unfinishedPod = isUnfinishedPod(body)
	case nodes:
		o.readProtobufNode(spec)
	case jobs:
		o.readProtobufJob(spec, body.child(objectStatus))
	case autoscalers:
		o.readProtobufAutoscaler(spec)
	case volumes:
		o.readProtobufVolume(spec, body.child(objectStatus))
	case claims:
		o.volumeName = spec.text(claimSpecVolumeName)
	case ipAddresses:
		o.readProtobufIPAddress(spec)
	case statefulSets:
		o.readProtobufStatefulSet(spec)
	case services:
		o.readProtobufService(spec)
	}
	return true
}

func (o *object) readProtobufMetadata(metadata message) {
	o.uid = metadata.text(metadataUID)
	o.hasFinalizers = metadata.child(metadataFinalizers) != nil

	if seconds := metadata.child(metadataDeletionTimestamp).integer(timestampSeconds); seconds != 0 {
		o.deletedAt = time.Unix(seconds, 0)
	}

	for _, reference := range metadata.children(metadataOwnerReferences) {
		o.owners = append(o.owners, owner{
			APIVersion: reference.text(ownerReferenceAPIVersion),
			Kind:       reference.text(ownerReferenceKind),
			Name:       reference.text(ownerReferenceName),
			UID:        reference.text(ownerReferenceUID),
			Controller: reference.integer(ownerReferenceController) != 0,
		})
	}
}

func (o *object) readProtobufNode(spec message) {
	for _, cidr := range spec.children(nodeSpecPodCIDRs) {
		o.podCIDRs = append(o.podCIDRs, string(cidr))
	}
}

func (o *object) readProtobufJob(spec, status message) {
	o.hasTTL = spec.hasInteger(jobSpecTTLSecondsAfterFinished)

	for _, condition := range status.children(jobStatusConditions) {
		if isFinalJobCondition(condition.text(jobConditionType), condition.text(jobConditionStatus)) {
			o.finished = true
			break
		}
	}
}

func (o *object) readProtobufAutoscaler(spec message) {
	target := spec.child(autoscalerSpecScaleTargetRef)
	if target.text(scaleTargetKind) != "StatefulSet" {
		return
	}
	o.scaledSetName = target.text(scaleTargetName)
	o.maxReplicas = spec.integer(autoscalerSpecMaxReplicas)
}

func (o *object) readProtobufVolume(spec, status message) {
	claim := spec.child(volumeSpecClaimRef)
	o.claim = claim.text(claimRefNamespace) + "/" + claim.text(claimRefName)
	o.claimUID = claim.text(claimRefUID)
	o.reclaimPolicy = spec.text(volumeSpecReclaimPolicy)
	o.phase = status.text(volumeStatusPhase)
}

func (o *object) readProtobufIPAddress(spec message) {
	parent := spec.child(ipAddressSpecParentRef)
	if parent.text(parentRefGroup) != "" {
		return
	}
	o.parent = keyspace.Place{Resource: parent.text(parentRefResource), Namespace: parent.text(parentRefNamespace)}
	o.parentName = parent.text(parentRefName)
}

func (o *object) readProtobufStatefulSet(spec message) {
	o.whenScaled = spec.child(statefulSetSpecClaimRetention).text(claimRetentionWhenScaled)
	o.firstOrdinal = spec.child(statefulSetSpecOrdinals).integer(ordinalsStart)
	o.replicas = spec.integer(statefulSetSpecReplicas)
}

func (o *object) readProtobufService(spec message) {
	o.isLoadBalancer = spec.text(serviceSpecType) == serviceTypeLoadBalancer

	for _, ip := range spec.children(serviceSpecClusterIPs) {
		o.addClusterIP(string(ip))
	}
	o.addClusterIP(spec.text(serviceSpecClusterIP))

	for _, port := range spec.children(serviceSpecPorts) {
		o.addNodePort(port.integer(servicePortNodePort))
	}
	o.addNodePort(spec.integer(serviceSpecHealthCheckNodePort))
}
