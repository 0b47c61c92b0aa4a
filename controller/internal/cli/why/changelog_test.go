package why

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

func TestAPlanExplainsItsChangeLog(t *testing.T) {
	for _, c := range []struct {
		reason string
		age    time.Duration
		has    string
	}{
		{"ChangeLogCurrent", time.Hour, "No problem found"}, {"ChangeLogOff", time.Hour, "No problem found"},
		{"WaitingForBase", time.Second, "No problem found"}, {"WaitingForBase", time.Hour, "status --etcd=etcd"},
		{"ChangeLogLagging", time.Second, "cozy-etcd check"}, {"ChangeLogMismatch", time.Second, "Audit"},
	} {
		_, text := scene{objects: []string{fmt.Sprintf(`Plan p {spec: {%s}, status: {conditions: [{type: Ready, status: "True", reason: R}, `+
			`{type: ChangeLog, reason: %s, message: windows, lastTransitionTime: %q}]}}`, app, c.reason, now.Add(-c.age).Format(time.RFC3339)),
		}}.explain(t, "plan/p")
		assert.Contains(t, text, "ChangeLog ("+c.reason+"): windows")
		assert.Contains(t, text, c.has)
	}
}

func TestAnUnreachableTargetIsNotSuggestedAgain(t *testing.T) {
	for reason, repeated := range map[string]bool{"RecoveryTargetUnreachable": false, "ChangeLogUntrusted": true} {
		job := restoreJob("r", "recoveryTime: latest", status("Failed", reason, "no"))
		e, text := scene{objects: []string{backup, job}}.explain(t, "restorejob/r")
		assert.Equal(t, repeated, e.Remedy[len(e.Remedy)-1].Command == "kubectl cozy-etcd restore b --to=latest -n ns", text)
	}
}

func TestTheRecoveryTargetIsLabelled(t *testing.T) {
	job := restoreJob("r", "recoveryRevision: 7",
		`status: {phase: Failed, conditions: [{type: RecoveryTarget, status: "True", reason: TargetResolved, message: revision 7}]}`)
	_, text := scene{objects: []string{backup, job}}.explain(t, "restorejob/r")
	assert.Contains(t, text, "Recovery target: revision 7")
}

// Package remedies is in a lower layer than changelogstate, so it has to repeat the name.
func TestTheRemedyForAnUntrustedLogNamesTheConfigMapOfKeys(t *testing.T) {
	remedy := remedies.Recovery[backupsv1alpha1.ReasonChangeLogUntrusted]
	require.Contains(t, remedy.Text, "ConfigMap "+changelogstate.KeysConfigMap+".")
}
