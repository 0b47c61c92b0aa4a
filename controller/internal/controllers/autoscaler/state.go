package autoscaler

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// Observed is the state of one EtcdAutoscaler and its etcd, from which the rules decide.
type Observed struct {
	// Etcd is the name of the Etcd.
	Etcd        string
	EtcdMissing bool
	// Refused explains why the autoscaler does not apply.
	Refused string
	// Suspended explains why nothing can be measured or changed for now.
	Suspended string
	// Disabled reports that the autoscaler is suspended because no section of its spec applies to the Etcd.
	Disabled bool

	// Unavailable reports that no member returned its metrics.
	Unavailable bool
	// WasUnavailable reports that no member returned its metrics at the previous check.
	WasUnavailable bool
	// Down explains that a member is missing, or is neither ready nor returns its metrics.
	Down string
	// Restarting reports that a rolling restart is in progress.
	Restarting bool
	// CannotRestart explains why members can be neither restarted nor defragmented.
	CannotRestart string
	// Blocked explains why the Etcd does not roll out what the autoscaler records.
	Blocked string

	// Storage is nil unless spec.storage applies.
	Storage *Storage
	// Memory is nil unless spec.compute applies.
	Memory *Memory
	Defrag Defrag
}

// Storage is the state of the database and its volumes. Sizes are in bytes.
type Storage struct {
	// These come from the autoscaler's spec. Threshold and Step are percentages.
	Threshold, Step   int64
	MaxSize, MaxQuota int64

	// Size and Quota are the recorded values, which the autoscaler's status asks for.
	Size, Quota int64
	// Volume and RunningQuota are the smallest volume and the smallest quota that a member has.
	Volume, RunningQuota int64

	// DB is the size of the largest database file.
	DB int64
	// InUse is the largest amount of data in a file. A defragmentation would shrink the file to about this size.
	InUse int64
	// Rate is by how much the database file grows per second.
	Rate int64
	// WAL is the estimated size of the write-ahead log. It is known only under pressure.
	WAL int64
	// NoSpace reports that the NOSPACE alarm is raised.
	NoSpace bool

	// NotExpandable explains why the volumes cannot be expanded.
	NotExpandable *observed.Problem
	// SizeRefused explains why the Etcd or the namespace would not accept the next spec.storage.size.
	SizeRefused *observed.Problem
	// QuotaRefused explains why the Etcd would not accept the next quota.
	QuotaRefused *observed.Problem
}

// Memory is the state of the members' memory. Sizes are in bytes.
type Memory struct {
	// These come from the autoscaler's spec. Threshold and Step are percentages.
	Threshold, Step int64
	Max             int64

	// Limit is the recorded memory limit.
	Limit int64
	// Written is the limit in the EtcdCluster.
	Written int64
	// Running is the smallest limit that a member has.
	Running int64

	// StrainedAtLimit is the largest limit with which a member is above the threshold, or 0.
	StrainedAtLimit int64
	// KilledAtLimit is the largest limit with which a member was recently OOM-killed, or 0.
	KilledAtLimit int64
	// CrashingAtLimit is like KilledAtLimit, but counts only the members that are down.
	CrashingAtLimit int64
	// UsedPercent is the largest percentage of its limit that a member uses.
	UsedPercent int64
	// UsedBytes is the largest amount that a member uses.
	UsedBytes int64

	// Cooldown is the time that is left of the cool-down after the last change.
	Cooldown time.Duration
	// Failed reports that a member lacks the recorded limit because a request has failed.
	Failed bool
	// Withdrawn reports that the last increase was given up, and may not be tried again yet.
	Withdrawn bool
	// FailedRequest is the name of a failed VerticalScaling request. Such a request took a member down, so withdrawn
	// memory is not tried again until a user has deleted the request.
	FailedRequest string

	// NotOwned explains why the autoscaler does not own the memory.
	NotOwned *observed.Problem
	// Refused explains why the Etcd or the namespace would not accept the next limit.
	Refused *observed.Problem
}

// Defrag is the state of the autoscaler's Defragment requests.
type Defrag struct {
	// OpenRequest is the name of a request that has not ended.
	OpenRequest string
	// AwaitsApproval reports that the open request waits for a user's approval.
	AwaitsApproval bool
	// OldRequest is the name of a request that has ended and is not the latest.
	OldRequest string

	// Recent reports that the latest request ended within defragInterval, or was denied within deniedRetry.
	Recent bool
	// Retry reports that the latest request succeeded at least defragRetry ago. If the quota cannot grow, that allows
	// another request even while Recent is true.
	Retry bool
	// RetryIfFull is like Retry for a request with any outcome. It applies only under the NOSPACE alarm.
	RetryIfFull bool
	// OOMRequest is the name of the request that got a member OOM-killed. It stays set until that member gets a new
	// Pod, because until then the member has the same memory.
	OOMRequest string
}

// values are what the autoscaler records, in bytes. A value of 0 means that the autoscaler does not own the field.
type values struct {
	size   int64
	quota  int64
	memory int64
}

// recordedValues returns the values before any growth.
func (s Observed) recordedValues() values {
	var recorded values
	if s.Storage != nil {
		recorded.size = s.Storage.Size
		recorded.quota = s.Storage.Quota
	}
	if s.ownsMemory() {
		recorded.memory = s.Memory.Limit
	}
	return recorded
}

func (s Observed) ownsMemory() bool {
	return s.Memory != nil && s.Memory.NotOwned == nil
}

// pending reports whether a member lacks a recorded value.
func (s Observed) pending() bool {
	storagePending := s.Storage != nil && s.Storage.pending()
	memoryPending := s.ownsMemory() && s.Memory.pending()
	return storagePending || memoryPending
}

// pending reports whether a member lacks the recorded size or quota.
func (s *Storage) pending() bool {
	return s.Volume < s.Size || s.quotaPending()
}

// quotaPending reports whether a member lacks the recorded quota.
func (s *Storage) quotaPending() bool {
	return s.RunningQuota < s.Quota
}

// pending reports whether a member lacks the recorded limit.
func (m *Memory) pending() bool {
	return m.Running < m.Limit
}
