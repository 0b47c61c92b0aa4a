package autoscaler

import (
	"cmp"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

const (
	mebibyte = 1 << 20
	gibibyte = 1 << 30

	// leadSeconds is how far ahead growth is projected. It covers a wait for a slot, a volume expansion and a rolling restart: etcd raises
	// NOSPACE for all members as soon as one of them reaches its old quota.
	leadSeconds = 600
	// maxFactor limits one step of the quota, because a burst may be over before the step is rolled out.
	maxFactor = 4
	// walReserve is the part of a volume for six segments of etcd's log, and for what bbolt preallocates.
	walReserve = 384 * mebibyte
	// maxRequest exceeds etcd's largest request. A quota must leave space for one.
	maxRequest = 2 * mebibyte

	// As charts/etcd advises, members need an eighth of the quota as memory, and at least minMemory.
	quotaPerMemory = 8
	minMemory      = 256 * mebibyte
)

func quantity(bytes int64) *resource.Quantity { return resource.NewQuantity(bytes, resource.BinarySI) }

func roundUp(bytes, unit int64) int64 { return (bytes + unit - 1) / unit * unit }

func problem(reason, format string, args ...any) *observed.Problem {
	return &observed.Problem{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// volumeFor returns the volume on which a database of the size of a quota can be defragmented, and quotaFor is its inverse.
func volumeFor(quota int64) int64 { return 2*quota + walReserve }
func quotaFor(volume int64) int64 { return (volume - walReserve) / 2 / mebibyte * mebibyte }

// ahead returns by how much the database is expected to grow before a change is rolled out.
func (st *Storage) ahead() int64 { return st.Rate * leadSeconds }

func (st *Storage) aboveThreshold() bool { return st.DB*100 >= st.RunningQuota*st.Threshold }

// pressure explains why the database needs more space, or returns nil. Messages hold no measurements, which would change at each check.
func (st *Storage) pressure() *observed.Problem {
	if p := st.quotaPressure(); p != nil || !st.volumeFills() {
		return p
	}
	return problem(autoscalingv1alpha1.ReasonAboveThreshold,
		"the database is about to fill its volume of %s, which cannot hold the quota of %s", quantity(st.Volume), quantity(st.RunningQuota))
}

// volumeFills reports pressure on a volume that is full before the quota is reached, as 1Gi is with etcd's default of 2Gi. Like
// charts/etcd, it leaves at least half of a small volume to the database.
func (st *Storage) volumeFills() bool {
	room := max(st.Volume-walReserve, st.Volume/2)
	return room < st.RunningQuota && (st.DB*100 >= room*st.Threshold || st.DB+st.ahead() >= room)
}

// quotaPressure explains why the database needs a defragmentation or a larger quota, or returns nil.
func (st *Storage) quotaPressure() *observed.Problem {
	switch quota := quantity(st.RunningQuota); {
	case st.NoSpace:
		return problem(autoscalingv1alpha1.ReasonNoSpaceAlarm, "etcd has raised the NOSPACE alarm and rejects writes")
	case st.aboveThreshold():
		return problem(autoscalingv1alpha1.ReasonAboveThreshold, "the database has passed %d%% of its quota of %s", st.Threshold, quota)
	case st.DB+st.ahead() >= st.RunningQuota:
		return problem(autoscalingv1alpha1.ReasonGrowingFast, "the database would reach its quota of %s within ten minutes", quota)
	}
	return nil
}

// lacksDefragSpace reports whether the volume will soon have too little free space for a defragmentation.
func (st *Storage) lacksDefragSpace() bool {
	return st.volumeFills() || st.Volume < volumeFor(st.Quota) && (st.DB+st.InUse)/10*11+2*st.ahead()+walReserve > st.Volume
}

// defragFits reports whether a member's volume can hold the copy.
func (st *Storage) defragFits() bool { return st.DB+st.InUse+st.WAL <= st.Volume }

// defragSuffices reports whether a defragmentation would end the pressure, with a quarter of the threshold to spare.
func (st *Storage) defragSuffices() bool {
	return st.InUse*400 <= st.RunningQuota*st.Threshold*3 && st.InUse+st.ahead() < st.RunningQuota
}

// defragHelps reports whether a defragmentation would free a twentieth of a quota that is nearly used up, or clear the alarm.
func (st *Storage) defragHelps() bool {
	return st.aboveThreshold() && st.DB-st.InUse >= st.RunningQuota/20 || st.NoSpace && st.InUse+maxRequest < st.RunningQuota
}

// largestSize returns the limit of spec.storage.size. It can grow up to the capacity of the volumes without an expansion.
func (st *Storage) largestSize() int64 {
	switch {
	case st.Refused != nil:
		return st.Size
	case st.Fixed != nil:
		return max(st.Size, min(st.Volume, st.MaxSize))
	}
	return max(st.Size, st.MaxSize)
}

// largestVolume returns the size that the volumes have or can get. A driver may have provisioned more than was requested.
func (st *Storage) largestVolume() int64 {
	if st.Fixed != nil {
		return st.Volume
	}
	return max(st.Volume, st.largestSize())
}

func (st *Storage) largestQuota() int64 {
	return min(st.MaxQuota, st.largestSize(), quotaFor(st.largestVolume()))
}

// nextQuota returns the quota after one step. For fast growth it covers twice the lead time, which saves rolling restarts.
func (st *Storage) nextQuota() int64 {
	base := max(st.Quota, st.DB*100/st.Threshold)
	next := min(max(base*(100+st.Step)/100, st.DB+2*st.ahead()), base*maxFactor)
	return min(roundUp(next, 16*mebibyte), st.largestQuota())
}

// sizeFor returns spec.storage.size for a quota. It grows even if the volumes are large enough, because a new member gets only that size.
func (st *Storage) sizeFor(quota int64) int64 {
	size := min(roundUp(volumeFor(quota), gibibyte), st.largestSize())
	switch {
	case volumeFor(quota) <= st.Size:
		return st.Size
	case volumeFor(quota) <= st.Volume:
		size = min(size, st.Volume)
	}
	return max(st.Size, size)
}

// exhausted explains why the quota cannot be raised beyond its recorded value, or returns nil.
func (st *Storage) exhausted() *observed.Problem {
	const orDelete = ", or delete keys"
	needed := max(st.Quota, st.DB+maxRequest)
	switch {
	case st.QuotaRefused != nil:
		return st.QuotaRefused
	case st.largestQuota() > needed:
		return nil
	case st.MaxQuota <= needed:
		return problem(autoscalingv1alpha1.ReasonAtMaximum, "spec.storage.maxQuota is %s. Raise it (chart value autoscaling.storage.maxQuota)%s",
			quantity(st.MaxQuota), orDelete)
	case st.Refused != nil:
		return st.Refused
	case st.Fixed != nil && st.MaxSize > needed:
		return st.Fixed
	}
	return problem(autoscalingv1alpha1.ReasonAtMaximum, "spec.storage.maxSize is %s, which leaves no room to defragment a larger database. "+
		"Raise it (chart value autoscaling.storage.maxSize)%s", quantity(st.MaxSize), orDelete)
}

// pressure explains why the members need more memory, or returns nil.
func (m *Memory) pressure() *observed.Problem {
	switch {
	case m.Killed > 0:
		return problem(autoscalingv1alpha1.ReasonOOMKilled, "a member was OOM-killed with a limit of %s", quantity(m.Killed))
	case m.Strained > 0:
		return problem(autoscalingv1alpha1.ReasonAboveThreshold, "a member uses more than %d%% of its limit of %s", m.Threshold,
			quantity(m.Strained))
	}
	return nil
}

// insufficient reports whether the recorded limit has proved too small. What happened with an earlier limit does not count.
func (m *Memory) insufficient() bool { return max(m.Killed, m.Strained) >= m.Limit }

// due reports whether the limit is to be raised now. A step waits for the previous one, unless that limit kills a member while it is rolled
// out: it would be rolled back before the cool-down ends.
func (m *Memory) due() bool {
	if m.pending() {
		return m.Killed >= m.Limit
	}
	return m.insufficient() && m.Cooldown == 0
}

// withdrawsMemory reports whether to return to the smallest limit that a member has. Members that already have more lose it only if all
// are up, and none needs it.
func (s Observed) withdrawsMemory() bool {
	m := s.Memory
	return s.ownsMemory() && m.Failed && (m.Written < m.Limit || s.Down == "" && m.Killed == 0 && m.Used < m.Running)
}

// exhausted explains why the memory cannot be raised beyond its recorded value, or returns nil.
func (m *Memory) exhausted() *observed.Problem {
	if m.Limit >= m.Max {
		return problem(autoscalingv1alpha1.ReasonAtMaximum, "spec.compute.maxMemory is %s. Raise it (chart value autoscaling.compute.maxMemory)",
			quantity(m.Max))
	}
	return m.Fixed
}

// wantsDefrag reports whether a defragmentation is the answer to the pressure. One that is needed again within defragInterval was not,
// unless the quota cannot be raised, or a larger one is not being rolled out.
func (s Observed) wantsDefrag() bool {
	st, d := s.Storage, s.Defrag
	switch {
	case st == nil || st.quotaPressure() == nil || !st.defragFits() || s.CannotRestart != "" || d.Killed != "":
		return false
	case st.RunningQuota < st.Quota && s.Blocked == "":
		return false
	case st.exhausted() != nil || st.pending() && s.Blocked != "":
		return st.defragHelps() && (!d.Recent || d.Retry || d.RetryIfFull && st.NoSpace)
	}
	return st.defragSuffices() && !d.Recent
}

// next returns the values to record. Storage waits for its previous step, because a new value would restart the first members again
// while the last one still has the old quota. While a member is down, only its own OOM kill raises a value that needs restarts: a new
// one would keep a request from timing out and rolling that member back.
func (s Observed) next() values {
	v := s.recorded()
	if st := s.Storage; st != nil && !s.Unavailable && !st.pending() && !s.storageWaits() {
		if s.Down == "" && st.quotaPressure() != nil && st.exhausted() == nil && s.CannotRestart == "" {
			v.quota = st.nextQuota()
		}
		if v.quota > st.Quota || st.lacksDefragSpace() && st.largestVolume() > st.Volume {
			v.size = st.sizeFor(v.quota)
		}
	}
	m := s.Memory
	if !s.ownsMemory() || m.exhausted() != nil || m.Withdrawn || s.CannotRestart != "" || s.Down != "" && m.Crashing < m.Limit {
		return v
	}
	if m.due() {
		v.memory = roundUp(m.Limit*(100+m.Step)/100, 16*mebibyte)
	}
	if v.quota > s.recorded().quota {
		v.memory = max(v.memory, minMemory, roundUp(v.quota/quotaPerMemory, 16*mebibyte))
	}
	v.memory = min(v.memory, m.Max)
	return v
}

// storageWaits reports whether a defragmentation or a rolling restart comes first. A member that is down for another reason does not
// hold up an expansion: its volume may be full, and those of the others would be next.
func (s Observed) storageWaits() bool {
	if s.Down != "" {
		return s.Restarting
	}
	return s.wantsDefrag()
}

// storageLimit explains why the database cannot get more space, or returns nil.
func (s Observed) storageLimit() *observed.Problem {
	switch st := s.Storage; {
	case s.CannotRestart != "":
		return problem(autoscalingv1alpha1.ReasonCannotRestart, "%s", s.CannotRestart)
	case s.Defrag.AwaitsApproval:
		return problem(autoscalingv1alpha1.ReasonRolloutBlocked, "EtcdOpsRequest %q waits for approval", s.Defrag.Open)
	case st.pending() && s.Blocked != "":
		return problem(autoscalingv1alpha1.ReasonRolloutBlocked, "%s", s.Blocked)
	case st.RunningQuota < st.Quota: // the last step is still to come
		return nil
	case st.volumeFills() && st.largestVolume() <= st.Volume:
		return cmp.Or(st.Refused, st.Fixed, problem(autoscalingv1alpha1.ReasonAtMaximum,
			"spec.storage.maxSize is %s. Raise it (chart value autoscaling.storage.maxSize), or delete keys", quantity(st.MaxSize)))
	case st.volumeFills() && st.quotaPressure() == nil: // an expansion is enough
		return nil
	}
	limit := s.Storage.exhausted()
	switch {
	case limit != nil && s.Defrag.Killed != "":
		return problem(limit.Reason, "%s. EtcdOpsRequest %q had a member OOM-killed: to defragment again, raise the memory or delete it",
			limit.Message, s.Defrag.Killed)
	case limit == nil && s.Storage.pressure() != nil:
		return s.memberDown()
	}
	return limit
}

// memberDown explains that a step waits for a member, or returns nil. A rolling restart has its own timeout.
func (s Observed) memberDown() *observed.Problem {
	if s.Down == "" || s.Restarting {
		return nil
	}
	return problem(autoscalingv1alpha1.ReasonMembersUnavailable, "%s, and neither quota nor memory is raised until it is back. Repair or replace it", s.Down)
}

// memoryLimit explains why the members cannot get more memory, or returns nil.
func (s Observed) memoryLimit() *observed.Problem {
	switch m := s.Memory; {
	case m.Disowned != nil:
		return m.Disowned
	case s.CannotRestart != "":
		return problem(autoscalingv1alpha1.ReasonCannotRestart, "%s", s.CannotRestart)
	case m.Failed || m.Withdrawn:
		retry := "It is tried again after the cool-down"
		if m.FailedRequest != "" {
			retry = fmt.Sprintf("Fix that, and delete EtcdOpsRequest %q to try again", m.FailedRequest)
		}
		return problem(autoscalingv1alpha1.ReasonRolloutFailed, "more memory could not be rolled out. status.gitops of Etcd %q has the cause. %s",
			s.Etcd, retry)
	case m.pending() && s.Blocked != "":
		return problem(autoscalingv1alpha1.ReasonRolloutBlocked, "%s", s.Blocked)
	case m.pending():
		return nil
	case m.insufficient() && m.Crashing < m.Limit:
		return cmp.Or(m.exhausted(), s.memberDown())
	}
	return s.Memory.exhausted()
}

// shortage explains why something that is needed cannot grow, or returns nil.
func (s Observed) shortage() *observed.Problem {
	if s.Storage != nil && s.Storage.pressure() != nil && s.storageLimit() != nil {
		return s.storageLimit()
	}
	if s.Memory != nil && s.Memory.pressure() != nil {
		return s.memoryLimit()
	}
	return nil
}

const (
	// Members are checked before a client that writes burstRate could have used up the free quota, within these bounds. One that writes
	// 1 MiB/s is therefore noticed with seven eighths of it left.
	burstRate   = 16 * mebibyte
	minInterval = 2 * time.Second
	maxInterval = 5 * time.Minute
	// stuckInterval applies while only a user can help.
	stuckInterval = 30 * time.Second
	// memoryInterval applies while a member uses more than half of the threshold.
	memoryInterval = time.Minute
)

// interval returns the time until the next check.
func (s Observed) interval() time.Duration {
	switch {
	case s.Unavailable && s.WasUnavailable:
		return stuckInterval
	case s.Unavailable:
		return minInterval
	}
	next := maxInterval
	if st := s.Storage; st != nil {
		seconds := (st.RunningQuota - st.DB) / max(burstRate, 8*st.Rate)
		next = time.Duration(min(seconds, int64(maxInterval.Seconds()))) * time.Second
		if st.pressure() != nil && s.storageLimit() != nil {
			next = stuckInterval
		}
	}
	if m := s.Memory; s.ownsMemory() {
		if 2*m.Usage >= m.Threshold || m.pressure() != nil {
			next = min(next, memoryInterval)
		}
		if m.Cooldown > 0 && m.insufficient() {
			next = min(next, m.Cooldown)
		}
		if m.Written < m.Limit || m.pending() && s.Blocked != "" && !m.Failed {
			next = min(next, writeGrace)
		}
	}
	return max(next, minInterval)
}
