package keysync

import (
	"fmt"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// maxGroups limits the groups of changed objects that a report lists.
	maxGroups = 200
	// maxQuotaPercent is how much of the quota may be in use after a restore. Beyond the quota, etcd refuses all
	// writes.
	maxQuotaPercent = 80
	// revisionBytes estimates the database overhead of one revision, including its share of half-filled pages.
	revisionBytes = 256
	// maxChangesWhileRunning is how many objects may differ if the API servers keep running.
	maxChangesWhileRunning = 1000
)

const pauseRemedy = "Set spec.options.pauseControlPlane to true, " +
	"so that the control plane is scaled to zero during the restore"

// criticalResources must not be restored while controllers run. A half-restored state of these resources can destroy
// volumes, namespaces, all objects of a kind, or tokens.
var criticalResources = []string{
	"persistentvolumes",
	"persistentvolumeclaims",
	"namespaces",
	"customresourcedefinitions.apiextensions.k8s.io",
	"serviceaccounts",
}

// limits are the facts that decide whether a live restore may write a Diff.
type limits struct {
	// prefix is where the snapshot has the keys to restore, and snapshotKeys is their number.
	prefix       string
	snapshotKeys int
	// hasRegistry is true if the snapshot has a Kubernetes cluster below kube-apiserver's default prefix.
	hasRegistry bool
	// snapshotAlarms are the alarms that etcd had when the snapshot was taken.
	snapshotAlarms []database.Alarm

	// databaseBytes, inUseBytes and quotaBytes describe the running etcd.
	databaseBytes int64
	inUseBytes    int64
	quotaBytes    int64
	// specOwner decides where the quota is raised.
	specOwner observed.SpecOwner

	// keepRunning is true if API servers run during the restore.
	keepRunning bool
	// needsPause is true if the job's other options rule out keepRunning.
	needsPause bool
	// undelete is true for an undelete, which has its own checks for running API servers.
	undelete bool
	// scaledDown are the prefixes of the control planes that are scaled to zero for the restore.
	scaledDown []string
	// inspectionRefusal is the refusal that the inspection has found, or nil.
	inspectionRefusal *checkpoint.Refusal
}

// scopeOf summarizes a Diff for the checkpoint and the report, as a Scope: the numbers of deleted, created and updated
// objects, by group. If the Diff exceeds the limits, the Scope also has the reason and message of the refusal.
func scopeOf(diff *Diff, l limits) checkpoint.Scope {
	scope := checkpoint.Scope{
		Deleted:  diff.Vanish,
		Created:  diff.Appear,
		Updated:  diff.Change,
		Bytes:    diff.Bytes,
		Unlisted: diff.Rest.Sum(),
		WasEmpty: diff.wasEmpty,

		NewlyWhole:   diff.newlyWhole,
		DeletedNames: diff.deleted.names(),
	}

	groups := diff.Groups()
	largestFirst := func(a, b keyspace.Group) int { return int(b.Sum() - a.Sum()) }
	slices.SortStableFunc(groups, largestFirst)
	for i, group := range groups {
		if i >= maxGroups {
			scope.Unlisted += group.Sum()
			continue
		}
		scope.Groups = append(scope.Groups, checkpoint.Group{
			Prefix:    text.Escape(group.Prefix),
			Resource:  text.Escape(group.Resource),
			Namespace: text.Escape(group.Namespace),
			Deleted:   group.Vanish,
			Created:   group.Appear,
			Updated:   group.Change,
		})
	}

	if refusal := l.check(diff); refusal != nil {
		scope.Reason = refusal.Reason
		scope.Message = refusal.Message
		return scope
	}
	mayKeepRunning := !l.keepRunning && !l.needsPause && !l.undelete
	scope.PauseOptional = mayKeepRunning && l.checkSafeWhileRunning(diff) == nil
	return scope
}

// check returns the first reason not to write a Diff, or nil.
func (l limits) check(diff *Diff) *checkpoint.Refusal {
	if refusal := l.checkSnapshot(); refusal != nil {
		return refusal
	}
	if l.inspectionRefusal != nil {
		return l.inspectionRefusal
	}
	if refusal := l.checkQuota(diff); refusal != nil {
		return refusal
	}
	if l.keepRunning {
		return l.checkSafeWhileRunning(diff)
	}
	return l.checkAPIServersCanStop(diff)
}

// checkSnapshot refuses a snapshot that has nothing to restore, or that may be corrupt.
func (l limits) checkSnapshot() *checkpoint.Refusal {
	if l.snapshotKeys == 0 {
		advice := "Choose a Backup from when the control plane used this etcd, or another control plane or prefix"
		if l.hasRegistry {
			advice += ". To restore the cluster that it has below /registry, " +
				"set spec.options.fromPrefix and spec.options.includeControlPlanes"
		}
		return refuse(backupsv1alpha1.ReasonPrefixNotFound,
			"the snapshot has no key below %s, so all current keys would be deleted. %s", l.prefix, advice)
	}

	for _, alarm := range l.snapshotAlarms {
		if alarm.Type == database.AlarmCorrupt {
			return refuse(backupsv1alpha1.ReasonCorruptAlarm,
				"the snapshot was taken under a CORRUPT alarm of member %s; choose a Backup from before the alarm",
				alarm.MemberID)
		}
	}
	return nil
}

// checkQuota refuses writes that would bring the database too near to its quota.
func (l limits) checkQuota(diff *Diff) *checkpoint.Refusal {
	if diff.Sum() == 0 {
		return nil
	}

	addedBytes := diff.Bytes + diff.Sum()*revisionBytes
	grownInUse := l.inUseBytes + addedBytes
	// etcd reuses free pages, but compares its quota with the size of the file plus each write.
	grownFile := l.databaseBytes + addedBytes
	dataFit := grownInUse <= l.quotaBytes/100*maxQuotaPercent
	if dataFit && grownFile < l.quotaBytes {
		return nil
	}

	neededQuota := max((grownInUse/maxQuotaPercent+1)*100, grownFile+1)
	alternative := ""
	if dataFit {
		alternative = ", or defragment the members"
	}
	raise := remedies.ForOwner(l.specOwner,
		"Raise the EtcdCluster's spec.options.quotaBackendBytes (chart value quotaBackendBytes)",
		"Raise spec.options.quotaBackendBytes")
	return refuse(backupsv1alpha1.ReasonQuotaTooSmall,
		"the database would grow to %d bytes, with %d in use. It must stay below the quota that the members run with "+
			"(%d), with at most %d%% of that in use. Beyond the quota etcd refuses the writes of all control planes. "+
			"%s to at least %d and wait for the rollout%s",
		grownFile, grownInUse, l.quotaBytes, maxQuotaPercent, raise, neededQuota, alternative)
}

// checkSafeWhileRunning refuses writes that are too risky, or too many, for running controllers.
func (l limits) checkSafeWhileRunning(diff *Diff) *checkpoint.Refusal {
	for _, group := range diff.Groups() {
		// An undelete may create critical resources, because its own checks find the cases that need a pause.
		if !l.undelete && slices.Contains(criticalResources, group.Resource) {
			return refuse(backupsv1alpha1.ReasonPauseNeeded,
				"the restore writes %s (%d), and running controllers would act on their half-restored state. %s",
				group.Resource, group.Sum(), pauseRemedy)
		}
	}

	if diff.Sum() > maxChangesWhileRunning {
		return refuse(backupsv1alpha1.ReasonPauseNeeded,
			"%d objects differ, and at most %d are written while controllers are running. %s",
			diff.Sum(), maxChangesWhileRunning, pauseRemedy)
	}
	return nil
}

// checkAPIServersCanStop refuses the restore if it covers the keys of a running API server that it cannot stop. The
// restore stops only the control planes in scaledDown.
func (l limits) checkAPIServersCanStop(diff *Diff) *checkpoint.Refusal {
	for _, prefix := range diff.Running {
		if !slices.Contains(l.scaledDown, prefix) {
			return refuse(backupsv1alpha1.ReasonPauseNeeded,
				"an API server that Kamaji does not manage uses the keys below %s and cannot be scaled to zero: "+
					"its address is below %s. Stop it until the restore has ended; that key expires 15 seconds later",
				text.Escape(prefix), text.Escape(prefix+masterLeases))
		}
	}
	return nil
}

func refuse(reason, format string, args ...any) *checkpoint.Refusal {
	return &checkpoint.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}
