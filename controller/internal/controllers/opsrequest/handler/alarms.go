package handler

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// alarms returns the active alarms of one type that any member reports.
func (h *Context) alarms(kind string) []observed.Alarm {
	var all []observed.Alarm
	for _, m := range h.Members {
		for _, a := range m.Answer.ActiveAlarms() {
			if a.Type == kind && !slices.Contains(all, a) {
				all = append(all, a)
			}
		}
	}
	return all
}

// AlarmNames lists the types of the active alarms. It is empty if there are none.
func (h *Context) AlarmNames() string {
	active := slices.DeleteFunc([]string{observed.AlarmCorrupt, observed.AlarmNoSpace}, func(kind string) bool {
		return len(h.alarms(kind)) == 0
	})
	return strings.Join(active, ", ")
}

// NoSpace reports whether the NOSPACE alarm is active.
func (h *Context) NoSpace() bool { return len(h.alarms(observed.AlarmNoSpace)) > 0 }

func (m *Member) hasID(id uint64) bool {
	recorded, _ := strconv.ParseUint(m.Status.MemberID, 16, 64) // empty until the member has been ready once
	return id != 0 && (id == m.Answer.MemberID || id == recorded)
}

// IsCorrupt reports whether a CORRUPT alarm names the member.
func (h *Context) IsCorrupt(m *Member) bool {
	return slices.ContainsFunc(h.alarms(observed.AlarmCorrupt), func(a observed.Alarm) bool { return m.hasID(a.MemberID) })
}

// Corruption refuses a request while a CORRUPT alarm is active.
func (h *Context) Corruption() *Refusal {
	var names []string
	for _, m := range h.Members {
		if h.IsCorrupt(m) {
			names = append(names, m.Name)
		}
	}
	const cause = "etcd has raised the CORRUPT alarm %s and rejects all reads and writes. %s"
	switch {
	case h.lacksIntactQuorum():
		return Refuse(opsv1alpha1.ReasonMemberCorrupt, cause, "without a quorum of members that are known to be intact",
			"Restore a Backup from before the alarm")
	case h.orphanedAlarm() != nil:
		return Refuse(opsv1alpha1.ReasonMemberCorrupt, cause, "for a member that was removed",
			"If the data is correct (compare the members with "+
				"etcdctl endpoint hashkv), clear the alarm with etcdctl alarm disarm. Otherwise restore a Backup from before the alarm")
	case len(names) > 0:
		return Refuse(opsv1alpha1.ReasonMemberCorrupt, cause, "for member "+strings.Join(names, ", "),
			"Create a ReplaceMember request with spec.member: "+names[0]+", which also clears the alarm")
	}
	return nil
}

// Unrepairable reports whether a corruption is active that replacing members would not remove.
func (h *Context) Unrepairable() bool { return h.lacksIntactQuorum() || h.orphanedAlarm() != nil }

// orphanedAlarm returns a CORRUPT alarm that names no current member, or nil.
func (h *Context) orphanedAlarm() *observed.Alarm {
	for _, a := range h.alarms(observed.AlarmCorrupt) {
		if a.MemberID != 0 && h.FindMember(func(m *Member) bool { return m.hasID(a.MemberID) }) == nil {
			return &a
		}
	}
	return nil
}

func (h *Context) lacksIntactQuorum() bool {
	intact := slices.DeleteFunc(slices.Clone(h.Members), h.IsCorrupt)
	unidentified := slices.Contains(h.alarms(observed.AlarmCorrupt), observed.Alarm{Type: observed.AlarmCorrupt})
	return unidentified || len(intact) < len(h.Members) && len(intact) < quorum.Of(len(h.Members))
}

// maxHeadroom exceeds etcd's largest request.
const maxHeadroom = 2 << 20

// Fits reports whether a database of this size accepts writes. etcd raises NOSPACE for the write that would exceed the quota, so a full
// database may be slightly smaller than its quota.
func Fits(size, quota int64) bool { return size+min(maxHeadroom, quota/4) < quota }

// FreeSpaceRemedy is the advice for a full database.
const FreeSpaceRemedy = "Raise spec.options.quotaBackendBytes (chart value quotaBackendBytes), which also clears the alarm; " +
	"or delete keys, then create a Compact and a Defragment request"

// LargestDatabase returns the largest database size that any member reports.
func (h *Context) LargestDatabase() (size int64) {
	for _, m := range h.Members {
		size = max(size, m.Answer.DBSize)
	}
	return size
}

// DatabaseFull refuses a request while the NOSPACE alarm is active and a member has no space left below the quota that it runs with.
// A member that does not respond is assumed to have the largest size that any other reports.
func (h *Context) DatabaseFull() *Refusal {
	for _, m := range h.Members {
		if size := cmp.Or(m.Answer.DBSize, h.LargestDatabase()); h.NoSpace() && !Fits(size, m.RunningQuota()) {
			return Refuse(opsv1alpha1.ReasonDatabaseFull, "etcd has raised the NOSPACE alarm and rejects writes: "+
				"the database of member %s has %d bytes, with a quota of %d. %s", m.Name, size, m.RunningQuota(), FreeSpaceRemedy)
		}
	}
	return nil
}

// ResolvedAlarm returns an alarm whose cause is gone and that can be cleared now, or nil. etcd never clears an alarm automatically.
func (h *Context) ResolvedAlarm() *observed.Alarm {
	if h.healthyMember() == nil {
		return nil
	}
	// Only the request that removed the member knows that the corruption left with it. The alarm may also come from a restored snapshot.
	if a := h.orphanedAlarm(); a != nil && h.Request.Spec.Type == opsv1alpha1.ReplaceMember && h.Request.Status.StartedAt != nil {
		return a
	}
	if h.NoSpace() && h.DatabaseFull() == nil {
		return &observed.Alarm{Type: observed.AlarmNoSpace}
	}
	return nil
}

// ClearAlarm clears the alarm that ResolvedAlarm returns. If that was the last one, it verifies that etcd accepts a write.
func (h *Context) ClearAlarm(ctx context.Context) error {
	alarm, corrupt := h.ResolvedAlarm(), len(h.alarms(observed.AlarmCorrupt))
	if alarm.Type == observed.AlarmNoSpace {
		target, err := h.Target(ctx, h.healthyMember())
		if err != nil {
			return err
		}
		return h.MemberClient.DisarmNoSpace(ctx, corrupt == 0, target)
	}
	return h.Maintain(ctx, h.healthyMember(), func(ctx context.Context, c etcd.Maintenance) error {
		if err := c.DisarmRemoved(ctx, alarm.MemberID); err != nil || corrupt > 1 || h.NoSpace() {
			return err
		}
		return c.ProbeWrite(ctx)
	})
}

// Target returns the address and credentials for administrative calls to a member.
func (h *Context) Target(ctx context.Context, m *Member) (etcd.Target, error) {
	target, err := h.MemberClient.AdminTarget(ctx, h.RawCluster, m.Host())
	if err != nil {
		return target, fmt.Errorf("connect to member %s: %w", m.Name, err)
	}
	return target, nil
}

// Maintain runs maintenance calls against one member, within members.RequestTimeout.
func (h *Context) Maintain(ctx context.Context, m *Member, do func(context.Context, etcd.Maintenance) error) error {
	target, err := h.Target(ctx, m)
	if err != nil {
		return err
	}
	return members.Call(ctx, h.Dialer.DialMaintenance, target, do)
}
