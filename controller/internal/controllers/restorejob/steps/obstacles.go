package steps

import (
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Refuse adds a problem to the obstacles, unless it is nil.
func (rc *Context) Refuse(problem *observed.Problem) {
	if problem != nil {
		rc.addObstacle(observed.Obstacle{Reason: problem.Reason, Message: problem.Message})
	}
}

// Collect adds the result of a check to the obstacles, and returns the error that is to be retried, if any. A terminal
// error is an obstacle. So is any error of a job that is refused already, because a retry would only delay its end.
func (rc *Context) Collect(problem *observed.Problem, err error) error {
	if err == nil {
		rc.Refuse(problem)
		return nil
	}
	if fault.ClassOf(err) != fault.Terminal && !state.Refused(rc.State) {
		return err
	}
	rc.addObstacle(observed.Obstacle{
		Reason:       fault.ReasonOf(err, backupsv1alpha1.ReasonInternalError),
		Message:      err.Error(),
		Inconclusive: preflight.IsInconclusive(err),
	})
	return nil
}

func (rc *Context) addObstacle(obstacle observed.Obstacle) {
	if !slices.Contains(rc.State.Obstacles, obstacle) {
		rc.State.Obstacles = append(rc.State.Obstacles, obstacle)
	}
}

func decideChecksFailed(s state.Observed) Decision {
	first, others := s.Obstacles[0], s.Obstacles[1:]
	note := UnchangedNote(s)
	// The report of a Kubernetes application has only the first obstacle.
	if len(others) > 0 && s.Checkpoint.ControlPlaneUID == "" {
		note += ". The report of a dry run lists " + text.Count(len(others), "more obstacle")
	}
	return AbortWith(first.Reason, "%s: %s", first.Message, note)
}
