package planning

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// planSuccessor plans for a successor: a control plane that was created again, and to which Kamaji has given another
// schema. Names are reused, so a successor gets its predecessor's data only if the user names it.
func (o *Options) planSuccessor(t *EtcdPlan, cp *ControlPlane) {
	if t.dataWasMoved(cp, cp.live.GetCreationTimestamp()) {
		cp.RestoredAlone = true
		return
	}

	reportedSchema := ReportedSchemaOf(cp.live)
	included := o.wishes().Includes(cp.Name)
	switch {
	case reportedSchema == "" && included:
		cp.WhyLacksData = "Kamaji has not reported its key prefix yet"
	case reportedSchema == "":
		t.Warnf("Kamaji has not reported the key prefix of control plane %s yet. Run this command again once it has",
			cp.Name)
	case cp.Listed.HalfRestored:
		cp.WhyLacksData = "it has a new key prefix, and is half restored in this snapshot"
	case !included:
		cp.WhyLacksData = "it has a new key prefix. " +
			"To replace its data with its predecessor's, Secrets included, add " + t.Answers.Include(cp)
	default:
		cp.NeedsRestore = true
	}
}

// IncludeFlag returns the flag that lets the control plane's successor get the data.
func (cp *ControlPlane) IncludeFlag() string {
	return "--" + includeControlPlanes + "=" + cp.Name.String()
}

// dataWasMoved reports whether any RestoreJob has given a successor its data since the etcd was recovered. It reads the
// cluster's history of restores, because that job may have been deleted.
func (t *EtcdPlan) dataWasMoved(cp *ControlPlane, successorCreated metav1.Time) bool {
	if t.Action != AlreadyRestored {
		return false
	}
	previousPrefix := cp.Listed.Prefix()
	for _, entry := range clusterspec.History(t.Cluster) {
		if entry.FromPrefix != previousPrefix {
			continue
		}
		sinceSuccessorExists := !entry.At.Before(&successorCreated)
		sinceRecovery := !entry.At.Before(&t.ResumedJob().CreationTimestamp)
		if sinceSuccessorExists && sinceRecovery {
			return true
		}
	}
	return false
}

// MoveJobPrefix begins the names of the jobs that give one TenantControlPlane the recovered state. etcdJob has
// restored the etcd, and is nil if that keeps running.
func (t *EtcdPlan) MoveJobPrefix(etcdJob *backupsv1alpha1.RestoreJob, cp *ControlPlane, controlPlane types.UID) string {
	if t.Action == KeepRunning {
		return state.SuccessorJobPrefix(cp.Own.Origin(), controlPlane)
	}
	origin := string(etcdJob.UID)
	if cp.Own != nil && cp.Own.Fixed() {
		origin += cp.Own.Origin()
	}
	return state.SuccessorJobPrefix(origin, controlPlane)
}

// wasRestoredAlone reports whether an earlier run has given this very TenantControlPlane the recovered state. Kamaji
// deletes those data only together with the object.
func (t *EtcdPlan) wasRestoredAlone(cp *ControlPlane, controlPlane types.UID) bool {
	if t.Action == Restore {
		return false
	}
	return slices.ContainsFunc(clusterspec.History(t.Cluster), func(entry clusterspec.HistoryEntry) bool {
		returnedLater := t.Action != KeepRunning && entry.Job == cp.record.LiveJob
		return returnedLater || strings.HasPrefix(entry.Job, t.MoveJobPrefix(t.ResumedJob(), cp, controlPlane))
	})
}
