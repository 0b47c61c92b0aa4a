package restorejob

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// maxPastReports bounds the reports that a forecast reads.
const maxPastReports = 10

// forecastDowntime adds to the report of a live restore how long its API servers have taken to restart.
func (rc *reconcileContext) forecastDowntime(ctx context.Context, out *report.Report) error {
	if out.Scope == nil {
		return nil
	}
	out.Scope.KeepsRunning = true
	for _, p := range rc.State.Live.ControlPlanes {
		if rc.Checkpoint.ScalesDown() && (p.WantsServers || hasAPIServers(p)) {
			out.Scope.KeepsRunning, out.Scope.StartupSeconds = false, max(out.Scope.StartupSeconds, int64(p.Startup.Seconds()))
		}
	}
	if out.Scope.KeepsRunning {
		return nil
	}
	past, err := rc.pastRestarts(ctx)
	out.Downtime = report.SummarizeDowntime(past)
	return err
}

// pastRestarts returns the restarts that the reports of the application's latest live restores record.
func (rc *reconcileContext) pastRestarts(ctx context.Context) (past []report.PastRestore, _ error) {
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := rc.Reader.List(ctx, jobs, client.InNamespace(rc.Job.Namespace)); err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}
	done := slices.DeleteFunc(jobs.Items, func(j backupsv1alpha1.RestoreJob) bool {
		ended := observeJob(&j)
		return j.Status.CompletedAt == nil || ended.EndReason != backupsv1alpha1.ReasonSucceeded || ended.Deleted
	})
	slices.SortFunc(done, func(a, b backupsv1alpha1.RestoreJob) int {
		return b.Status.CompletedAt.Compare(a.Status.CompletedAt.Time)
	})
	for _, job := range done[:min(len(done), maxPastReports)] {
		cm, stored := &corev1.ConfigMap{}, report.Report{}
		if err := rc.Reader.Get(ctx, rc.key(report.ConfigMapName(job.Name)), cm); client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("read the report of RestoreJob %q: %w", job.Name, err)
		}
		valid := json.Unmarshal([]byte(cm.Data[report.KeyJSON]), &stored) == nil
		if restart := stored.Scope.Restart(); valid && restart > 0 && stored.Application == rc.Checkpoint.Application {
			past = append(past, report.PastRestore{EndedAt: job.Status.CompletedAt.Time, Downtime: restart})
		}
	}
	return past, nil
}
