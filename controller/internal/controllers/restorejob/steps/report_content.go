package steps

import (
	"cmp"
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/impact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// buildReport describes what the restore will change, from the findings of the verification.
func (rc *Context) buildReport(ctx context.Context) (report.Report, error) {
	cp := rc.Checkpoint
	found := cp.Findings
	content := report.Report{
		FormatVersion: report.FormatVersion,
		Namespace:     rc.Job.Namespace,
		RestoreJob:    rc.Job.Name,
		Application:   cp.Application,
		Backup:        rc.BackupName(),
		DryRun:        cp.DryRun,
		WrittenAt:     metav1.NewTime(rc.State.Now),
		Snapshot: report.Snapshot{
			TakenAt:     cp.TakenAt,
			EtcdVersion: cmp.Or(cp.EtcdVersion, cp.Verified.Minor),
			Revision:    cp.Verified.Revision,
			Keys:        cp.Verified.Keys,
			Bytes:       found.DatabaseBytes,
			ObjectBytes: cp.Verified.SizeBytes,
		},
		Live: report.Live{
			Member:       found.LiveMember,
			Revision:     found.LiveRevision,
			Keys:         found.LiveKeys,
			Error:        found.LiveError,
			OtherCluster: cp.Origin.OtherCluster,
		},
		Deleted:  found.Deleted,
		Created:  found.Created,
		Warnings: checkpoint.Texts(append(cp.MirrorWarnings(), cp.Warnings()...)),
		Notes:    cp.FinalWarnings(),
		Nodes: report.Nodes{
			Removed:   report.Names(found.RemovedNodes),
			Returning: report.Names(found.ReturningNodes),
		},
		Recovery:  report.RecoveryOf(cp),
		Obstacles: rc.State.Obstacles,
	}
	rc.addControlPlanes(ctx, &content)

	// With a recovery target, the verified size is that of the snapshot with the change log applied. The report needs
	// the size of the S3 object instead.
	if content.Recovery != nil {
		content.Snapshot.ObjectBytes = cp.Source.SizeBytes
	}
	revisionsComparable := found.LiveRevision > 0 && !cp.Origin.OtherCluster
	if revisionsComparable {
		distance := found.LiveRevision - cp.Verified.Revision
		content.RevisionDistance = &distance
	}

	// The later state is only advice, so a failed read must not hold up the restore.
	later, err := rc.laterState(ctx)
	if err != nil {
		content.Warn("it is unknown whether the change log has a later state: " + status.Brief(err.Error()))
	}
	content.Later = later

	compatibility, err := rc.reportCompatibility(content.Snapshot.EtcdVersion)
	if err != nil {
		return report.Report{}, err
	}
	content.Compatibility = compatibility

	if err := rc.Method.CompleteReport(ctx, rc, &content); err != nil {
		return report.Report{}, err
	}
	return content, nil
}

// addControlPlanes lists the control planes by what the restore does to them. A failed read is noted in the report.
func (rc *Context) addControlPlanes(ctx context.Context, content *report.Report) {
	survey, err := impact.ReadSurvey(ctx, rc.Finder(), rc.Job, rc.Checkpoint, rc.Checkpoint.Findings)
	if err != nil {
		content.ControlPlanes.Error = status.Brief(err.Error())
		return
	}
	content.ControlPlanes = survey.ControlPlanes()
	content.CanRestoreLive = survey.LiveCanStandIn()
}

// reportCompatibility lists the size, version and auth setting of the snapshot and of the cluster. If a check has
// refused the restore, the result includes that refusal.
func (rc *Context) reportCompatibility(snapshotVersion string) (report.Compatibility, error) {
	target, err := FitTarget(rc.Checkpoint)
	if err != nil {
		return report.Compatibility{}, err
	}

	verified := rc.Checkpoint.Verified
	obstacles := rc.State.Obstacles
	compatibility := report.Compatibility{
		Compatible:      len(obstacles) == 0,
		InUseBytes:      verified.InUseBytes,
		QuotaBytes:      target.QuotaBytes,
		VolumeBytes:     target.VolumeBytes,
		SnapshotVersion: snapshotVersion,
		ClusterVersion:  target.Version,
		ClusterAuth:     rc.Checkpoint.Findings.LiveAuth,
	}
	if rc.Checkpoint.Source.OnlyPrefix == "" {
		compatibility.SnapshotAuth = new(verified.AuthEnabled)
	}
	if len(obstacles) > 0 {
		compatibility.Reason = obstacles[0].Reason
		compatibility.Message = obstacles[0].Message
	}
	return compatibility, nil
}

// FitTarget returns the properties of the recreated cluster that a snapshot has to fit.
func FitTarget(cp *checkpoint.Checkpoint) (artifact.Target, error) {
	cluster := clusterspec.WithChanges(cp)
	target := artifact.Target{AllowMinor: cp.AllowOtherMinor}
	target.Version, _, _ = unstructured.NestedString(cluster, "spec", "version")
	target.AuthEnabled, _, _ = unstructured.NestedBool(cluster, "spec", "auth", "enabled")
	target.QuotaBytes, _ = clusterspec.NestedInt(cluster, "spec", "options", "quotaBackendBytes")

	size, found, _ := unstructured.NestedFieldNoCopy(cluster, "spec", "storage", "size")
	if !found {
		return target, nil
	}
	volume, err := resource.ParseQuantity(fmt.Sprint(size)) // The size may be an unquoted number of bytes.
	if err != nil {
		return target, fault.Terminalf(backupsv1alpha1.ReasonOptionsInvalid,
			"the storage size %v is not a quantity such as 2Gi: %w", size, err)
	}
	target.VolumeBytes = volume.Value()
	return target, nil
}
