package retention

import (
	"fmt"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// The message of the Retention condition is a stored format. The controller parses its prefix, also after an upgrade,
// and compares all of it to find out whether the Backups to delete have been reported. Rewording the rest only repeats the report.

// formatPolicy returns the prefix of the message: the retention policy and the time at which it takes effect.
func formatPolicy(policy string, from time.Time) string {
	return fmt.Sprintf("%s from %s: ", policy, from.UTC().Format(time.RFC3339))
}

// parsePolicy reads the prefix back. It returns zero values if there is none, so the policy counts as not yet announced.
func parsePolicy(message string) (policy string, from time.Time) {
	policy, rest, _ := strings.Cut(message, " from ")
	stamp, _, _ := strings.Cut(rest, ": ")
	from, err := time.Parse(time.RFC3339, stamp)
	if err != nil {
		return "", time.Time{}
	}
	return policy, from
}

// These limits keep the message short enough for a condition. A truncated message would never compare equal.
const (
	maxListed      = 20
	maxListedBytes = 2000
)

// message returns the policy, followed by the expired Backups.
func (s Observed) message() string {
	prefix, verb := formatPolicy(s.Policy, s.From), "to delete"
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
