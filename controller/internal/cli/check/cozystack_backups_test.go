package check

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestAnApplicationThatCozystackBacksUpIsOnlyAWarning(t *testing.T) {
	ofCozystack := func(application string, age time.Duration) *builder.BackupBuilder {
		return builder.Backup("a", "theirs").ByCozystack(application).TakenAt(fleettest.Now.Add(-age))
	}
	for name, c := range map[string]struct {
		backup           *builder.BackupBuilder
		outcome, finding string
	}{
		"its Backup":            {ofCozystack("prod", time.Hour), warning, "Cozystack has backed up its application prod"},
		"another application's": {ofCozystack("dev", time.Hour), failed, "plan-kubernetes.yaml"},
		"a predecessor's":       {ofCozystack("prod", 1000*time.Hour), failed, "No Plan backs it up"},
		"a failed one":          {ofCozystack("prod", time.Hour).InPhase(backupsv1alpha1.BackupFailed), failed, "No usable Backup"},
	} {
		own := fleettest.NewOwnEtcd("a", "prod")
		own.Plan, own.Backup = nil, c.backup.Build()
		cluster := fleettest.Builder(own).Build()

		var r result
		require.NoError(t, newChecker(t.Context(), cluster, fleettest.Source(cluster), "").checkPlans(t.Context(), &r))
		r.conclude(nil)
		assert.Equal(t, c.outcome, r.Outcome, name)
		assert.Contains(t, strings.Join(append(r.Failures, r.Warnings...), "\n"), c.finding, name)
	}
}
