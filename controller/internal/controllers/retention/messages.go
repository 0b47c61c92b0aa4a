package retention

import (
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// These limits keep the message short enough for a condition. A truncated message would never equal the wanted message,
// so the rule Report would write it again forever.
const (
	maxListed      = 20
	maxListedBytes = 2000
)

// announcement returns the policy, and when it takes effect.
func (s Observed) announcement() string {
	return s.Policy + " from " + text.Time(s.EffectiveFrom)
}

// message returns the message of the Retention condition: the policy, followed by the expired Backups.
func (s Observed) message() string {
	if len(s.Expired) == 0 {
		return s.announcement() + ": no Backups to delete"
	}

	verb := "to delete"
	if s.DryRun {
		verb = "would be deleted"
	}
	count := text.Count(len(s.Expired), "Backup")
	return fmt.Sprintf("%s: %s %s: %s", s.announcement(), count, verb, shortList(s.Expired))
}

// shortList lists the first names, up to maxListed and maxListedBytes, and counts the rest.
func shortList(names []string) string {
	var listed []string
	size := 0
	for _, name := range names {
		if len(listed) >= maxListed || size >= maxListedBytes {
			break
		}
		listed = append(listed, name)
		size += len(name)
	}
	return text.SomeOf(listed, len(names))
}
