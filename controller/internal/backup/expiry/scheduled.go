package expiry

import (
	"strconv"
	"strings"
	"time"
)

// A scheduled run starts this long before or after its scheduled time at most. The first bound allows for clock skew,
// the second for schedule.window, schedule.catchUp and the queue.
const (
	earliestStart = time.Hour
	latestStart   = 31 * 24 * time.Hour
)

// scheduled reports whether a Backup comes from a scheduled run of a Plan. Any BackupJob may set planRef, so the name decides.
// This controller and Cozystack's both name a run <plan>-<scheduled Unix time in minutes>, and the run that replaces
// a damaged Backup adds "-again". Unlike the job's owner reference, the name also survives in manifests and old Backups.
func scheduled(backup, plan string, takenAt time.Time) bool {
	number, found := strings.CutPrefix(strings.TrimSuffix(backup, "-again"), plan+"-")
	minutes, err := strconv.ParseInt(number, 10, 32)
	if !found || err != nil {
		return false
	}
	delay := takenAt.Sub(time.Unix(minutes*60, 0))
	return delay >= -earliestStart && delay <= latestStart
}
