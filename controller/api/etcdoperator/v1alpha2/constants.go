package v1alpha2

// Labels that the operator sets on the objects that it creates.
const (
	// LabelCluster is on members, Pods, PVCs, Services and also on the Jobs of snapshots and their Pods.
	LabelCluster = "etcd-operator.cozystack.io/cluster"
	// LabelRole is set only on the Pods of voters.
	LabelRole = "etcd-operator.cozystack.io/role"
	// RoleVoter is the only value of LabelRole.
	RoleVoter = "voter"
	// LabelName, LabelInstance, LabelComponent and LabelManagedBy are Kubernetes' recommended ones.
	LabelName      = "app.kubernetes.io/name"
	LabelInstance  = "app.kubernetes.io/instance"
	LabelComponent = "app.kubernetes.io/component"
	LabelManagedBy = "app.kubernetes.io/managed-by"
	// NameEtcd and ManagedByOperator are the values of LabelName and LabelManagedBy.
	NameEtcd          = "etcd"
	ManagedByOperator = "etcd-operator"
)

// MemberCleanupFinalizer removes a deleted EtcdMember from etcd.
const MemberCleanupFinalizer = "etcd-operator.cozystack.io/member-cleanup"

// AnnotationAllowMemberDeletion set to "true" on an EtcdMember exempts it from the admission policy of newer operator charts.
const AnnotationAllowMemberDeletion = "etcd-operator.cozystack.io/allow-deletion"

// Condition types of an EtcdCluster.
const (
	ConditionAvailable   = "Available"
	ConditionProgressing = "Progressing"
	ConditionDegraded    = "Degraded"
)

// Condition types of EtcdMember and EtcdSnapshot.
const (
	ConditionReady = "Ready"
	// ConditionVersionDrifted means that a member runs a different version than its spec.
	ConditionVersionDrifted = "VersionDrifted"
)

// Reasons of Available.
const (
	// ReasonClusterDiscovered is reported with status True before any member is ready.
	ReasonClusterDiscovered         = "ClusterDiscovered"
	ReasonQuorumHealthy             = "QuorumHealthy"
	ReasonQuorumAvailable           = "QuorumAvailable"
	ReasonQuorumLost                = "QuorumLost"
	ReasonPaused                    = "Paused"
	ReasonClusterUnreachable        = "ClusterUnreachable"
	ReasonBootstrapFailed           = "BootstrapFailed"
	ReasonDeadlineExceeded          = "DeadlineExceeded"
	ReasonAuthRequiredNotConfigured = "AuthRequiredNotConfigured"
)

// Reasons of Progressing.
const (
	ReasonInitialSnapshot = "InitialSnapshot"
	ReasonWaitingForSeed  = "WaitingForSeed"
	ReasonSpecChanged     = "SpecChanged"
	ReasonReconciled      = "Reconciled"
)

// ReasonMembersUnhealthy is a reason of Degraded.
const ReasonMembersUnhealthy = "MembersUnhealthy"

// Reasons of an EtcdMember's conditions.
const (
	ReasonPodReady        = "PodReady"
	ReasonPodNotReady     = "PodNotReady"
	ReasonVersionMismatch = "VersionMismatch"
)

// Reasons of an EtcdSnapshot's Ready.
const (
	ReasonJobCreated       = "JobCreated"
	ReasonJobRunning       = "JobRunning"
	ReasonJobFailed        = "JobFailed"
	ReasonClusterNotFound  = "ClusterNotFound"
	ReasonSnapshotStored   = "SnapshotStored"
	ReasonSnapshotJobLost  = "SnapshotJobLost"
	ReasonAuthLatchTimeout = "AuthLatchTimeout"
)

// Keys of a Secret with S3 credentials.
const (
	AccessKeyIDKey     = "AWS_ACCESS_KEY_ID"
	SecretAccessKeyKey = "AWS_SECRET_ACCESS_KEY" //nolint:gosec // the name of a key
)

// AnnotationTrafficDistribution on an EtcdCluster sets spec.trafficDistribution of its client Service, from operator
// v0.6.0 on.
const AnnotationTrafficDistribution = "etcd-operator.cozystack.io/client-service-traffic-distribution"
