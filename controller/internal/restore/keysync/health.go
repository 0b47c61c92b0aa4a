package keysync

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

// clusterHealth is what the members reported when a connection was last made.
type clusterHealth struct {
	members    int
	responding int
	// lastError is the error of the last member that did not answer.
	lastError string
	// silentHosts are the members that did not answer. versions has the version of each usable member, by its host.
	silentHosts []string
	versions    map[string]string

	// revision, databaseBytes and inUseBytes are the highest values of all responding members.
	revision      int64
	databaseBytes int64
	inUseBytes    int64

	// full is true if the cluster has the alarm NOSPACE.
	full bool
	// corruption is the advice for the alarm CORRUPT.
	corruption remedies.AlarmAdvice
	// specOwner decides where the quota is raised.
	specOwner observed.SpecOwner
}

// healthOf summarizes the answers of the members. Each status belongs to the host at the same index.
func healthOf(hosts []string, statuses []observed.MemberStatus, clusterID string) clusterHealth {
	health := clusterHealth{members: len(hosts), lastError: "the cluster has no voting member"}
	health.versions = map[string]string{}
	namesByID := map[uint64]string{}
	var alarms []observed.Alarm
	for i, status := range statuses {
		if status.Error != "" {
			health.lastError = status.Error
			health.silentHosts = append(health.silentHosts, hosts[i])
		}
		if !isUsable(status, clusterID) {
			continue
		}

		health.responding++
		health.versions[hosts[i]] = status.Version
		health.revision = max(health.revision, status.Revision)
		health.databaseBytes = max(health.databaseBytes, status.DBSize)
		health.inUseBytes = max(health.inUseBytes, status.DBInUse)

		name, _, _ := strings.Cut(hosts[i], ".")
		namesByID[status.MemberID] = name
		alarms = append(alarms, status.ActiveAlarms()...)
	}

	// A member that does not respond is named by its ID, because it may still belong to the cluster.
	nameOf := func(id uint64) string { return cmp.Or(namesByID[id], fmt.Sprintf("%x", id)) }
	facts := remedies.AlarmFacts{Alarms: remedies.NameAlarms(alarms, nameOf), Members: len(hosts)}
	health.corruption = remedies.ForCorruption(facts)
	health.full = slices.ContainsFunc(alarms, func(alarm observed.Alarm) bool {
		return alarm.Type == observed.AlarmNoSpace
	})
	return health
}

// alarm says why etcd refuses all writes. Both results are empty if etcd has no alarm.
func (h clusterHealth) alarm() (reason, message string) {
	switch {
	case h.corruption.Case == remedies.CorruptMinority:
		return backupsv1alpha1.ReasonCorruptAlarm,
			remedies.CorruptionMessage(h.corruption) + ". Then create a new RestoreJob"
	case h.corruption.Case != remedies.NoAlarm:
		return backupsv1alpha1.ReasonCorruptAlarm,
			remedies.CorruptionMessage(h.corruption) + ", with the method Replace, which rewinds the whole etcd"
	case h.full:
		return backupsv1alpha1.ReasonQuotaTooSmall,
			"the running etcd is full (alarm NOSPACE) and refuses all writes. " +
				remedies.ClearAlarmFor(h.specOwner) + ". " +
				"If much of the database is unused, an EtcdOpsRequest of type Defragment does too. " +
				"Then create a new RestoreJob"
	}
	return "", ""
}

// explain turns the last of a series of failures into a terminal error that has the cause and the remedy.
func (h clusterHealth) explain(err error) error {
	if reason, message := h.alarm(); reason != "" {
		return fault.Terminalf(reason, "%s", message)
	}

	hasQuorum := h.responding > h.members/2
	if !hasQuorum {
		return fault.Terminalf(backupsv1alpha1.ReasonNotRunning,
			"the running etcd has no quorum, %d of %d members respond (%s). "+
				"Bring the members back: check their Pods and nodes, and delete member Pods that have ended. "+
				"Then create a new RestoreJob",
			h.responding, h.members, h.lastError)
	}

	return fault.Terminalf(backupsv1alpha1.ReasonNotRunning,
		"the running etcd cannot be used: %s. Fix that, then create a new RestoreJob", err.Error())
}
