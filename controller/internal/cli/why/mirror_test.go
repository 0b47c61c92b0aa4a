package why

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestABackupLeadsToTheMirrorThatItWaitsFor(t *testing.T) {
	const available = `{type: Ready, status: "True", reason: MirrorAvailable}`
	for name, c := range map[string]struct {
		state           string
		waited          time.Duration
		forbidden       string
		conditions, has string
	}{
		"a short wait":       {"Pending", time.Minute, "", available, "No problem found"},
		"unable to delete":   {"Pending", time.Minute, "", available + `, {type: Pruned, status: "False"}`, "No problem found"},
		"an outage":          {"Pending", time.Minute, "", ready("StoreUnavailable", "refused"), "describe backupmirror m"},
		"the daily limit":    {"Limited", time.Minute, "", available, "raise spec.dailyLimit"},
		"a tenant's outlook": {"Pending", 48 * time.Hour, "BackupMirror", available, "why backupmirror/m"},
	} {
		record := fmt.Sprintf(`[{"mirror":"m","state":%q,"since":%q}]`, c.state, now.Add(-c.waited).Format(time.RFC3339))
		_, text := scene{forbidden: c.forbidden, objects: []string{
			fmt.Sprintf(`Backup b {metadata: {labels: {cozy-etcd.io/mirror: %s}, annotations: {cozy-etcd.io/copies: %q}}, `+
				`spec: {%s}, status: {phase: Ready}}`, c.state, record, app),
			`BackupMirror m {status: {conditions: [` + c.conditions + `]}}`,
		}}.explain(t, "backup/b")
		require.Contains(t, text, c.has, name)
	}
}
