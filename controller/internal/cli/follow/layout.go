package follow

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
)

// This file only lays out the controller's messages for a terminal. Text that it does not recognize is printed as it
// is, and no decision depends on it.

// SecondsLayout is the form of the times in a summary.
const SecondsLayout = time.DateTime + " UTC"

// SplitWarnings splits the final message of a restore into its result and its warnings.
func SplitWarnings(message string) (result string, warnings []string) {
	parts := strings.Split(message, ". Warning: ")
	return parts[0], parts[1:]
}

// ShortenResult shortens the times in a result. It leaves out the recovery target if that has shownRevision, which the
// user has seen before the restore.
func ShortenResult(result string, shownRevision int64) string {
	shownTarget := regexp.MustCompile(fmt.Sprintf(`\. Recovery target: \S+, revision %d$`, shownRevision))
	return ShortenTimes(shownTarget.ReplaceAllString(result, ""))
}

var timeMention = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)

// ShortenTimes shows the times in a message to the second. A message that proposes a recovery time keeps all digits,
// because the user copies that time.
func ShortenTimes(message string) string {
	if strings.Contains(message, restoreflags.RecoveryTime) {
		return message
	}
	return timeMention.ReplaceAllStringFunc(message, func(mention string) string {
		if parsed, err := time.Parse(time.RFC3339Nano, mention); err == nil {
			return parsed.Format(SecondsLayout)
		}
		return mention
	})
}
