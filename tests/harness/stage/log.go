package stage

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// RequireActions waits until the controller has logged these disruptive actions for a request or job, with a cause that
// contains the given text. Each is an action and the start of its target, such as "Evict Pod tenant/etcd-". Other
// actions may be logged too, because timing decides whether the leader is moved or a step is repeated.
func RequireActions(t *testing.T, c *harness.Controller, of client.Object, cause string, want ...string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		var logged []string
		for raw := range strings.Lines(c.LogTail(1 << 24)) {
			var line struct{ Namespace, Name, Action, Target, Cause string }
			if json.Unmarshal([]byte(raw), &line) != nil {
				continue
			}
			sameObject := line.Namespace == of.GetNamespace() && line.Name == of.GetName()
			if sameObject && strings.Contains(line.Cause, cause) {
				logged = append(logged, line.Action+" "+line.Target)
			}
		}
		for _, action := range want {
			found := slices.ContainsFunc(logged, func(s string) bool { return strings.HasPrefix(s, action) })
			assert.True(t, found, "%q is not among %q", action, logged)
		}
	}, time.Minute, harness.Poll)
}
