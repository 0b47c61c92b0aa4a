package kube

// This file has the protobuf field numbers that the package reads or edits. They come from the files generated.proto
// in k8s.io/api and k8s.io/apimachinery. A test compares them with the struct tags in those modules.

// Protobuf encodes a map as a list of entries with these two fields.
const (
	mapEntryKey   = 1
	mapEntryValue = 2
)

// An API server wraps each stored object in an envelope of the type runtime.Unknown.
const (
	envelopeTypeMeta = 1
	envelopeRaw      = 2

	typeMetaAPIVersion = 1
)

// These fields have the same numbers in all kinds that the package reads.
const (
	objectMetadata = 1
	objectSpec     = 2
	objectStatus   = 3

	metadataUID               = 5
	metadataDeletionTimestamp = 9
	metadataLabels            = 11
	metadataOwnerReferences   = 13
	metadataFinalizers        = 14

	ownerReferenceKind       = 1
	ownerReferenceName       = 3
	ownerReferenceUID        = 4
	ownerReferenceAPIVersion = 5
	ownerReferenceController = 6

	timestampSeconds = 1
)

// Fields of a Pod.
const (
	podStatusPhase                       = 1
	podStatusConditions                  = 2
	podStatusStartTime                   = 7
	podStatusQOSClass                    = 9
	podStatusResourceClaimStatuses       = 15
	podStatusExtendedResourceClaimStatus = 18

	podConditionType = 1
)

// Fields of a Node.
const nodeSpecPodCIDRs = 7

// Fields of a Job and of a CronJob.
const (
	jobSpecActiveDeadlineSeconds   = 3
	jobSpecTTLSecondsAfterFinished = 8

	jobStatusConditions = 1
	jobStatusStartTime  = 2

	jobConditionType   = 1
	jobConditionStatus = 2

	cronJobStatusLastScheduleTime = 4
)

// Fields of a PersistentVolume and of a PersistentVolumeClaim.
const (
	volumeSpecClaimRef      = 4
	volumeSpecReclaimPolicy = 5

	volumeStatusPhase = 1

	claimRefNamespace = 2
	claimRefName      = 3
	claimRefUID       = 4

	claimSpecVolumeName = 3
)

// Fields of a StatefulSet and of a HorizontalPodAutoscaler.
const (
	statefulSetSpecReplicas       = 1
	statefulSetSpecClaimRetention = 10
	statefulSetSpecOrdinals       = 11

	claimRetentionWhenScaled = 2

	ordinalsStart = 1

	autoscalerSpecScaleTargetRef = 1
	autoscalerSpecMaxReplicas    = 3

	scaleTargetKind = 1
	scaleTargetName = 2
)

// Fields of a Service.
const (
	serviceSpecPorts               = 1
	serviceSpecSelector            = 2
	serviceSpecClusterIP           = 3
	serviceSpecType                = 4
	serviceSpecHealthCheckNodePort = 12
	serviceSpecClusterIPs          = 18

	servicePortNodePort = 5
)

// Fields of the objects that record allocated addresses: an IPAddress, a ServiceCIDR and a RangeAllocation.
const (
	ipAddressSpecParentRef = 1

	parentRefGroup     = 1
	parentRefResource  = 2
	parentRefNamespace = 3
	parentRefName      = 4

	serviceCIDRSpecCIDRs = 1

	rangeAllocationRange = 2
	rangeAllocationData  = 3
)
