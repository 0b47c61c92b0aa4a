package remedies

import (
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// Alarm is an active alarm of an etcd.
type Alarm struct {
	Type string
	// Member is the current member that the alarm was raised for, or "".
	Member string
	// Removed means that the alarm was raised for a member that has left the cluster.
	Removed bool
}

// NameAlarms adds to each alarm the name of its member. nameOf returns "" for an ID that no current member has.
func NameAlarms(active []observed.Alarm, nameOf func(id uint64) string) []Alarm {
	var alarms []Alarm
	for _, a := range active {
		alarm := Alarm{Type: a.Type}
		if a.MemberID != 0 {
			alarm.Member = nameOf(a.MemberID)
			alarm.Removed = alarm.Member == ""
		}
		alarms = append(alarms, alarm)
	}
	return alarms
}

// AlarmFacts decide the advice for an etcd's alarms.
type AlarmFacts struct {
	Alarms []Alarm
	// Members is the number of the etcd's members.
	Members int
	// ClaimTerminating means that a restart would destroy the volume of a member.
	ClaimTerminating bool
	// QuotaOwner is the name of the EtcdAutoscaler that owns the quota, or "".
	QuotaOwner string
	// SpecOwner decides where the quota is raised otherwise.
	SpecOwner observed.SpecOwner
}

// expendable returns how many of its members an etcd can do without, and still have a quorum.
func expendable(members int) int { return max(0, members-1) / 2 }

// AlarmCase names a state of an etcd with an alarm.
type AlarmCase int

// The cases of the alarm CORRUPT come first, then those of NOSPACE.
const (
	NoAlarm AlarmCase = iota
	// CorruptMinority is the only case that replacing members repairs.
	CorruptMinority
	CorruptWithoutIntactQuorum
	CorruptMemberRemoved
	FullDatabase
	FullWhileClaimTerminates
	// FullUnderAutoscaler has no commands. The caller says how to look at the autoscaler.
	FullUnderAutoscaler
)

// AlarmAdvice is what a user has to do about an alarm. Its sentences have no punctuation at their end.
type AlarmAdvice struct {
	Case    AlarmCase
	Problem string
	// Remedy leads up to Commands, if there are any.
	Remedy string
	// Commands are arguments of the plugin, to run in this order. The caller selects the etcd.
	Commands [][]string
	// Manual is the URL of the details, or "".
	Manual string
	// Replace is the member to replace first, in the case CorruptMinority.
	Replace string
}

// ForAlarms returns one piece of advice for each type of active alarm, the most urgent first.
func ForAlarms(facts AlarmFacts) []AlarmAdvice {
	all := []AlarmAdvice{ForCorruption(facts), forFullDatabase(facts)}
	return slices.DeleteFunc(all, func(advice AlarmAdvice) bool { return advice.Case == NoAlarm })
}

// ForCorruption returns the advice for the alarm CORRUPT.
func ForCorruption(facts AlarmFacts) AlarmAdvice {
	var corrupt []string
	var unidentified, removed bool
	for _, alarm := range facts.Alarms {
		switch {
		case alarm.Type != observed.AlarmCorrupt:
		case alarm.Member != "":
			corrupt = append(corrupt, alarm.Member)
		case alarm.Removed:
			removed = true
		default:
			unidentified = true // That leaves open which members are intact.
		}
	}
	slices.Sort(corrupt)
	corrupt = slices.Compact(corrupt)

	problem := func(circumstance string) string {
		return "etcd has raised the CORRUPT alarm " + circumstance + " and rejects all reads and writes"
	}
	switch {
	case unidentified, len(corrupt) > expendable(facts.Members):
		return AlarmAdvice{
			Case:    CorruptWithoutIntactQuorum,
			Problem: problem("without a quorum of members that are known to be intact"),
			Remedy:  "Restore a Backup from before the alarm",
		}
	case removed:
		return AlarmAdvice{
			Case:    CorruptMemberRemoved,
			Problem: problem("for a member that was removed"),
			Remedy: "If the data is correct (compare the members with etcdctl endpoint hashkv), " +
				"clear the alarm with etcdctl alarm disarm. Otherwise restore a Backup from before the alarm",
		}
	case len(corrupt) > 0:
		return AlarmAdvice{
			Case:     CorruptMinority,
			Problem:  problem("for member " + strings.Join(corrupt, ", ")),
			Remedy:   "To replace " + corrupt[0] + ", which also clears its alarm, run",
			Commands: [][]string{{"ops", "replace-member", corrupt[0]}},
			Replace:  corrupt[0],
		}
	}
	return AlarmAdvice{}
}

// CorruptionMessage formats the result of ForCorruption for a user of the API.
func CorruptionMessage(advice AlarmAdvice) string {
	if advice.Case != CorruptMinority {
		return advice.Problem + ". " + advice.Remedy
	}
	return advice.Problem + ". Create an EtcdOpsRequest of type ReplaceMember with spec.member: " + advice.Replace +
		", which also clears the alarm"
}

func forFullDatabase(facts AlarmFacts) AlarmAdvice {
	if !slices.ContainsFunc(facts.Alarms, func(alarm Alarm) bool { return alarm.Type == observed.AlarmNoSpace }) {
		return AlarmAdvice{}
	}

	advice := AlarmAdvice{Problem: "The database is full (alarm NOSPACE), so etcd rejects writes"}
	switch {
	case facts.ClaimTerminating:
		advice.Case = FullWhileClaimTerminates
		advice.Remedy = "Do not restart a member, which would destroy a volume whose claim is being deleted. " +
			"Delete keys, then run"
		advice.Commands = ShrinkCommands(facts.Members)
		advice.Manual = manual.ClaimTerminating
	case facts.QuotaOwner != "":
		// A commit of a higher quota would have no effect.
		advice.Case = FullUnderAutoscaler
		advice.Remedy = "EtcdAutoscaler " + facts.QuotaOwner +
			" owns the quota, and clears the alarm unless it is at a limit"
	default:
		advice.Case = FullDatabase
		advice.Remedy = raiseQuotaOrDeleteKeys(facts.SpecOwner) + ", then run"
		advice.Commands = ShrinkCommands(facts.Members)
		advice.Manual = manual.DatabaseFull
	}
	return advice
}

// ShrinkCommands returns the plugin's commands that free the space of deleted keys.
func ShrinkCommands(members int) [][]string {
	defrag := []string{"ops", "defrag"}
	// With no members, their number is unknown.
	if members > 0 && expendable(members) == 0 {
		defrag = append(defrag, "--allow-downtime")
	}
	return [][]string{{"ops", "compact"}, defrag}
}
