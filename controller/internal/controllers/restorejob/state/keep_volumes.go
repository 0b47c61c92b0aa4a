package state

import (
	"encoding/json"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// Limits of optionKeepVolumes. Less would be over before the restore is.
const (
	minKeepVolumes = time.Hour
	maxKeepVolumes = 90 * 24 * time.Hour
)

// keepVolumes reads optionKeepVolumes.
func keepVolumes(value json.RawMessage) (time.Duration, *observed.Problem) {
	if keep, ok := spelling.Duration(scalar(value)); ok && keep >= minKeepVolumes && keep <= maxKeepVolumes {
		return keep, nil
	}
	return 0, optionProblem(`spec.options.%s is %s: give a duration from 1h to 90d, such as "72h" or "30d"`,
		optionKeepVolumes, shorten(string(value)))
}
