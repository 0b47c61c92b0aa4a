package planning

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// planData decides whether a control plane has the recovered data, or gets them from the etcd's restore. If not, it
// needs a restore of its own.
func (o *Options) planData(t *EtcdPlan, cp *ControlPlane) {
	cp.NeedsRestore = false
	cp.WhyLacksData = ""
	if cp.Rebuilt && cp.data != dataOnOtherEtcd {
		return
	}
	switch cp.data {
	case dataWithEtcd:
	case dataOnOtherEtcd:
		o.noteOtherEtcd(t, cp)
	case dataRestoredAlone:
		cp.RestoredAlone = true
	case dataUnderOtherSchema:
		o.planSuccessor(t, cp)
	case dataGone:
		o.planOwnRestore(t, cp)
	}
}

// SchemaOf returns the schema that Kamaji has reported for a control plane, or else the requested one.
func SchemaOf(live *unstructured.Unstructured) backupstrategy.Schema {
	requested, _, _ := unstructured.NestedString(live.Object, "spec", "dataStoreSchema")
	return cmp.Or(ReportedSchemaOf(live), backupstrategy.Schema(requested))
}

// ReportedSchemaOf returns the schema in a control plane's status, if Kamaji has set it.
func ReportedSchemaOf(live *unstructured.Unstructured) backupstrategy.Schema {
	reported, _, _ := unstructured.NestedString(live.Object, "status", "storage", "setup", "schema")
	return backupstrategy.Schema(reported)
}

// noteOtherEtcd handles an existing control plane that uses another etcd.
func (o *Options) noteOtherEtcd(t *EtcdPlan, cp *ControlPlane) {
	if cp.Survived {
		cp.movedAway = true
		t.Warnf("control plane %s has moved to another etcd, and is not changed", cp.Name)
		return
	}
	if t.mayHaveServed(cp, cp.live.GetCreationTimestamp()) {
		cp.changedSince = true
		cp.WhyLacksData = "it uses the DataStore of another etcd now, and is not changed"
		return
	}
	cp.WhyLacksData = "it uses the DataStore of another etcd. If that has only old data of it, delete it"
	// Only a run for all etcds has seen which of them had the control plane last.
	if o.AllNamespaces {
		t.adviseDeletion(cp.Name, cp.live)
	}
}

// mayHaveServed reports whether a control plane is newer than the etcd's finished restore, or was included in it.
func (t *EtcdPlan) mayHaveServed(cp *ControlPlane, created metav1.Time) bool {
	if t.Action != AlreadyRestored {
		return false
	}
	included := restoreflags.Of(t.ResumedJob()).Names(restoreflags.IncludeControlPlanes)
	return slices.Contains(included, cp.Name.String()) || !created.Before(&t.ResumedJob().CreationTimestamp)
}

// planOwnRestore plans a live restore of a control plane whose data are gone, if the user has asked for that.
func (o *Options) planOwnRestore(t *EtcdPlan, cp *ControlPlane) {
	if cp.schemaTakenBy != "" {
		cp.WhyLacksData = "control plane " + cp.schemaTakenBy + " has its key prefix now"
		return
	}

	isPlaceholder := backupsv1alpha1.IsImported(cp.live) && metav1.GetControllerOf(cp.live) == nil
	nothingToLose := !cp.Exists || isPlaceholder || awaitsRestore(cp.live)
	otherJob := t.otherRestoreOf(cp.live)
	// Without its flag, one that is missing may have been deleted again since it returned.
	returnsUnasked := t.Action == KeepRunning || cp.Exists || cp.record.Chosen
	ownIsWanted := cp.Own != nil && nothingToLose && returnsUnasked
	at := state.FormatSecond(t.StateOf(cp).RecoveredTime())
	switch {
	case !cp.Exists && !o.CreatesControlPlanes():
		cp.WhyLacksData = "its data were deleted, and only a control plane that exists can get those of " + at + " back"
		t.Answers.addFlag(cp.Name, FinishReturn, includeControlPlanes, cp.Name.String())
	case !nothingToLose && otherJob != "":
		cp.changedSince = true
		cp.WhyLacksData = "RestoreJob " + otherJob + " may have given it newer data, so it is not changed. " +
			"If it lacks data, restore it from a Backup"
	case o.wishes().Includes(cp.Name), ownIsWanted:
		cp.NeedsRestore = true
	case cp.Own != nil && cp.Exists:
		cp.WhyLacksData = fmt.Sprintf("a control plane of that name is running. "+
			"To replace its data with those of %s, add %s", at, t.Answers.Include(cp))
	default:
		// The deletion may have been intended.
		cp.WhyLacksData = "its data were deleted. To get them back, add " + t.Answers.Include(cp)
	}
}

// otherRestoreOf names a job of the user's that may have restored a control plane since its creation, or returns "".
// Most entries in the history do not say which control plane they were for.
func (t *EtcdPlan) otherRestoreOf(live metav1.Object) string {
	created := live.GetCreationTimestamp()
	for _, entry := range clusterspec.History(t.Cluster) {
		ofRecovery := state.IsRecoveryJob(entry.Job, t.Name.Name)
		ofNeighbor := entry.ControlPlaneUID != "" && entry.ControlPlaneUID != string(live.GetUID())
		if !ofRecovery && !ofNeighbor && !entry.At.Before(&created) {
			return entry.Job
		}
	}
	return ""
}
