package follow

import (
	"regexp"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

var timeMention = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)

// ShortenTimes shows the times in a message to the second. A message that proposes a recovery time keeps all digits,
// because the user copies that time.
func ShortenTimes(message string) string {
	if strings.Contains(message, restoreflags.RecoveryTime) || strings.Contains(message, " --to=") {
		return message
	}
	return timeMention.ReplaceAllStringFunc(message, func(mention string) string {
		if parsed, err := time.Parse(time.RFC3339Nano, mention); err == nil {
			return text.ReadableTime(parsed)
		}
		return mention
	})
}
