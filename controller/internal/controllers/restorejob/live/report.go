package live

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// maxPastReports bounds the reports that a forecast of the downtime reads.
const maxPastReports = 10

// completeReport adds the scope to the report. The scope is what the restore changes. If API servers will be stopped,
// it also adds how long they have taken to restart before.
func completeReport(ctx context.Context, rc *steps.Context, out *report.Report) error {
	out.Scope = report.ScopeOf(rc.Checkpoint)
	if out.Scope == nil {
		return nil
	}

	// A restore that is refused for lack of a pause can only run with one, so its report forecasts that downtime.
	needsPause := rc.Checkpoint.Findings.Scope.Reason == backupsv1alpha1.ReasonPauseNeeded
	out.Scope.KeepsRunning = !needsPause
	for _, controlPlane := range rc.State.Live.ControlPlanes {
		running := controlPlane.WantsServers || hasAPIServers(controlPlane)
		if running && rc.Checkpoint.ScalesDown() {
			out.Scope.KeepsRunning = false
			out.Scope.StartupSeconds = max(out.Scope.StartupSeconds, int64(controlPlane.Startup.Seconds()))
		}
	}
	if out.Scope.KeepsRunning {
		return nil
	}

	past, err := pastRestarts(ctx, rc)
	out.Downtime = report.SummarizeDowntime(past)
	return err
}

// pastRestarts returns how long the API servers took to restart in the application's latest live restores.
func pastRestarts(ctx context.Context, rc *steps.Context) ([]report.PastRestore, error) {
	jobs, err := latestLiveRestores(ctx, rc)
	if err != nil {
		return nil, err
	}

	var past []report.PastRestore
	for i := range jobs {
		job := &jobs[i]
		configMap := &corev1.ConfigMap{}
		err := rc.Uncached.Get(ctx, rc.Key(report.ConfigMapName(job.Name)), configMap)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read the report of RestoreJob %q: %w", job.Name, err)
		}
		if restart := restartInReport(configMap, rc.Checkpoint.Application); restart > 0 {
			past = append(past, report.PastRestore{EndedAt: job.Status.CompletedAt.Time, Downtime: restart})
		}
	}
	return past, nil
}

// latestLiveRestores returns the latest successful live restores in the job's namespace, newest first.
func latestLiveRestores(ctx context.Context, rc *steps.Context) ([]backupsv1alpha1.RestoreJob, error) {
	list := &backupsv1alpha1.RestoreJobList{}
	if err := rc.Uncached.List(ctx, list, client.InNamespace(rc.Job.Namespace)); err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}

	var jobs []backupsv1alpha1.RestoreJob
	for _, job := range list.Items {
		result := steps.ObserveJob(&job)
		succeeded := job.Status.CompletedAt != nil && result.EndReason == backupsv1alpha1.ReasonSucceeded
		// Only the method Replace sets the condition Deleted.
		if succeeded && !result.Deleted {
			jobs = append(jobs, job)
		}
	}

	slices.SortFunc(jobs, func(a, b backupsv1alpha1.RestoreJob) int {
		return b.Status.CompletedAt.Compare(a.Status.CompletedAt.Time)
	})
	return jobs[:min(len(jobs), maxPastReports)], nil
}

// restartInReport returns how long the API servers took to restart, according to the ConfigMap of a report. It returns
// 0 if the report is invalid, is about another application, or has no such measurement.
func restartInReport(configMap *corev1.ConfigMap, application string) time.Duration {
	var stored report.Report
	if err := json.Unmarshal([]byte(configMap.Data[report.KeyJSON]), &stored); err != nil {
		return 0
	}
	if stored.Application != application {
		return 0
	}
	return stored.Scope.Restart()
}
