package cozystack

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs;backups,verbs=create
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs/status,verbs=patch

// The policies of charts/etcd-controller that keep the driver from etcds: one for all that it writes about jobs, one for each thing that only a parameter tells.
const (
	policy          = "etcd-takeover.cozy-etcd.io"
	policyRestores  = "etcd-takeover-restores.cozy-etcd.io"
	policySnapshots = "etcd-takeover-snapshots.cozy-etcd.io"
)

// fresh is how long one answer of the API server serves everybody who asks whether the fence works.
const fresh = time.Second

// RefusedBy tells the refusal by an admission policy from any other.
func RefusedBy(err error, policy string) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "ValidatingAdmissionPolicy '"+policy+"'")
}

// unfenced says why the driver may take up new jobs of etcds; empty where the API server keeps it from them. The policies count a dry run of ours as a write of that driver.
func (g *Guard) unfenced(ctx context.Context) string {
	g.fence.Lock()
	defer g.fence.Unlock()
	if now := g.Now(); g.fence.asked.IsZero() || now.Sub(g.fence.asked) >= fresh {
		job := &backupsv1alpha1.BackupJob{ObjectMeta: metav1.ObjectMeta{Namespace: g.Own, Name: "takeover-proof"}}
		job.Spec.ApplicationRef, job.Spec.BackupClassName = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: "etcd"}, "none"
		g.fence.asked, g.fence.problem = now, problem(g.Client.Create(ctx, job, client.DryRunAll), policy)
	}
	return g.fence.problem
}

// unfencedJob says the same of one job that nobody has begun: the API server may not know it yet, or not its Backup. What is tried is the driver's next write.
func (g *Guard) unfencedJob(ctx context.Context, job client.Object) string {
	var err error
	by := []string{policySnapshots}
	switch job := job.(type) {
	case *backupsv1alpha1.BackupJob:
		backup := &backupsv1alpha1.Backup{ObjectMeta: metav1.ObjectMeta{Namespace: job.Namespace, Name: job.Name}}
		backup.Spec = backupsv1alpha1.BackupSpec{ApplicationRef: job.Spec.ApplicationRef, StrategyRef: backupstrategy.StrategyRef("none"), TakenAt: metav1.NewTime(g.Now())}
		err = g.Client.Create(ctx, backup, client.DryRunAll)
	case *backupsv1alpha1.RestoreJob:
		started := client.RawPatch(types.MergePatchType, []byte(`{"status":{"startedAt":"`+g.Now().UTC().Format(time.RFC3339)+`"}}`))
		err = g.Client.Status().Patch(ctx, job.DeepCopy(), started, client.DryRunAll)
		by = []string{policyRestores, policy} // of a copy of one of ours, the other knows
	}
	if why := problem(err, by...); why != "" {
		return "Cozystack's own driver is alive, and " + why
	}
	return ""
}

// problem is empty where one of the policies has refused.
func problem(err error, policies ...string) string {
	policy := policies[0]
	switch {
	case slices.ContainsFunc(policies, func(p string) bool { return RefusedBy(err, p) }):
		return ""
	case err == nil, apierrors.IsAlreadyExists(err):
		return fmt.Sprintf("ValidatingAdmissionPolicy %q does not keep it from etcds", policy)
	}
	return fmt.Sprintf("it is not known whether ValidatingAdmissionPolicy %q keeps it from etcds: %v", policy, err)
}
