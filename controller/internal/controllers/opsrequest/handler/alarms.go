package handler

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// alarms returns the active alarms of one type that any member reports.
func (h *Context) alarms(alarmType string) []observed.Alarm {
	var all []observed.Alarm
	for _, m := range h.Members {
		for _, alarm := range m.Answer.ActiveAlarms() {
			if alarm.Type == alarmType && !slices.Contains(all, alarm) {
				all = append(all, alarm)
			}
		}
	}
	return all
}

// AlarmNames lists the types of the active alarms. It is empty if there are none.
func (h *Context) AlarmNames() string {
	var active []string
	for _, alarmType := range []string{observed.AlarmCorrupt, observed.AlarmNoSpace} {
		if len(h.alarms(alarmType)) > 0 {
			active = append(active, alarmType)
		}
	}
	return strings.Join(active, ", ")
}

// NoSpace reports whether the NOSPACE alarm is active.
func (h *Context) NoSpace() bool {
	return len(h.alarms(observed.AlarmNoSpace)) > 0
}

// hasID reports whether the member has this etcd member ID, according to its response or to its EtcdMember. Both are
// checked, because the EtcdMember has no ID until the member has been ready once.
func (m *Member) hasID(id uint64) bool {
	if id == 0 {
		return false // 0 stands for an unknown ID, so it must not match a member whose ID is unknown too.
	}
	recordedID, _ := strconv.ParseUint(m.Status.MemberID, 16, 64)
	return id == m.Answer.MemberID || id == recordedID
}

// IsCorrupt reports whether a CORRUPT alarm names the member.
func (h *Context) IsCorrupt(m *Member) bool {
	for _, alarm := range h.alarms(observed.AlarmCorrupt) {
		if m.hasID(alarm.MemberID) {
			return true
		}
	}
	return false
}

// corruptionAdvice returns the advice for the active CORRUPT alarms.
func (h *Context) corruptionAdvice() remedies.AlarmAdvice {
	nameOf := func(id uint64) string {
		for _, m := range h.Members {
			if m.hasID(id) {
				return m.Name
			}
		}
		return ""
	}
	alarms := remedies.NameAlarms(h.alarms(observed.AlarmCorrupt), nameOf)
	return remedies.ForCorruption(remedies.AlarmFacts{Alarms: alarms, Members: len(h.Members)})
}

// Corruption refuses a request while a CORRUPT alarm is active.
func (h *Context) Corruption() *Refusal {
	advice := h.corruptionAdvice()
	if advice.Case == remedies.NoAlarm {
		return nil
	}
	return Refuse(opsv1alpha1.ReasonMemberCorrupt, "%s", remedies.CorruptionMessage(advice))
}

// Repairable reports whether a CORRUPT alarm is active that replacing members resolves.
func (h *Context) Repairable() bool {
	return h.corruptionAdvice().Case == remedies.CorruptMinority
}

// orphanedAlarm returns a CORRUPT alarm for a member that is no longer in the cluster, or nil.
func (h *Context) orphanedAlarm() *observed.Alarm {
	for _, alarm := range h.alarms(observed.AlarmCorrupt) {
		namesMember := alarm.MemberID != 0
		memberExists := slices.ContainsFunc(h.Members, func(m *Member) bool { return m.hasID(alarm.MemberID) })
		if namesMember && !memberExists {
			return &alarm
		}
	}
	return nil
}

// maxHeadroom is more than the largest request that etcd accepts.
const maxHeadroom = 2 << 20

// Fits reports whether a database of this size accepts writes. etcd raises NOSPACE for the write that would exceed the
// quota, so a full database may be slightly smaller than its quota.
func Fits(size, quota int64) bool {
	// The headroom is capped, so that it does not take up all of a very small quota.
	headroom := min(maxHeadroom, quota/4)
	return size+headroom < quota
}

// LargestDatabase returns the largest database size that any member reports.
func (h *Context) LargestDatabase() int64 {
	var largest int64
	for _, m := range h.Members {
		largest = max(largest, m.Answer.DBSize)
	}
	return largest
}

// DatabaseFull refuses a request while the NOSPACE alarm is active and a member's database still fills that member's
// quota.
func (h *Context) DatabaseFull() *Refusal {
	if !h.NoSpace() {
		return nil
	}
	for _, m := range h.Members {
		// A member that does not respond is assumed to have the largest size that any other member reports.
		size := cmp.Or(m.Answer.DBSize, h.LargestDatabase())
		if !Fits(size, m.RunningQuota()) {
			return Refuse(opsv1alpha1.ReasonDatabaseFull, "etcd has raised the NOSPACE alarm and rejects writes: "+
				"the database of member %s has %d bytes, with a quota of %d. %s",
				m.Name, size, m.RunningQuota(), remedies.FreeSpaceFor(h.SpecOwner()))
		}
	}
	return nil
}

// ResolvedAlarm returns an alarm whose cause is gone and that can be cleared now, or nil. etcd never clears an alarm
// automatically.
func (h *Context) ResolvedAlarm() *observed.Alarm {
	if h.healthyMember() == nil {
		return nil
	}

	// A CORRUPT alarm for a removed member is cleared only by a ReplaceMember that has started. That request knows that
	// the corrupt data is gone. For any other request, the alarm may come from a restored snapshot.
	replacingMember := h.Request.Spec.Type == opsv1alpha1.ReplaceMember && h.Request.Status.StartedAt != nil
	if alarm := h.orphanedAlarm(); alarm != nil && replacingMember {
		return alarm
	}

	if h.NoSpace() && h.DatabaseFull() == nil {
		return &observed.Alarm{Type: observed.AlarmNoSpace}
	}
	return nil
}

// ClearAlarm clears the alarm that ResolvedAlarm returns. If no other alarm is active, it then verifies that etcd
// accepts a write. It may be called only if ResolvedAlarm returns an alarm.
func (h *Context) ClearAlarm(ctx context.Context) error {
	alarm := h.ResolvedAlarm()
	corruptAlarms := len(h.alarms(observed.AlarmCorrupt))

	if alarm.Type == observed.AlarmNoSpace {
		target, err := h.Target(ctx, h.healthyMember())
		if err != nil {
			return err
		}
		probeWrite := corruptAlarms == 0
		return h.MemberClient.DisarmNoSpace(ctx, probeWrite, target)
	}

	// The alarm is a CORRUPT alarm for a member that was removed.
	otherAlarmsRemain := corruptAlarms > 1 || h.NoSpace()
	return h.Maintain(ctx, h.healthyMember(), func(ctx context.Context, maintenance etcd.Maintenance) error {
		if err := maintenance.DisarmRemoved(ctx, alarm.MemberID); err != nil {
			return err
		}
		if otherAlarmsRemain {
			return nil
		}
		return maintenance.ProbeWrite(ctx)
	})
}
