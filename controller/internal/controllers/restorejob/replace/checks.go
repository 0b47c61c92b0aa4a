package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/fence"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=create

// stuckPodGrace is how long a restore waits for a member's node to come back, counted from the start of the restore.
// After that, the restore is refused.
const stuckPodGrace = time.Minute

// Check adds to the obstacles why the verified snapshot cannot replace the captured cluster. Restores, dry runs and
// prechecks share these checks.
func Check(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	if len(cp.Obstacles) > 0 {
		// This dry run is refused already, and has continued only for its download check.
		rc.State.Obstacles = slices.Clone(cp.Obstacles)
		return checkDownload(ctx, rc)
	}

	if err := rc.Collect(CheckTLSChange(ctx, rc, cp.Cluster, cp.Options)); err != nil {
		return err
	}
	if err := rc.Collect(checkFit(cp)); err != nil {
		return err
	}
	if err := checkDownload(ctx, rc); err != nil {
		return err
	}

	// checkRecreation takes over 20 requests and lists all Nodes, so it runs only before the staging and before the
	// deletion. A dry run never stages, so it stops repeating the call once its download check has begun. The Pod of
	// that check would count against quotas.
	downloadCheckBegun := rc.State.Download.PodExists || cp.DownloadCheck.Result != nil
	beforeStaging := cp.Staged == nil && !downloadCheckBegun
	aboutToDelete := rc.State.Gates.Fenced
	if beforeStaging || aboutToDelete {
		if err := rc.Collect(nil, checkOperatorSupported(ctx, rc)); err != nil {
			return err
		}
		if err := rc.Collect(nil, rc.CheckFailedEdits(ctx)); err != nil {
			return err
		}
		if err := rc.Collect(nil, checkNeighbors(ctx, rc)); err != nil {
			return err
		}
		if err := rc.Collect(checkIsolation(ctx, rc)); err != nil {
			return err
		}
		if err := checkRecreation(ctx, rc); err != nil {
			return err
		}
	}

	if cp.DryRun && !downloadCheckBegun {
		if err := rc.Collect(nil, checkSafetyPossible(ctx, rc)); err != nil {
			return err
		}
	}
	if cp.DryRun {
		return rc.Collect(blockerAsRefusal(checkOperatorCanRecreate(ctx, rc)))
	}
	if rc.State.Now.Sub(rc.State.Job.StartedAt) >= stuckPodGrace {
		return rc.Collect(blockerAsRefusal(checkPodsCanTerminate(ctx, rc)))
	}
	return nil
}

// checkDownload adds the obstacles that the result of the download check shows.
func checkDownload(ctx context.Context, rc *steps.Context) error {
	refusal, err := downloadRefusal(ctx, rc)
	if refusal == nil {
		return err
	}
	rc.Refuse(refusal)

	if cp := rc.Checkpoint; cp.DownloadCheck.Result.OverQuota && !cp.SkipSafetySnapshot {
		rc.Refuse(&observed.Problem{
			Reason: backupsv1alpha1.ReasonSafetySnapshotFailed,
			Message: "the safety snapshot needs a Pod too. " +
				"Raise that ResourceQuota, or set spec.options.safetySnapshot to false",
		})
	}
	return nil
}

const (
	// tlsChangePolicy is the admission policy that checks who asks for a change of spec.tls.
	tlsChangePolicy = "etcd-authority.cozy-etcd.io"
	// tlsChangeProbe is the name of a RestoreJob that the policy always refuses in a dry run.
	tlsChangeProbe = "authority-probe"
)

// CheckTLSChange returns why the options may not change spec.tls of a cluster. It returns nil if they may, or if they
// leave spec.tls unchanged.
func CheckTLSChange(
	ctx context.Context, rc *steps.Context, cluster map[string]any, options checkpoint.Options,
) (*observed.Problem, error) {
	if options.TLS == "" {
		return nil, nil
	}

	changed := clusterspec.WithChanges(&checkpoint.Checkpoint{Cluster: cluster, Options: options})
	dropped := clusterspec.DroppedTLS(cluster, changed)
	if len(dropped) > 0 && !tlsDowngradeConfirmed(cluster) {
		message := fmt.Sprintf("the new tls replaces spec.tls as a whole, and would turn off %s. Nothing was changed. "+
			"Add what is missing, or confirm the downgrade and try again: "+
			"kubectl -n %s annotate etcdcluster %s %s=true",
			strings.Join(dropped, " and "),
			rc.Job.Namespace, rc.Application(), backupsv1alpha1.AnnotationAllowTLSDowngrade)
		return &observed.Problem{Reason: backupsv1alpha1.ReasonTLSDowngrade, Message: message}, nil
	}
	return checkTLSChangePolicy(ctx, rc)
}

func tlsDowngradeConfirmed(cluster map[string]any) bool {
	value, _, _ := unstructured.NestedString(cluster,
		"metadata", "annotations", backupsv1alpha1.AnnotationAllowTLSDowngrade)
	return spelling.IsTrue(value)
}

// checkTLSChangePolicy returns a refusal unless the API server enforces tlsChangePolicy. It finds out by creating the
// probe RestoreJob in a dry run, which the policy must deny.
func checkTLSChangePolicy(ctx context.Context, rc *steps.Context) (*observed.Problem, error) {
	probe := &backupsv1alpha1.RestoreJob{
		Namespace: rc.Job.Namespace, Name: tlsChangeProbe,
	}
	probe.Spec.BackupRef.Name = tlsChangeProbe
	err := rc.Client.Create(ctx, probe, client.DryRunAll)
	if cozystack.DeniedByPolicy(err, tlsChangePolicy) {
		return nil, nil
	}
	// AlreadyExists also means that admission has accepted the probe.
	if client.IgnoreAlreadyExists(err) != nil {
		return nil, fmt.Errorf("check ValidatingAdmissionPolicy %s: %w", tlsChangePolicy, err)
	}

	message := fmt.Sprintf("spec.tls cannot be changed, because the API server does not check who asks for it. "+
		"Nothing was changed. "+
		"Install ValidatingAdmissionPolicy and ValidatingAdmissionPolicyBinding %s of the chart etcd-controller",
		tlsChangePolicy)
	return &observed.Problem{Reason: backupsv1alpha1.ReasonAuthorityPolicyMissing, Message: message}, nil
}

// checkFit returns why the verified snapshot does not fit the captured cluster, or nil.
func checkFit(cp *checkpoint.Checkpoint) (*observed.Problem, error) {
	target, err := steps.FitTarget(cp)
	if err != nil {
		return nil, err
	}

	verified := cp.Verified
	facts := database.Facts{
		InUseBytes:     verified.InUseBytes,
		StorageVersion: verified.Minor,
		Auth:           database.Auth{Enabled: verified.AuthEnabled},
	}
	// The alarm CORRUPT counts only if a live cluster would be replaced. Without a cluster, corrupt data are better
	// than none.
	replacesLiveCluster := cp.PreviousUID != ""
	if verified.CorruptMember != "" && replacesLiveCluster {
		facts.Alarms = []database.Alarm{{MemberID: verified.CorruptMember, Type: database.AlarmCorrupt}}
	}

	if err := artifact.Fit(facts, stagedSize(verified), target); err != nil {
		return refusalFromError(err, backupsv1alpha1.ReasonVersionUnsupported), nil
	}
	return nil, nil
}

// stagedSize returns the size that the staged copy of a verified snapshot will have.
func stagedSize(verified *snapshotinfo.Verified) int64 {
	return artifact.PreparedBytes(verified.DatabaseBytes, verified.InUseBytes)
}

// largestStagedSize returns the size of the staged snapshot, or of the staged safety snapshot if that is known to be
// larger.
func largestStagedSize(cp *checkpoint.Checkpoint) int64 {
	size := stagedSize(cp.Verified)
	if cp.Safety != nil && cp.Safety.Verified != nil {
		size = max(size, stagedSize(cp.Safety.Verified))
	}
	return size
}

// checkRecreation runs the checks that the plugin's command "check" shares.
func checkRecreation(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	cluster, err := recreatedCluster(rc)
	if err != nil {
		return rc.Collect(nil, err)
	}

	claims, err := plannedClaims(ctx, rc)
	if err != nil {
		return err
	}
	recreation := preflight.Recreation{
		StagingClaims:  claims,
		Cluster:        cluster,
		Manifest:       clusterspec.Recreated(cp),
		SnapshotBytes:  largestStagedSize(cp),
		FenceOptional:  rc.MissingFence,
		RetainsVolumes: cp.KeepVolumesSeconds > 0,
		SkipDryRuns:    cp.SkipAdmissionChecks,
		Now:            rc.State.Now,
	}
	if rc.Cluster != nil {
		old, err := etcdv1alpha2.ClusterOf(rc.Cluster)
		if err != nil {
			return err
		}
		sameStorage := equality.Semantic.DeepEqual(old.Spec.Storage, cluster.Spec.Storage)
		sameTLS := equality.Semantic.DeepEqual(old.Spec.TLS, cluster.Spec.TLS)
		recreation.ChangesSpec = !sameStorage || !sameTLS
		recreation.ClusterExists = true

		// The cluster's readyMembers can stay too low for as long as a member is joining.
		votes, err := rc.CountVoters(ctx)
		if err != nil {
			return err
		}
		recreation.ReadyMembers = int64(votes.ReadyVoters)
	}
	if rc.Release != nil && !releaseHeld(rc.State) {
		recreation.Release = rc.Release.Object
	}

	for err := range rc.Preflight().Obstacles(ctx, recreation) {
		if err := rc.Collect(nil, err); err != nil {
			return err
		}
	}
	return nil
}

// checkOperatorSupported is not part of checkOperatorCanRecreate, because it must not stop a rollback.
func checkOperatorSupported(ctx context.Context, rc *steps.Context) error {
	if rc.OperatorSupported == nil {
		return nil
	}
	return rc.OperatorSupported(ctx)
}

// checkOperatorCanRecreate checks that the operator runs, that the old Pods can end, and that a new member would trust
// the store.
func checkOperatorCanRecreate(ctx context.Context, rc *steps.Context) error {
	if rc.OperatorRuns != nil {
		if err := rc.OperatorRuns(ctx); err != nil {
			return err
		}
	}
	if err := checkPodsCanTerminate(ctx, rc); err != nil {
		return err
	}
	if rc.Checkpoint.StagesOnClaims() {
		return nil
	}
	return rc.StoreCA.PrepareRestore(ctx, rc.Job.Namespace, rc.Checkpoint.Source, rc.Checkpoint.DryRun)
}

// dryRunRecreate checks that the cluster can be deleted and recreated now. It changes nothing.
func dryRunRecreate(ctx context.Context, rc *steps.Context) error {
	if err := checkOperatorCanRecreate(ctx, rc); err != nil {
		return err
	}

	recreated := clusterspec.Recreated(rc.Checkpoint)
	err := rc.Client.Create(ctx, recreated, client.DryRunAll, client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	switch {
	case apierrors.IsAlreadyExists(err):
		// The API server runs admission and validation before it looks for an existing object, so both have passed.
		return nil
	case fence.Refused(err) && !rc.State.Lock.Fenced:
		// The fence is from an earlier restore, and this restore will replace it.
		return nil
	case rc.Cluster != nil && preflight.RefusedByQuota(err):
		// The API server checks quotas last, and the deletion will free the quota of one cluster.
		return nil
	case apierrors.IsForbidden(err):
		return fault.Transientf(backupsv1alpha1.ReasonRecreateRefused,
			"the API server would refuse the recreated EtcdCluster: %w", err)
	}
	return classifyCreateError(err, "the API server would refuse the recreated EtcdCluster")
}

func checkPodsCanTerminate(ctx context.Context, rc *steps.Context) error {
	if rc.Cluster == nil {
		return nil
	}
	return rc.Preflight().CheckPodsCanTerminate(ctx, rc.Job.Namespace, rc.Application(), rc.State.Now)
}

// blockerAsRefusal turns an error that would stop or delay a restore into a refusal. A conflict stays an error, and so
// does an error without a class, such as a failed read.
func blockerAsRefusal(err error) (*observed.Problem, error) {
	var classified *fault.Error
	if errors.As(err, &classified) && classified.Class != fault.Conflict {
		return refusalFromError(err, backupsv1alpha1.ReasonRecreateRefused), nil
	}
	return nil, err
}

func refusalFromError(err error, fallbackReason string) *observed.Problem {
	return &observed.Problem{Reason: fault.ReasonOf(err, fallbackReason), Message: err.Error()}
}
