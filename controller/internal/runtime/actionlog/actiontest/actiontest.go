// Package actiontest captures the log of disruptive actions in tests.
package actiontest

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/go-logr/logr/funcr"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/log"
)

// Log holds the actions that were logged at the default level. It is not safe for concurrent use.
type Log struct {
	// Actions has the action and the target of each line, such as "Evict Pod a/b".
	Actions []string
	Causes  []string
}

// Capture returns a context whose logger writes to the returned Log.
func Capture(t *testing.T) (context.Context, *Log) {
	captured := &Log{}
	logger := funcr.NewJSON(func(raw string) {
		var line struct{ Action, Target, Cause string }
		require.NoError(t, json.Unmarshal([]byte(raw), &line))
		if line.Action != "" {
			captured.Actions = append(captured.Actions, line.Action+" "+line.Target)
			captured.Causes = append(captured.Causes, line.Cause)
		}
	}, funcr.Options{})
	return log.IntoContext(t.Context(), logger), captured
}
