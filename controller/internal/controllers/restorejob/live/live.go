// Package live has the steps that only the method Live takes: it stops control planes, and writes keys back into the running etcd.
package live

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// Method is the part of Live in the shared steps.
var Method = steps.Method{
	Verify: verifySnapshot, Check: check, CompleteReport: completeReport, ControlPlanes: controlPlanesToScale,
}

// verifySnapshot also compares the values below the prefix.
func verifySnapshot(ctx context.Context, rc *steps.Context) error {
	req, version, reviewer := syncRequest(rc), rc.Checkpoint.EtcdVersion, rc.NewReviewer()
	req.Skip = reviewer.Skip
	return rc.RunUntilDeadline(ctx, steps.StepVerify, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		e, err := rc.KeySync.Preview(ctx, req)
		if err != nil {
			return nil, err
		}
		e.Verified.Minor = cmp.Or(e.Verified.Minor, database.MinorOf(version))
		found := report.NewFindings(e.Facts, report.Live{Member: e.Member, Revision: e.Revision})
		found.Scope = &e.Scope
		found.Remainder = e.Remainder
		err = reviewer.Review(ctx, e.Facts, found)
		refuseDeletedPredecessor(ctx, reviewer, found)
		found.Warnings = append(found.Warnings, e.Warnings...)
		return func(cp *checkpoint.Checkpoint) { cp.Verified, cp.Findings = &e.Verified, found }, err
	})
}

// check returns why the verified snapshot cannot be written into the running etcd.
func check(_ context.Context, rc *steps.Context) (*observed.Problem, error) {
	if refusal := rc.Checkpoint.SearchRefusal; refusal != nil {
		return &observed.Problem{Reason: refusal.Reason, Message: refusal.Message}, nil
	}
	if f := rc.Checkpoint.Findings; f != nil && f.Scope != nil && f.Scope.Reason != "" {
		return &observed.Problem{Reason: f.Scope.Reason, Message: f.Scope.Message}, nil
	}
	return nil, nil
}

// Observe reads the progress of the write. Before the checkpoint exists, it resolves the control plane or prefix in the options.
func Observe(ctx context.Context, rc *steps.Context) error {
	if cp, f := rc.Checkpoint, &rc.State.Live; cp != nil && cp.Live() && !state.Terminal(rc.State) {
		p := rc.KeySync.Progress(rc.Job.UID)
		f.Loaded, f.Writing, f.Rechecking, f.Rechecked, f.LastError = p.Loaded, p.Writing, p.Rechecking, p.Rechecked, p.LastError
	}
	if rc.Request == nil || !rc.Request.Options.Live() || rc.Request.Options.AllControlPlanes() || rc.State.Request.Options != nil {
		return nil
	}
	stores, controlPlanes, err := rc.Finder().ControlPlanes(ctx, rc.Job.Namespace, rc.Application())
	if err != nil {
		return err
	}
	rc.State.Request.Options = resolveScope(&rc.Request.Options, stores, controlPlanes)
	return nil
}

// resolveScope completes the options with the prefix of a control plane, or the control plane of a prefix. A prefix may belong to an
// unknown client, but must not overlap that of a control plane.
func resolveScope(o *checkpoint.Options, stores []string, controlPlanes []kamajiv1alpha1.TenantControlPlane) *observed.Problem {
	refuse := func(format string, args ...any) *observed.Problem {
		return &observed.Problem{Reason: backupsv1alpha1.ReasonOptionsInvalid, Message: fmt.Sprintf(format, args...)}
	}
	names, found := []string{}, map[string]string{} // prefixes by name
	var part *observed.Problem
	for i := range controlPlanes {
		storage := controlPlanes[i].Status.Storage
		name, prefix := controlPlanes[i].Namespace+"/"+controlPlanes[i].Name, "/"+kamaji.SchemaOf(&controlPlanes[i])+"/"
		ready := storage.Setup.Schema != "" && slices.Contains(stores, storage.DataStoreName)
		switch {
		case ready && (name == o.ControlPlane || controlPlanes[i].Name == o.ControlPlane || prefix == o.Prefix):
			found[name] = prefix
		case o.Prefix != "" && (strings.HasPrefix(o.Prefix, prefix) || strings.HasPrefix(prefix, o.Prefix)):
			part = refuse("spec.options.prefix is %s, and TenantControlPlane %s has its keys below %s: "+
				"restoring only some of them would be inconsistent. Give controlPlane: %s instead", o.Prefix, name, prefix, name)
		}
		if ready {
			names = append(names, name)
		}
	}
	switch {
	case len(found) == 1:
		for name, prefix := range found {
			o.ControlPlane, o.Prefix = name, prefix
		}
		return nil
	case len(found) > 1:
		return refuse("spec.options.controlPlane: more than one control plane on this etcd is named %s: give one of %s",
			o.ControlPlane, steps.JoinNames(slices.Sorted(maps.Keys(found))))
	case o.ControlPlane == "":
		return part
	case o.ControlPlaneUID != "":
		return refuse("%s is no longer a TenantControlPlane on this etcd", o.ControlPlane)
	}
	return refuse("spec.options.controlPlane: %s is not a TenantControlPlane on this etcd; available: %s", o.ControlPlane,
		steps.JoinNames(names))
}

func controlPlanesToScale(ctx context.Context, rc *steps.Context) ([]string, error) {
	cp := rc.Checkpoint
	switch {
	case cp.KeepRunning && cp.Written == nil && !steps.EndsHalfRestored(rc.State):
		return nil, nil
	case cp.ControlPlane != "":
		return []string{cp.ControlPlane}, nil
	case !cp.AllControlPlanes():
		return nil, nil
	}
	return rc.ControlPlaneNames(ctx, rc.Finder(), func(p *kamajiv1alpha1.TenantControlPlane) bool { return !notInRestore(cp, p) })
}

// notInRestore reports whether a control plane is skipped, or was created after the snapshot. Its keys do not change, so it is not scaled.
func notInRestore(cp *checkpoint.Checkpoint, controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
	if cp.Findings.Skips("/" + kamaji.SchemaOf(controlPlane) + "/") {
		return true
	}
	if cp.Findings == nil || cp.Findings.MoreRoots {
		return false
	}
	_, found := slices.BinarySearch(cp.Findings.Roots, kamaji.SchemaOf(controlPlane))
	return !found
}

// maxPastReports bounds the reports that a forecast reads.
const maxPastReports = 10

// completeReport adds the scope to the report, and how long the API servers have taken to restart.
func completeReport(ctx context.Context, rc *steps.Context, out *report.Report) error {
	if out.Scope = report.ScopeOf(rc.Checkpoint); out.Scope == nil {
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
	past, err := pastRestarts(ctx, rc)
	out.Downtime = report.SummarizeDowntime(past)
	return err
}

// pastRestarts returns the restarts that the reports of the application's latest live restores record.
func pastRestarts(ctx context.Context, rc *steps.Context) (past []report.PastRestore, _ error) {
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := rc.Reader.List(ctx, jobs, client.InNamespace(rc.Job.Namespace)); err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}
	done := slices.DeleteFunc(jobs.Items, func(j backupsv1alpha1.RestoreJob) bool {
		ended := steps.ObserveJob(&j)
		return j.Status.CompletedAt == nil || ended.EndReason != backupsv1alpha1.ReasonSucceeded || ended.Deleted
	})
	slices.SortFunc(done, func(a, b backupsv1alpha1.RestoreJob) int {
		return b.Status.CompletedAt.Compare(a.Status.CompletedAt.Time)
	})
	for _, job := range done[:min(len(done), maxPastReports)] {
		cm, stored := &corev1.ConfigMap{}, report.Report{}
		if err := rc.Reader.Get(ctx, rc.Key(report.ConfigMapName(job.Name)), cm); client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("read the report of RestoreJob %q: %w", job.Name, err)
		}
		valid := json.Unmarshal([]byte(cm.Data[report.KeyJSON]), &stored) == nil
		if restart := stored.Scope.Restart(); valid && restart > 0 && stored.Application == rc.Checkpoint.Application {
			past = append(past, report.PastRestore{EndedAt: job.Status.CompletedAt.Time, Downtime: restart})
		}
	}
	return past, nil
}
