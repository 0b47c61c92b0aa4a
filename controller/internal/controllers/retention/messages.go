package retention

import (
	"fmt"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// These limits keep the message short enough for a condition. Rule Report would repeat forever if it were truncated.
const (
	maxListed      = 20
	maxListedBytes = 2000
)

// announcement returns the policy, and when it takes effect.
func (s Observed) announcement() string {
	return s.Policy + " from " + s.From.UTC().Format(time.RFC3339)
}

// message returns the policy, followed by the expired Backups.
func (s Observed) message() string {
	prefix, verb := s.announcement()+": ", "to delete"
	if len(s.Expired) == 0 {
		return prefix + "no Backups to delete"
	}
	if s.DryRun {
		verb = "would be deleted"
	}
	count, size := 0, 0
	for ; count < min(maxListed, len(s.Expired)) && size < maxListedBytes; count++ {
		size += len(s.Expired[count])
	}
	more := ""
	if len(s.Expired) > count {
		more = fmt.Sprintf(" and %d more", len(s.Expired)-count)
	}
	return fmt.Sprintf("%s%s %s: %s%s", prefix, text.Count(len(s.Expired), "Backup"), verb, strings.Join(s.Expired[:count], ", "), more)
}
