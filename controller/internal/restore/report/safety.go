package report

import (
	"fmt"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// NoSafetySnapshot says why a Replace takes no safety snapshot, and what it keeps of the current data instead.
type NoSafetySnapshot struct {
	Cause string `json:"cause"`
	// KeptVolumes is the number of old volumes that are retained, for KeptSeconds.
	KeptVolumes int   `json:"keptVolumes"`
	KeptSeconds int64 `json:"keptSeconds,omitempty"`
}

// String returns the warning for the report and the plugin's prompt.
func (n NoSafetySnapshot) String() string {
	kept := "No old volume is kept, so this cannot be undone."
	if n.KeptVolumes > 0 {
		retention := time.Duration(n.KeptSeconds) * time.Second
		kept = fmt.Sprintf("There is no rollback, but the restore keeps %s for %dh.",
			text.Count(n.KeptVolumes, "old volume"), retention/time.Hour)
	}
	return "No safety snapshot is taken: " + n.Cause + ". " + kept
}
