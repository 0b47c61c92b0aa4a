package report

import (
	"fmt"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Restart returns how long the API servers of a finished live restore took to stop and to start, or 0 if that was not measured.
func (s *Scope) Restart() time.Duration {
	if s == nil || s.DowntimeSeconds == 0 {
		return 0
	}
	return max(time.Second, time.Duration(s.DowntimeSeconds)*time.Second-time.Duration(s.StoppedMilliseconds)*time.Millisecond)
}

// downtime returns the measured downtime of a live restore, or a forecast from measured restarts.
func (s *Scope) downtime(restarts Downtime) string {
	switch {
	case s.DowntimeSeconds > 0:
		return fmt.Sprintf("%s, including %dms for the snapshot and the write", seconds(s.DowntimeSeconds), s.StoppedMilliseconds)
	case s.KeepsRunning:
		return "none, because no API server is stopped"
	case restarts.Restores > 0:
		return fmt.Sprintf("about %s, maximum %s, from the API server restarts of %s", seconds(s.WriteSeconds+restarts.MedianSeconds),
			seconds(s.WriteSeconds+restarts.MaxSeconds), text.Count(restarts.Restores, "earlier restore"))
	case s.StartupSeconds > 0:
		return fmt.Sprintf("about %s plus the shutdown, because the running API servers took %s to start",
			seconds(s.WriteSeconds+s.StartupSeconds), seconds(s.StartupSeconds))
	}
	return "unknown, because no restart of the API servers has been measured; the write takes about " + seconds(s.WriteSeconds)
}
