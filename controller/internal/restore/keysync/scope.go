package keysync

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

const (
	// maxGroups bounds what a report lists.
	maxGroups = 200
	// maxQuotaPercent is how much of its quota the database may fill during a restore. Beyond the quota etcd refuses all writes.
	maxQuotaPercent = 80
	// revisionBytes estimates the database overhead of one revision, including its share of half-filled pages.
	revisionBytes = 256
)

// limits are the constraints of a live restore.
type limits struct {
	prefix      string
	keys        int // in the snapshot, below the prefix
	alarms      []artifact.Alarm
	size, quota int64 // of the database
	keepRunning bool  // API servers run during the restore
	undelete    bool  // it has its own checks for running API servers
	scaledDown  []string
	selection   *checkpoint.Refusal // of a partial restore
}

// maxChangesWhileRunning is how many objects may differ if the API servers keep running.
const maxChangesWhileRunning = 1000

// criticalResources are those whose half-restored state can destroy volumes, namespaces, all objects of a kind, or tokens.
var criticalResources = []string{
	"persistentvolumes", "persistentvolumeclaims", "namespaces", "customresourcedefinitions.apiextensions.k8s.io", "serviceaccounts",
}

// scopeOf summarizes a Diff for the checkpoint and the report, and checks it against the limits.
func scopeOf(diff *Diff, l limits) checkpoint.Scope {
	s := checkpoint.Scope{Deleted: diff.Vanish, Created: diff.Appear, Updated: diff.Change, Bytes: diff.Bytes, Unlisted: diff.Rest.Sum()}
	groups := diff.Groups()
	slices.SortStableFunc(groups, func(a, b keyspace.Group) int { return int(b.Sum() - a.Sum()) })
	for i, g := range groups {
		if i >= maxGroups {
			s.Unlisted += g.Sum()
			continue
		}
		s.Groups = append(s.Groups, checkpoint.Group{
			Prefix: printable(g.Prefix), Resource: printable(g.Resource), Namespace: printable(g.Namespace),
			Deleted: g.Vanish, Created: g.Appear, Updated: g.Change,
		})
	}
	s.Reason, s.Message = refusal(diff, l)
	return s
}

func refusal(diff *Diff, l limits) (reason, message string) {
	corrupt := slices.IndexFunc(l.alarms, func(a artifact.Alarm) bool { return a.Type == artifact.AlarmCorrupt })
	grown := l.size + diff.Bytes + diff.Sum()*revisionBytes
	switch {
	case l.keys == 0:
		return backupsv1alpha1.ReasonPrefixNotFound, fmt.Sprintf("the snapshot has no key below %s, so all current keys "+
			"would be deleted. Choose a newer Backup, or another control plane or prefix", l.prefix)
	case corrupt >= 0:
		return backupsv1alpha1.ReasonCorruptAlarm, fmt.Sprintf("the snapshot was taken under a CORRUPT alarm of member %s; "+
			"choose a Backup from before the alarm", l.alarms[corrupt].MemberID)
	case l.selection != nil:
		return l.selection.Reason, l.selection.Message
	case diff.Sum() > 0 && grown > l.quota/100*maxQuotaPercent:
		return backupsv1alpha1.ReasonQuotaTooSmall, fmt.Sprintf("the database has %d bytes and would grow to %d, more than %d%% of the "+
			"quota that the members run with (%d). Beyond the quota etcd refuses the writes of all control planes. Raise the EtcdCluster's "+
			"spec.options.quotaBackendBytes (chart value quotaBackendBytes) to at least %d and wait for the rollout, or defragment the members",
			l.size, grown, maxQuotaPercent, l.quota, (grown/maxQuotaPercent+1)*100)
	case l.keepRunning:
		return refusalWhileRunning(diff, l.undelete)
	}
	for _, prefix := range diff.Running {
		if !slices.Contains(l.scaledDown, prefix) {
			return backupsv1alpha1.ReasonPauseNeeded, fmt.Sprintf("an API server that Kamaji does not manage uses the keys below %s "+
				"and cannot be scaled to zero: its address is below %s. Stop it until the restore has ended; "+
				"that key expires 15 seconds later", printable(prefix), printable(prefix+masterLeases))
		}
	}
	return "", ""
}

const pauseRemedy = "Set spec.options.pauseControlPlane to true, so that the control plane is scaled to zero during the restore"

func refusalWhileRunning(diff *Diff, undelete bool) (reason, message string) {
	for _, g := range diff.Groups() {
		if !undelete && slices.Contains(criticalResources, g.Resource) {
			return backupsv1alpha1.ReasonPauseNeeded, fmt.Sprintf(
				"the restore writes %s (%d), and running controllers would act on their half-restored state. %s", g.Resource, g.Sum(), pauseRemedy)
		}
	}
	if diff.Sum() > maxChangesWhileRunning {
		return backupsv1alpha1.ReasonPauseNeeded, fmt.Sprintf(
			"%d objects differ, and at most %d are written while controllers are running. %s", diff.Sum(), maxChangesWhileRunning, pauseRemedy)
	}
	return "", ""
}

// printable escapes the non-ASCII and control bytes in a part of a key.
func printable(s string) string { return strings.Trim(fmt.Sprintf("%+q", s), `"`) }
