package why

import (
	"context"
	"slices"
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

const (
	skipAdmissionChecks = "--skip-admission-checks"
	noSafetySnapshot    = "--safety-snapshot=false"
	keepOldVolumes      = "--keep-old-volumes 72h"
)

// flagEffects says what each flag of an advised restore gives up, or keeps.
var flagEffects = map[string]string{
	skipAdmissionChecks: "if the policy refuses everyone, the etcd or control plane stays down. " +
		"Requires permission to update the EtcdCluster",
	noSafetySnapshot:                  "the current data get no Backup, and no rollback is possible",
	keepOldVolumes:                    "the old volumes keep the current data for that long",
	"--skip-download-check":           "if a new member cannot download the snapshot, the etcd stays down",
	"--allow-unknown-encryption-keys": "the API server cannot read the objects whose key it lacks",
}

// admissionReasons are the reasons that the dry run of a write can give.
var admissionReasons = []string{
	backupsv1alpha1.ReasonMembersNotAdmitted,
	backupsv1alpha1.ReasonRecreateRefused,
	backupsv1alpha1.ReasonReleaseUnsafe,
	backupsv1alpha1.ReasonFenceMissing,
	backupsv1alpha1.ReasonVolumesNotKept,
	backupsv1alpha1.ReasonSleepRefused,
	backupsv1alpha1.ReasonInternalError,
}

// describeObstacles lists the obstacles of a failed RestoreJob. If flags get past any of them, it replaces the advice
// for the job's reason with one command. etcd is "" if the job's Backup is gone.
func (w *walker) describeObstacles(ctx context.Context, f *Finding, job *backupsv1alpha1.RestoreJob, etcd string) {
	findings, _, err := report.Read(ctx, w.Reader, job)
	if err != nil {
		return // A job that is refused early has no report.
	}
	obstacles := findings.Obstacles
	refusedInReport := len(obstacles) > 0 && obstacles[0].Reason == f.Reason
	if !refusedInReport {
		obstacles = []observed.Obstacle{{Reason: f.Reason}}
	}
	if len(obstacles) > 1 {
		f.Message = ""
		for _, obstacle := range obstacles {
			f.Obstacles = append(f.Obstacles, obstacle.String())
		}
	}

	args := restoreArgs(job)
	flags, remaining := overridesFor(obstacles)
	if etcd == "" || args == nil || len(flags) == 0 {
		return
	}
	if findings.CanKeepVolumes && slices.Contains(slices.Concat(args, flags), noSafetySnapshot) {
		flags = append(flags, keepOldVolumes)
	}

	f.remedy = nil
	if refusedInReport {
		f.retry = nil
		f.lastSteps = nil
	}
	f.advise("Fix each cause, and restore again. If you cannot, these flags let the restore continue:", "")
	for _, flag := range flags {
		f.advise("  "+flag+": "+flagEffects[flag]+".", "")
		args = append(args, strings.Fields(flag)...)
	}
	if len(remaining) > 0 {
		f.advise("They do not help with "+strings.Join(remaining, " or ")+", so fix that first.", "")
	}
	f.advise("To restore with these flags:", w.Hints.Plugin(args...))
}

// overridesFor returns the flags that get past obstacles, and the reasons of the obstacles that remain. It returns no
// flags if they would also hide a denial that the restore is sure to meet, possibly after the deletion.
func overridesFor(obstacles []observed.Obstacle) (flags, remaining []string) {
	for _, obstacle := range obstacles {
		flag := remedies.Restore[obstacle.Reason].AddFlag
		if obstacle.Inconclusive {
			flag = skipAdmissionChecks
		}
		if flag == "" {
			remaining = append(remaining, obstacle.Reason)
		} else if !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}

	for _, reason := range remaining {
		if slices.Contains(admissionReasons, reason) && slices.Contains(flags, skipAdmissionChecks) {
			return nil, nil
		}
	}
	return flags, slices.Compact(remaining)
}
