package state

import (
	"fmt"
	"strings"
)

// Marks is the state of the exclusion between this restore and those of Cozystack's strategy for Kubernetes applications.
type Marks struct {
	// Marked and Unmarked are the Namespaces of control planes that have this job's mark, and that lack it.
	Marked, Unmarked []string
	// OtherRestore describes a restore of Cozystack's that works on one of the control planes.
	OtherRestore string
}

// Conflict says why a restore that has set its marks must write nothing more, or returns "".
func (m Marks) Conflict() string {
	if m.OtherRestore != "" || len(m.Unmarked) == 0 {
		return m.OtherRestore
	}
	return fmt.Sprintf("the restore's mark was removed from Namespace %s, so Cozystack may have restored the control plane since",
		strings.Join(m.Unmarked, ", "))
}

// AwaitsCozystack reports whether a restore of Cozystack's keeps a job without a checkpoint from continuing.
func (s Observed) AwaitsCozystack() bool { return s.Marks.OtherRestore != "" }
