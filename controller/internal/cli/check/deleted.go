package check

import (
	"context"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxDeletedApplications keeps the summary of checkDeletedApplications short.
const maxDeletedApplications = 3

// checkDeletedApplications names the deleted Kubernetes applications that can return. A deletion that the controller
// has seen is no fault, and checkHealth reports any other.
func (c *checker) checkDeletedApplications(_ context.Context, r *result) error {
	etcds, _ := c.allEtcds() // Other checks report the error.
	var described []string
	for _, e := range etcds {
		for _, deleted := range e.DeletedApplications {
			if step := e.BringBack(deleted); step.Command != "" {
				described = append(described, step.Text+" "+step.Command)
			}
		}
	}
	if len(described) == 0 {
		return errUnused
	}

	shown := described[:min(len(described), maxDeletedApplications)]
	r.Summary = strings.Join(shown, "; ")
	if omitted := len(described) - len(shown); omitted > 0 {
		r.Summary += "; " + text.More(omitted) + ", which 'backups -A' lists"
	}
	return nil
}
