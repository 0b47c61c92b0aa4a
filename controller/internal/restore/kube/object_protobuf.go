package kube

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// readProtobuf fills the object from the body of a stored protobuf value. It returns false if there is no body.
func (o *Object) readProtobuf(resource string, body message) bool {
	if body == nil {
		return false
	}
	o.readProtobufMetadata(body.child(objectMetadata))

	spec := body.child(objectSpec)
	switch resource {
	case Pods:
		o.UnfinishedPod = isUnfinishedPod(body)
	case Nodes:
		o.readProtobufNode(spec)
	case Jobs:
		o.readProtobufJob(spec, body.child(objectStatus))
	case Autoscalers:
		o.readProtobufAutoscaler(spec)
	case Volumes:
		o.readProtobufVolume(spec, body.child(objectStatus))
	case Claims:
		o.VolumeName = spec.text(claimSpecVolumeName)
	case IPAddresses:
		o.readProtobufIPAddress(spec)
	case StatefulSets:
		o.readProtobufStatefulSet(spec)
	case Services:
		o.readProtobufService(spec)
	}
	return true
}

func (o *Object) readProtobufMetadata(metadata message) {
	o.UID = metadata.text(metadataUID)
	o.HasFinalizers = metadata.child(metadataFinalizers) != nil

	if seconds := metadata.child(metadataDeletionTimestamp).integer(timestampSeconds); seconds != 0 {
		o.DeletedAt = time.Unix(seconds, 0)
	}

	for _, reference := range metadata.children(metadataOwnerReferences) {
		o.Owners = append(o.Owners, Owner{
			APIVersion: reference.text(ownerReferenceAPIVersion),
			Kind:       reference.text(ownerReferenceKind),
			Name:       reference.text(ownerReferenceName),
			UID:        reference.text(ownerReferenceUID),
			Controller: reference.integer(ownerReferenceController) != 0,
		})
	}
}

func (o *Object) readProtobufNode(spec message) {
	for _, cidr := range spec.children(nodeSpecPodCIDRs) {
		o.PodCIDRs = append(o.PodCIDRs, string(cidr))
	}
}

func (o *Object) readProtobufJob(spec, status message) {
	o.HasTTL = spec.hasInteger(jobSpecTTLSecondsAfterFinished)

	for _, condition := range status.children(jobStatusConditions) {
		if isFinalJobCondition(condition.text(jobConditionType), condition.text(jobConditionStatus)) {
			o.Finished = true
			break
		}
	}
}

func (o *Object) readProtobufAutoscaler(spec message) {
	target := spec.child(autoscalerSpecScaleTargetRef)
	if target.text(scaleTargetKind) != "StatefulSet" {
		return
	}
	o.ScaledSetName = target.text(scaleTargetName)
	o.MaxReplicas = spec.integer(autoscalerSpecMaxReplicas)
}

func (o *Object) readProtobufVolume(spec, status message) {
	claim := spec.child(volumeSpecClaimRef)
	o.Claim = claim.text(claimRefNamespace) + "/" + claim.text(claimRefName)
	o.ClaimUID = claim.text(claimRefUID)
	o.ReclaimPolicy = spec.text(volumeSpecReclaimPolicy)
	o.Phase = status.text(volumeStatusPhase)
}

func (o *Object) readProtobufIPAddress(spec message) {
	parent := spec.child(ipAddressSpecParentRef)
	if parent.text(parentRefGroup) != "" {
		return
	}
	o.Parent = keyspace.Place{Resource: parent.text(parentRefResource), Namespace: parent.text(parentRefNamespace)}
	o.ParentName = parent.text(parentRefName)
}

func (o *Object) readProtobufStatefulSet(spec message) {
	o.WhenScaled = spec.child(statefulSetSpecClaimRetention).text(claimRetentionWhenScaled)
	o.FirstOrdinal = spec.child(statefulSetSpecOrdinals).integer(ordinalsStart)
	o.Replicas = spec.integer(statefulSetSpecReplicas)
}

func (o *Object) readProtobufService(spec message) {
	o.IsLoadBalancer = spec.text(serviceSpecType) == serviceTypeLoadBalancer
	o.SelectsPods = spec.child(serviceSpecSelector) != nil && spec.text(serviceSpecType) != serviceTypeExternalName

	for _, ip := range spec.children(serviceSpecClusterIPs) {
		o.addClusterIP(string(ip))
	}
	o.addClusterIP(spec.text(serviceSpecClusterIP))

	for _, port := range spec.children(serviceSpecPorts) {
		o.addNodePort(port.integer(servicePortNodePort))
	}
	o.addNodePort(spec.integer(serviceSpecHealthCheckNodePort))
}
