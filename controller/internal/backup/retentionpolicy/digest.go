package retentionpolicy

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// Digest identifies a set of settings, in a form that is valid as the reason of a condition. A controller stores it to
// notice an edit. The digest of no settings is "".
func Digest(settings []string) string {
	if len(settings) == 0 {
		return ""
	}
	sorted := slices.Sorted(slices.Values(settings))
	sum := sha256.Sum256([]byte(strings.Join(sorted, "\n")))
	return fmt.Sprintf("sha256:%x", sum[:8])
}
