package selection

import (
	"bytes"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// keepSchedule adjusts a CronJob that the restore writes, so that it does not repeat a run. If the value cannot be
// adjusted, it warns instead.
func (insp *inspection) keepSchedule(c *comparedKey, snapshotValue, liveValue []byte) {
	adjusted := keepLastRun(snapshotValue, liveValue, c.sameObject(), time.Now())

	// The method Replace writes the snapshot as it is, so it cannot use the adjusted value.
	if insp.methodReplace {
		needsNoAdjustment := c.sameObject() && bytes.Equal(adjusted, snapshotValue)
		if !needsNoAdjustment {
			insp.warn(warnRepeated, c)
		}
		return
	}
	if adjusted == nil {
		insp.warn(warnRepeated, c)
		return
	}

	insp.adjustValue(c.key, adjusted)
	if !c.sameObject() {
		insp.warn(warnSkipped, c)
	}
}

// keepLastRun returns a snapshot's CronJob with the status of the live CronJob. If the live CronJob is gone or was
// recreated, the last run is unknown, so the result has now as its last run. The last run never becomes earlier than it
// is in the snapshot.
//
// It returns nil if the snapshot's value is not protobuf.
func keepLastRun(snapshotValue, liveValue []byte, sameObject bool, now time.Time) []byte {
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
