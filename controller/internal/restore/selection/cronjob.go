package selection

import (
	"bytes"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// keepSchedule adjusts a CronJob that the restore writes, so that it does not repeat a run. If the value cannot be
// adjusted, it warns instead.
func (insp *inspection) keepSchedule(c *comparedKey, snapshotValue, liveValue []byte) {
	adjusted := kube.KeepLastRun(snapshotValue, liveValue, c.sameObject(), time.Now())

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
