package actions

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

func TestObstaclesArePrintedOnceAboveOneCommand(t *testing.T) {
	var (
		claims   = observed.Obstacle{Reason: "RecreateRefused", Message: "only the\nplatform", Inconclusive: true}
		download = observed.Obstacle{Reason: "DownloadNotChecked", Message: "no space"}
		safety   = observed.Obstacle{Reason: "SafetySnapshotFailed", Message: "needs a Pod too"}
		security = observed.Obstacle{Reason: "MembersNotAdmitted", Message: "violates PodSecurity"}
		size     = observed.Obstacle{Reason: "QuotaTooSmall", Message: "too large"}
	)
	for name, c := range map[string]struct {
		obstacles []observed.Obstacle
		canKeep   bool
		flags     string
		says      string
	}{
		"all have a flag": {
			obstacles: []observed.Obstacle{claims, download, safety},
			canKeep:   true,
			flags:     " --skip-admission-checks --skip-download-check --safety-snapshot=false --keep-old-volumes 72h",
			says:      "(?s)Fix each cause.*refuses everyone.*cannot download.*no rollback",
		},
		"the volumes cannot be kept": {
			obstacles: []observed.Obstacle{download, safety},
			flags:     " --skip-download-check --safety-snapshot=false",
		},
		"one has no flag": {
			obstacles: []observed.Obstacle{size, claims},
			canKeep:   true,
			flags:     " --skip-admission-checks",
			says:      "do not help with QuotaTooSmall",
		},
		"the flag would hide a certain denial": {obstacles: []observed.Obstacle{security, claims}},
	} {
		t.Run(name, func(t *testing.T) {
			findings := report.Report{Obstacles: c.obstacles, CanKeepVolumes: c.canKeep}
			findings.Compatibility = report.Compatibility{Reason: c.obstacles[0].Reason, Message: c.obstacles[0].Message}
			for _, redirected := range []bool{false, true} {
				output := scriptedRestore{findings: findings, redirected: redirected}.run(t, "restore earlier")
				t.Log(output)

				for _, obstacle := range c.obstacles {
					require.Equal(t, 1, strings.Count(output, "  - "+obstacle.String()+"\n"))
				}
				commands := regexp.MustCompile(`cozy-etcd restore .* -n`).FindAllString(output, -1)
				require.Equal(t, []string{"cozy-etcd restore earlier" + c.flags + " -n"}, commands)
				require.Regexp(t, c.says, output)
			}
		})
	}
}

func TestAdviceAfterAFailedSafetySnapshotKeepsTheOldVolumes(t *testing.T) {
	findings := report.Report{CanKeepVolumes: true, Compatibility: report.Compatibility{Reason: "SafetySnapshotFailed"}}

	output := scriptedRestore{findings: findings}.run(t, "restore earlier --skip-dry-run")

	require.Contains(t, output, "restore earlier --safety-snapshot=false --keep-old-volumes 72h -n")
	require.Contains(t, output, "restore earlier -n")
}
