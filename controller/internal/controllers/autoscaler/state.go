package autoscaler

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// Observed is the state of one EtcdAutoscaler and its etcd, from which the rules decide.
type Observed struct {
	Etcd        string
	Refused     string // why the autoscaler does not apply
	EtcdMissing bool
	Suspended   string // why nothing can be measured or changed for now
	Disabled    bool   // suspended because no section applies
	// Unavailable reports that no member returned its metrics, and WasUnavailable that none did at the previous check.
	Unavailable, WasUnavailable bool
	Storage                     *Storage // nil without that section
	Memory                      *Memory  // nil without that section
	// CannotRestart explains why members can be neither restarted nor defragmented.
	CannotRestart string
	// Blocked explains why the Etcd does not roll out what the autoscaler records.
	Blocked string
	// Down explains that a member is missing, or is neither ready nor returns its metrics. Restarting reports a rolling restart.
	Down       string
	Restarting bool
	Defrag     Defrag
}

// Storage is the state of the database and its volumes. Sizes are in bytes, and those of the fullest member.
type Storage struct {
	Threshold, Step   int64 // percent
	MaxSize, MaxQuota int64
	// Size and Quota are the recorded values. Volume and RunningQuota are the smallest that a member has.
	Size, Quota          int64
	Volume, RunningQuota int64
	DB, InUse            int64
	Rate                 int64 // at which the database file grows, per second
	WAL                  int64 // estimated; known only under pressure
	NoSpace              bool  // the alarm is raised
	// Fixed explains why the volumes cannot grow, and Refused why not even spec.storage.size can.
	Fixed, Refused *observed.Problem
	// QuotaRefused explains why the Etcd would not accept the next quota.
	QuotaRefused *observed.Problem
}

// Memory is the state of the members' memory. Sizes are in bytes.
type Memory struct {
	Threshold, Step int64 // percent
	Max             int64
	// Limit is the recorded value, Written that of the EtcdCluster, and Running the smallest that a member has.
	Limit, Written, Running int64
	// Strained is the largest limit with which a member is above the threshold, and Killed the largest with which one was OOM-killed.
	Strained, Killed int64
	// Crashing is Killed for the members that are down.
	Crashing int64
	// Usage is the largest percentage of its limit that a member uses, and Used the largest amount.
	Usage, Used int64
	// Cooldown is the time that is left of it.
	Cooldown time.Duration
	// Failed reports that a failed request keeps the recorded value from a member, and Withdrawn that the last one was given up.
	Failed, Withdrawn bool
	// FailedRequest is a failed VerticalScaling. It took a member down, so withdrawn memory waits until a user has deleted it.
	FailedRequest string
	// Disowned explains why the autoscaler does not own the memory, and Fixed why it cannot grow.
	Disowned, Fixed *observed.Problem
}

// Defrag is the state of the autoscaler's Defragment requests.
type Defrag struct {
	Open           string // the name of one that has not ended
	AwaitsApproval bool   // by a user
	// Recent reports that one ended within defragInterval. If the quota cannot grow, it may be repeated nevertheless with Retry, or with
	// RetryIfFull under the NOSPACE alarm.
	Recent, Retry, RetryIfFull bool
	Old                        string // the name of one that has ended and is not the latest
	// Killed is the name of one that had a member OOM-killed, while that member still has the same Pod and so the same memory.
	Killed string
}

// values are what the autoscaler records, in bytes. 0 means that it does not own the field.
type values struct{ size, quota, memory int64 }

// recorded returns the values before any growth.
func (s Observed) recorded() (v values) {
	if s.Storage != nil {
		v.size, v.quota = s.Storage.Size, s.Storage.Quota
	}
	if s.ownsMemory() {
		v.memory = s.Memory.Limit
	}
	return v
}

func (s Observed) ownsMemory() bool { return s.Memory != nil && s.Memory.Disowned == nil }

// pending reports whether a member lacks a recorded value.
func (s Observed) pending() bool {
	return s.Storage != nil && s.Storage.pending() || s.ownsMemory() && s.Memory.pending()
}

func (st *Storage) pending() bool { return st.Volume < st.Size || st.RunningQuota < st.Quota }

func (m *Memory) pending() bool { return m.Running < m.Limit }
