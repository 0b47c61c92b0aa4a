package retention

import (
	"fmt"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// The message of the Retention condition is a stored format. The controller parses its prefix, also after an upgrade,
// and compares all of it to find out whether the Backups to delete have been reported. Rewording the rest only repeats the report.

// These limits keep the message short enough for a condition. A truncated message would never compare equal.
const (
	maxListed      = 20
	maxListedBytes = 2000
)

// message returns the policy, followed by the expired Backups.
func (s Observed) message() string {
	prefix, verb := expiry.FormatPolicy(s.Policy, s.From), "to delete"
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
