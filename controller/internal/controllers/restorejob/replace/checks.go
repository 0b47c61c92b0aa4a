package replace

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=create

// stuckPodGrace is how long after its start a restore waits for a member's node to come back, before it is refused.
const stuckPodGrace = time.Minute

// Check returns why the verified snapshot cannot replace the captured cluster. Restores, dry runs and prechecks share these checks.
func Check(ctx context.Context, rc *steps.Context) (*observed.Problem, error) {
	if problem, err := CheckTLSChange(ctx, rc, rc.Checkpoint.Cluster, rc.Checkpoint.Options); problem != nil || err != nil {
		return problem, err
	}
	minors, err := rc.RestoreMinors(ctx)
	if err != nil {
		return nil, err
	}
	if problem, err := checkFit(rc.Checkpoint, minors); problem != nil || err != nil {
		return problem, err
	}
	// This check takes 16 requests and lists all Nodes, so it runs only before the staging, and just before the intent to delete.
	if rc.Checkpoint.Staged == nil || rc.State.Gates.Fenced {
		if problem, err := checkMembersCanStart(ctx, rc); problem != nil || err != nil {
			return problem, err
		}
	}
	switch {
	case rc.Checkpoint.DryRun:
		return blockerAsRefusal(dryRunRecreate(ctx, rc))
	case rc.State.Now.Sub(rc.State.Job.StartedAt) >= stuckPodGrace:
		return blockerAsRefusal(checkPodsCanTerminate(ctx, rc))
	}
	return nil, nil
}

// The admission policy that checks the author of a TLS change, and the name of the RestoreJob that it always refuses in a dry run.
const (
	tlsChangePolicy = "etcd-authority.cozy-etcd.io"
	tlsChangeProbe  = "authority-probe"
)

// CheckTLSChange returns why the options may not change spec.tls of a cluster; nil if they may, or leave it unchanged.
func CheckTLSChange(
	ctx context.Context, rc *steps.Context, cluster map[string]any, options checkpoint.Options,
) (*observed.Problem, error) {
	if options.TLS == "" {
		return nil, nil
	}
	dropped := clusterspec.DroppedTLS(cluster, clusterspec.WithChanges(&checkpoint.Checkpoint{Cluster: cluster, Options: options}))
	confirmation, _, _ := unstructured.NestedString(cluster, "metadata", "annotations", backupsv1alpha1.AnnotationAllowTLSDowngrade)
	if len(dropped) > 0 && !strings.EqualFold(confirmation, "true") {
		return &observed.Problem{Reason: backupsv1alpha1.ReasonTLSDowngrade, Message: fmt.Sprintf(
			"the new tls replaces spec.tls as a whole, and would turn off %s. Nothing was changed. Add what is missing, "+
				"or confirm the downgrade and try again: kubectl -n %s annotate etcdcluster %s %s=true",
			strings.Join(dropped, " and "), rc.Job.Namespace, rc.Application(), backupsv1alpha1.AnnotationAllowTLSDowngrade)}, nil
	}
	probe := &backupsv1alpha1.RestoreJob{ObjectMeta: metav1.ObjectMeta{Namespace: rc.Job.Namespace, Name: tlsChangeProbe}}
	probe.Spec.BackupRef.Name = tlsChangeProbe
	switch err := rc.Client.Create(ctx, probe, client.DryRunAll); {
	case cozystack.DeniedByPolicy(err, tlsChangePolicy):
		return nil, nil
	case err != nil && !apierrors.IsAlreadyExists(err):
		return nil, fmt.Errorf("check ValidatingAdmissionPolicy %s: %w", tlsChangePolicy, err)
	}
	return &observed.Problem{Reason: backupsv1alpha1.ReasonAuthorityPolicyMissing, Message: fmt.Sprintf(
		"spec.tls cannot be changed, because the API server does not check who asks for it. Nothing was changed. "+
			"Install ValidatingAdmissionPolicy and ValidatingAdmissionPolicyBinding %s of the chart etcd-controller", tlsChangePolicy)}, nil
}

// checkFit returns why the verified snapshot does not fit the captured cluster, given the minor versions that the operator can restore.
func checkFit(cp *checkpoint.Checkpoint, minors []string) (*observed.Problem, error) {
	t, err := steps.FitTarget(cp, minors)
	if err != nil {
		return refusalOf(err)
	}
	p := cp.Verified
	facts := artifact.Facts{InUseBytes: p.InUseBytes, StorageVersion: p.Minor, Auth: artifact.Auth{Enabled: p.AuthEnabled}}
	if p.CorruptMember != "" && cp.PreviousUID != "" { // without a live cluster, such data are better than none
		facts.Alarms = []artifact.Alarm{{MemberID: p.CorruptMember, Type: artifact.AlarmCorrupt}}
	}
	if err := artifact.Fit(facts, artifact.PreparedBytes(p.DatabaseBytes, p.InUseBytes), t); err != nil {
		return &observed.Problem{Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonVersionUnsupported), Message: err.Error()}, nil
	}
	return nil, nil
}

// largestStagedSize returns the size of the larger of the staged snapshot and the staged safety snapshot, as far as known.
func largestStagedSize(cp *checkpoint.Checkpoint) int64 {
	size := artifact.PreparedBytes(cp.Verified.DatabaseBytes, cp.Verified.InUseBytes)
	if s := cp.Safety; s != nil && s.Verified != nil {
		size = max(size, artifact.PreparedBytes(s.Verified.DatabaseBytes, s.Verified.InUseBytes))
	}
	return size
}

// checkMembersCanStart returns why new members could not start. Running members have already read their Secrets and bound their volumes,
// so they do not notice what is missing, and a rollback would fail in the same way.
func checkMembersCanStart(ctx context.Context, rc *steps.Context) (*observed.Problem, error) {
	cluster, err := etcdv1alpha2.ClusterOf(&unstructured.Unstructured{Object: clusterspec.WithChanges(rc.Checkpoint)})
	if err != nil {
		// returned as the problem
		return &observed.Problem{Reason: backupsv1alpha1.ReasonRecreateRefused, Message: err.Error()}, nil //nolint:nilerr
	}
	cluster.Namespace = rc.Job.Namespace
	err = etcd.CheckMemberSecrets(ctx, rc.Reader, cluster, rc.State.Now)
	if err == nil {
		err = rc.Preflight().CheckStorageClass(ctx, cluster, rc.Checkpoint.KeepVolumesSeconds > 0)
	}
	if err == nil {
		err = rc.Preflight().CheckRecreation(ctx, cluster, rc.Cluster != nil, largestStagedSize(rc.Checkpoint))
	}
	// A Pod that would not terminate is reported first, and its node may still come back.
	if err == nil && rc.Cluster != nil && checkPodsCanTerminate(ctx, rc) == nil {
		err = rc.Preflight().CheckNodes(ctx, cluster, rc.State.Cluster.ReadyMembers)
	}
	return refusalOf(err)
}

// dryRunRecreate checks that the cluster can be deleted and recreated now. It changes nothing.
func dryRunRecreate(ctx context.Context, rc *steps.Context) error {
	if rc.OperatorRuns != nil {
		if err := rc.OperatorRuns(ctx); err != nil {
			return err
		}
	}
	if err := checkPodsCanTerminate(ctx, rc); err != nil {
		return err
	}
	if err := rc.StoreCA.PrepareRestore(ctx, rc.Job.Namespace, rc.Checkpoint.Source, rc.Checkpoint.DryRun); err != nil {
		return err
	}
	err := rc.Client.Create(ctx, clusterspec.Recreated(rc.Checkpoint), client.DryRunAll, client.FieldOwner(fieldmanager.Restore))
	switch {
	case apierrors.IsAlreadyExists(err): // admission and validation come first
		return nil
	case refusedByFence(err) && !rc.State.Lock.Fenced: // the fence of an earlier restore, which this one replaces
		return nil
	case rc.Cluster != nil && preflight.RefusedByQuota(err): // quotas are checked last, and the deletion frees one cluster
		return nil
	case apierrors.IsForbidden(err):
		return fault.Transientf(backupsv1alpha1.ReasonRecreateRefused, "the API server would refuse the recreated EtcdCluster: %w", err)
	}
	return classifyCreateError(err, "the API server would refuse the recreated EtcdCluster")
}

func checkPodsCanTerminate(ctx context.Context, rc *steps.Context) error {
	if rc.Cluster == nil {
		return nil
	}
	return rc.Preflight().CheckPodsCanTerminate(ctx, rc.Job.Namespace, rc.Application(), rc.State.Now)
}

// refusalOf turns a terminal error into a refusal. Any other stays an error.
func refusalOf(err error) (*observed.Problem, error) {
	if fault.ClassOf(err) == fault.Terminal {
		return &observed.Problem{Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonInternalError), Message: err.Error()}, nil
	}
	return nil, err
}

// blockerAsRefusal turns what a restore would wait for into a refusal. A failed read stays an error.
func blockerAsRefusal(err error) (*observed.Problem, error) {
	var known *fault.Error
	if errors.As(err, &known) && known.Class != fault.Conflict {
		return &observed.Problem{Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonRecreateRefused), Message: err.Error()}, nil
	}
	return nil, err
}
