package follow

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/legacy"
)

const (
	phaseStarting = "Starting"
	phaseRunning  = "Running"
	phaseLock     = "Waiting for the lock"
	phaseQuorum   = "Waiting for quorum"
	phaseSafety   = "Taking a safety snapshot"
	phaseFirst    = "Starting the first member"
)

// phaseOf names what an operation is doing. It returns "" if the status does not say, as while a step is retried.
func phaseOf(o client.Object, s kinds.State) string {
	switch s.Reason {
	case "":
		return phaseStarting
	case backupsv1alpha1.ReasonWaitingForLock:
		return phaseLock
	}
	switch o := o.(type) {
	case *backupsv1alpha1.RestoreJob:
		return restorePhase(s, o.Status.Conditions)
	case *opsv1alpha1.EtcdOpsRequest:
		return requestPhase(o, s)
	}
	return backupPhases[s.Reason]
}

var backupPhases = map[string]string{
	backupsv1alpha1.ReasonProgressing:           phaseStarting,
	backupsv1alpha1.ReasonWaitingForWindow:      "Waiting for the schedule's window",
	backupsv1alpha1.ReasonWaitingForBackupClass: "Waiting for the BackupClass",
	backupsv1alpha1.ReasonWaitingForStrategy:    "Waiting for the strategy",
	backupsv1alpha1.ReasonClusterNotFound:       "Waiting for the EtcdCluster",
	backupsv1alpha1.ReasonWaitingForQuorum:      phaseQuorum,
	backupsv1alpha1.ReasonWaitingForCredentials: "Waiting for credentials",
	backupsv1alpha1.ReasonWaitingForCertificate: "Waiting for the server certificate",
	backupsv1alpha1.ReasonWaitingForSlot:        "Waiting for other snapshots",
	backupsv1alpha1.ReasonSnapshotPending:       "Taking the snapshot",
	backupsv1alpha1.ReasonSnapshotRunning:       "Taking the snapshot",
}

var restorePhases = map[string]string{
	backupsv1alpha1.ReasonWaitingForChangeLog:   "Waiting for the change log",
	backupsv1alpha1.ReasonReadingChangeLog:      "Verifying the change log",
	backupsv1alpha1.ReasonProving:               "Verifying the snapshot",
	backupsv1alpha1.ReasonReporting:             "Verifying the snapshot",
	backupsv1alpha1.ReasonPreparing:             "Preparing the data",
	backupsv1alpha1.ReasonWaitingForQuorum:      phaseQuorum,
	backupsv1alpha1.ReasonWaitingForCertificate: phaseSafety,
	backupsv1alpha1.ReasonSnapshotRunning:       phaseSafety,
	backupsv1alpha1.ReasonSuspending:            "Suspending the HelmRelease",
	backupsv1alpha1.ReasonFencing:               "Setting the fence",
	backupsv1alpha1.ReasonFenceMissing:          "Setting the fence",
	backupsv1alpha1.ReasonDeleting:              "Deleting the previous cluster",
	backupsv1alpha1.ReasonWaitingForDeletion:    "Deleting the previous cluster",
	backupsv1alpha1.ReasonRecreating:            phaseFirst,
	backupsv1alpha1.ReasonWaitingForMembers:     phaseFirst,
	backupsv1alpha1.ReasonVerifying:             "Verifying the members",
	backupsv1alpha1.ReasonDisarming:             "Clearing the NOSPACE alarm",
	backupsv1alpha1.ReasonDefragmenting:         "Defragmenting",
	backupsv1alpha1.ReasonSleeping:              "Scaling the control plane to zero",
	backupsv1alpha1.ReasonWriting:               "Writing the keys",
	backupsv1alpha1.ReasonReadingBack:           "Checking the result",
	backupsv1alpha1.ReasonWaking:                "Scaling the control plane back up",
	backupsv1alpha1.ReasonResuming:              "Resuming the HelmRelease",
	backupsv1alpha1.ReasonUninstalling:          "Waiting for Flux to uninstall",
	backupsv1alpha1.ReasonRestartingConsumers:   "Restarting the API servers",
}

func restorePhase(s kinds.State, conditions []metav1.Condition) string {
	condition := func(name string) metav1.Condition { return kinds.Condition(conditions, name) }
	verifies := s.Reason == backupsv1alpha1.ReasonProving || s.Reason == backupsv1alpha1.ReasonPreparing
	switch phase := restorePhases[s.Reason]; {
	case condition(backupsv1alpha1.ConditionRolledBack).Reason == backupsv1alpha1.ReasonRollingBack:
		return "Rolling back"
	case verifies && condition(backupsv1alpha1.ConditionSafetyCopied).Reason == backupsv1alpha1.ReasonSnapshotRunning:
		return phaseSafety
	case phase == phaseFirst && condition(backupsv1alpha1.ConditionServing).Status == metav1.ConditionTrue:
		return "Serving clients, waiting for all members"
	default:
		return phase
	}
}

func requestPhase(r *opsv1alpha1.EtcdOpsRequest, s kinds.State) string {
	switch {
	case r.Status.Phase == opsv1alpha1.Proposed && r.AwaitsWord():
		return "Waiting for approval"
	case r.Status.Phase == opsv1alpha1.Proposed:
		return phaseStarting
	case s.Reason == opsv1alpha1.ReasonReadingVolumes:
		return "Reading the volumes"
	case s.Reason == opsv1alpha1.ReasonCarried:
		return "Carried by " + r.Status.CarriedBy
	case !s.Started, s.Reason == opsv1alpha1.ReasonWaitingForQuorum:
		return "Waiting for the cluster"
	case s.Reason == opsv1alpha1.ReasonWaitingForSleep:
		return "Scaling the control planes to zero"
	case s.Reason == opsv1alpha1.ReasonWaitingForRestore:
		return "Recreating the cluster"
	case s.Reason == opsv1alpha1.ReasonMemberNotBack:
		return "Rolling back"
	}
	switch r.Spec.Type {
	case opsv1alpha1.Restart, opsv1alpha1.VerticalScaling, opsv1alpha1.Reconfigure, opsv1alpha1.UpdateVersion:
		if member := legacy.Restarting(r.Status); member != "" {
			return "Restarting " + member
		}
		return ""
	case opsv1alpha1.Compact:
		return "Compacting"
	case opsv1alpha1.Defragment:
		return "Defragmenting"
	case opsv1alpha1.ReplaceMember:
		return "Replacing " + r.Spec.Member
	}
	return phaseRunning
}
