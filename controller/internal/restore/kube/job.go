package kube

import (
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// KeepLastRun returns a snapshot's CronJob with the status of the live CronJob. If the live CronJob is gone or was
// recreated, the last run is unknown, so the result has now as its last run. The last run never becomes earlier than it
// is in the snapshot.
//
// It returns nil if the snapshot's value is not protobuf.
func KeepLastRun(snapshotValue, liveValue []byte, sameObject bool, now time.Time) []byte {
	cronJob := bodyOf(snapshotValue)
	if cronJob == nil {
		return nil
	}
	snapshotStatus := cronJob.child(objectStatus)

	var status message
	if live := bodyOf(liveValue); sameObject && live != nil {
		status = live.child(objectStatus)
	} else {
		status = snapshotStatus.with(cronJobStatusLastScheduleTime, encodeTimestamp(now))
	}

	if lastRunSeconds(status) < lastRunSeconds(snapshotStatus) {
		return snapshotValue
	}
	return withBody(snapshotValue, cronJob.with(objectStatus, status))
}

// lastRunSeconds returns the Unix time of the last run in a CronJob's status, or 0 if there was none.
func lastRunSeconds(status message) int64 {
	return status.child(cronJobStatusLastScheduleTime).integer(timestampSeconds)
}

func encodeTimestamp(t time.Time) []byte {
	tag := protowire.AppendTag(nil, timestampSeconds, protowire.VarintType)
	return protowire.AppendVarint(tag, uint64(t.Unix()))
}

// WithoutStartTime returns a stored Job without status.startTime. It returns nil unless the Job's deadline is running.
func WithoutStartTime(value []byte) []byte {
	job := bodyOf(value)
	status := job.child(objectStatus)
	hasDeadline := job.child(objectSpec).hasInteger(jobSpecActiveDeadlineSeconds)
	hasStarted := status.child(jobStatusStartTime) != nil
	deadlineRuns := hasDeadline && hasStarted && !Decode(Jobs, value).Finished
	if !deadlineRuns {
		return nil
	}
	return withBody(value, job.with(objectStatus, status.without(jobStatusStartTime)))
}
