package v1alpha1

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// Finalizer blocks the deletion of a request until the member that it is changing is healthy again.
const Finalizer = "cozy-etcd.io/ops-request"

// AnnotationUnderWay is set on an EtcdMember whose restart is in progress. It holds the request and the member's
// previous settings.
const AnnotationUnderWay = "cozy-etcd.io/under-way"

// AnnotationChanges on an EtcdCluster defines how edits of its spec are rolled out to the running members.
const (
	AnnotationChanges = "cozy-etcd.io/changes"
	ChangesAutomatic  = "Automatic" // without approval
	ChangesManual     = "Manual"    // after approval
	ChangesOff        = "Off"       // never
)

// LabelEdited is set on the requests that the controller creates for an edit or a commit. Its value is the name of the
// EtcdCluster.
const LabelEdited = "cozy-etcd.io/edited-cluster"

// AnnotationApproved approves a request that has LabelEdited, unless its value is "false", "no", "off" or "0".
const AnnotationApproved = "cozy-etcd.io/approved"

// AnnotationPodMissing is set on an EtcdMember while it has no Pod. It holds the cause.
const AnnotationPodMissing = "cozy-etcd.io/pod-missing"

// AnnotationSkipPodDryRun set to "true" on an EtcdCluster turns off the dry runs that precede a disruption, except that
// of the recreated EtcdCluster. Use it if an admission policy lets only the etcd-operator create a member's objects.
const AnnotationSkipPodDryRun = "cozy-etcd.io/skip-pod-dry-run"

// AnnotationRotatedBy on the Secret of spec.auth is the UID of the request that set its password.
const AnnotationRotatedBy = "cozy-etcd.io/rotated-by"

// AwaitsApproval reports whether the request is waiting for approval. Requests that were created for an edit need
// approval, and so do requests that recreate the cluster.
func (r *EtcdOpsRequest) AwaitsApproval() bool {
	if r.Status.StartedAt != nil {
		return false
	}
	switch r.Spec.Type {
	case RecoverFromQuorumLoss:
		return r.Spec.Member == ""
	case StorageMigration, ReconfigureTLS:
		return r.Spec.Confirm == ""
	}

	createdForEdit := r.Labels[LabelEdited] != ""
	text := strings.TrimSpace(r.Annotations[AnnotationApproved])
	approved, isBoolean := spelling.Bool(text)
	if !isBoolean {
		// Any other text, such as the approver's name, approves too.
		approved = text != ""
	}
	return createdForEdit && !approved
}

// Reasons of the Ready condition. A completed request keeps its final reason.
const (
	ReasonProposed          = "WaitingForApproval"
	ReasonWaitingForLock    = "WaitingForLock"
	ReasonWaitingForMember  = "WaitingForMember"
	ReasonWaitingForQuorum  = "WaitingForQuorum"
	ReasonChangingMember    = "ChangingMember"
	ReasonCarried           = "Carried" // another request applies the change
	ReasonAllMembersCurrent = "AllMembersCurrent"
	ReasonMemberNotBack     = "MemberNotBack"
	ReasonOthersNotHealthy  = "OthersNotHealthy"
	ReasonNotInTime         = "NotInTime"
	ReasonVolumeNotExpanded = "VolumeNotExpanded"
	ReasonOverruled         = "Overruled" // a later edit conflicts with the request
	ReasonWaitingForRestore = "WaitingForRestore"
	ReasonRestored          = "Restored"
	ReasonRestoreFailed     = "RestoreFailed"
	ReasonStopped           = "Stopped"
	ReasonControllerLeaves  = "ControllerLeaves" // paused until a controller runs again
	ReasonSuperseded        = "Superseded"

	ReasonSpecUnclear        = "SpecUnclear" // the spec is invalid
	ReasonClusterNotFound    = "ClusterNotFound"
	ReasonClusterParked      = "ClusterParked" // the cluster is scaled to zero
	ReasonDowntimeNotAllowed = "DowntimeNotAllowed"
	ReasonReplicas           = "ReplicasUnsupported"
	ReasonFollowsGit         = "FollowsGit" // a GitOps Etcd manages the cluster
	ReasonVersionPath        = "VersionPathUnsupported"
	ReasonQuotaTooSmall      = "QuotaTooSmall"
	ReasonMembersNotAdmitted = "MembersNotAdmitted"
	ReasonStorageInMemory    = "StorageInMemory"
	ReasonAuthorityUnknown   = "AuthorityUnknown" // a certificate's CA is not trusted
	ReasonMemberNotFound     = "MemberNotFound"
	ReasonQuorumThere        = "QuorumThere"   // quorum is not lost
	ReasonMemberStale        = "MemberStale"   // a Backup or the change log is newer than every surviving member
	ReasonNobodyAnswers      = "NobodyAnswers" // no member responds
	ReasonOnlyMember         = "OnlyMember"
	ReasonRevisionAhead      = "RevisionAhead"
	ReasonVolumeFixed        = "VolumeFixed" // the volume cannot be expanded
	ReasonVolumeLarger       = "VolumeLarger"
	ReasonQuotaTooLarge      = "QuotaTooLarge"
	ReasonNotConfirmed       = "NotConfirmed"
	ReasonNothingToChange    = "NothingToChange"
	ReasonWaitingForSleep    = "WaitingForSleep" // control planes are being scaled to zero
	ReasonAuthOff            = "AuthOff"
	ReasonSecretFixed        = "SecretFixed" // the Secret cannot be updated
	ReasonPasswordUnknown    = "PasswordUnknown"

	ReasonClearingAlarm   = "ClearingAlarm"
	ReasonDatabaseFull    = "DatabaseFull"
	ReasonMemberCorrupt   = "MemberCorrupt"
	ReasonMemberRemoved   = "MemberRemoved"
	ReasonNodeUnavailable = "NodeUnavailable"
	ReasonNotEnoughSpace  = "NotEnoughSpace"
	ReasonNotDefragmented = "NotDefragmented"
	ReasonOutOfMemory     = "OutOfMemory"
	ReasonDefragRunning   = "DefragRunning"
	ReasonPodsEnded       = "PodsEnded"
	ReasonOperatorStalled = "OperatorStalled"

	ReasonClaimTerminating = "ClaimTerminating" // a restart would delete the member's volume

	ReasonOperatorUnavailable = "OperatorUnavailable" // nothing would recreate a member's Pod
	ReasonNeverStarted        = "NeverStarted"        // the cluster has no data to migrate
)

// BlocksRollout reports whether a failed or denied request stops the current rollout of its cluster. current is the
// cluster's condition MembersCurrent, which describes that rollout.
func (r *EtcdOpsRequest) BlocksRollout(current *metav1.Condition) bool {
	return r.Status.BlocksGeneration == current.ObservedGeneration && current.Reason == string(r.Status.Phase)
}
