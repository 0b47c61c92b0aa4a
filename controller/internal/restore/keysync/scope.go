package keysync

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

const (
	// maxGroups bounds what a report lists.
	maxGroups = 200
	// quotaPart is how much of its quota a database may fill while it is written to, in a hundred. Beyond the quota etcd refuses the writes of everybody.
	quotaPart = 80
	// revisionBytes is about what a revision takes in the database beside key and value, with its share of pages that are filled by half.
	revisionBytes = 256
)

// limits are what a write-back has to respect.
type limits struct {
	prefix      string
	keys        int // that the snapshot has below the prefix
	alarms      []artifact.Alarm
	size, quota int64 // of the database
	watched     bool  // API servers run meanwhile
	paused      []string
}

// maxWatched is how many objects may differ where API servers run meanwhile.
const maxWatched = 1000

// delicate are the resources whose half-restored state costs more than time: disks, whole namespaces, all objects of a kind, tokens.
var delicate = []string{"persistentvolumes", "persistentvolumeclaims", "namespaces", "customresourcedefinitions.apiextensions.k8s.io", "serviceaccounts"}

// scopeOf boils a finding down to what a record and a report hold, and judges it.
func scopeOf(f *Finding, l limits) checkpoint.Scope {
	s := checkpoint.Scope{Vanish: f.Vanish, Appear: f.Appear, Change: f.Change, Bytes: f.Bytes, Rest: f.Rest.Sum()}
	groups := f.Groups()
	slices.SortStableFunc(groups, func(a, b keyspace.Group) int { return int(b.Sum() - a.Sum()) })
	for i, g := range groups {
		if i >= maxGroups {
			s.Rest += g.Sum()
			continue
		}
		s.Groups = append(s.Groups, checkpoint.Group{
			Prefix: printable(g.Prefix), Resource: printable(g.Resource), Namespace: printable(g.Namespace), Vanish: g.Vanish, Appear: g.Appear, Change: g.Change,
		})
	}
	s.Reason, s.Message = judge(f, l)
	return s
}

func judge(f *Finding, l limits) (reason, message string) {
	corrupt := slices.IndexFunc(l.alarms, func(a artifact.Alarm) bool { return a.Type == artifact.AlarmCorrupt })
	grown := l.size + f.Bytes + f.Sum()*revisionBytes
	switch {
	case l.keys == 0:
		return backupsv1alpha1.ReasonPrefixNotFound, fmt.Sprintf("the snapshot has no key below %s: all that is there now would vanish. Choose a younger Backup, or another control plane or prefix", l.prefix)
	case corrupt >= 0:
		return backupsv1alpha1.ReasonCorruptAlarm, fmt.Sprintf("the snapshot was taken under a CORRUPT alarm of member %s; choose a Backup from before the alarm", l.alarms[corrupt].MemberID)
	case f.Sum() > 0 && grown > l.quota/100*quotaPart:
		return backupsv1alpha1.ReasonQuotaTooSmall, fmt.Sprintf("the database has %d bytes and would grow to %d, more than %d%% of the "+
			"quota that the members run with (%d). Beyond the quota etcd refuses the writes of all control planes. Raise the EtcdCluster's "+
			"spec.options.quotaBackendBytes (chart value quotaBackendBytes) to at least %d and wait for the rollout, or defragment the members",
			l.size, grown, quotaPart, l.quota, (grown/quotaPart+1)*100)
	case l.watched:
		return judgeWatched(f)
	}
	for _, prefix := range f.Running {
		if !slices.Contains(l.paused, prefix) {
			return backupsv1alpha1.ReasonPauseNeeded, fmt.Sprintf("an API server runs on the keys below %s, and it is none of Kamaji's that could be put to sleep: its address stands below %s. "+
				"Stop it until the restore has ended; that key goes 15 seconds later", printable(prefix), printable(prefix+addresses))
		}
	}
	return "", ""
}

func judgeWatched(f *Finding) (reason, message string) {
	const remedy = "Leave out spec.options.pauseControlPlane, so that the control plane sleeps meanwhile"
	for _, g := range f.Groups() {
		if slices.Contains(delicate, g.Resource) {
			return backupsv1alpha1.ReasonPauseNeeded, fmt.Sprintf("%d %s differ, and controllers that run would act on a half-restored state of them. %s", g.Sum(), g.Resource, remedy)
		}
	}
	if f.Sum() > maxWatched {
		return backupsv1alpha1.ReasonPauseNeeded, fmt.Sprintf("%d objects differ, and at most %d are written while controllers run. %s", f.Sum(), maxWatched, remedy)
	}
	return "", ""
}

func unfit(s checkpoint.Scope) error { return fault.Terminalf(s.Reason, "%s", s.Message) }

// printable makes a part of a key, which may be any bytes, fit for JSON and a person.
func printable(s string) string { return strings.Trim(fmt.Sprintf("%+q", s), `"`) }
