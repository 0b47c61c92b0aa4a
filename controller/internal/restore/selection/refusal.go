package selection

import (
	"fmt"
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxJoinedNames is the number of names that joinNames spells out.
const maxJoinedNames = 5

func refuse(reason, format string, args ...any) *checkpoint.Refusal {
	return &checkpoint.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func refuseNotFound(format string, args ...any) *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonSelectionNotFound, format, args...)
}

func refuseTooManyObjects() *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonSelectionUnchecked,
		"the control plane has too many objects to check a partial restore. "+
			"Recreate single objects with 'kubectl cozy-etcd get', or restore the whole control plane")
}

// printable escapes and truncates text that comes from a tenant's keys and values.
func printable(s string) string {
	quoted := fmt.Sprintf("%+q", s[:min(len(s), maxKey)])
	withoutQuotes := quoted[1 : len(quoted)-1]
	return text.Truncate(withoutQuotes, maxText+len("…"))
}

// isPrintable reports whether a message can show a text unchanged. That is true for every valid name in Kubernetes.
func isPrintable(s string) bool {
	return printable(s) == s
}

// joinNames joins the first few names for a message, and counts the others.
func joinNames(names []string) string {
	listed := make([]string, min(len(names), maxJoinedNames))
	for i := range listed {
		listed[i] = printable(names[i])
	}

	joined := strings.Join(listed, ", ")
	if len(names) > maxJoinedNames {
		return fmt.Sprintf("%s and %d more", joined, len(names)-maxJoinedNames)
	}
	return joined
}

// formatTimestamp formats a time as Kubernetes shows a deletionTimestamp.
func formatTimestamp(t time.Time) string {
	return t.UTC().Format(time.RFC3339)
}
