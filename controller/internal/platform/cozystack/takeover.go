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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs;backups,verbs=create
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs/status;restorejobs/status,verbs=patch

// The takeover policies of charts/etcd-controller deny the built-in driver's writes for etcd jobs. policyJobs covers
// the writes that can be judged by the written object alone. Each of the others also needs a parameter object.
const (
	policyJobs      = "etcd-takeover.cozy-etcd.io"
	policyClasses   = "etcd-takeover-classes.cozy-etcd.io"
	policyRestores  = "etcd-takeover-restores.cozy-etcd.io"
	policySnapshots = "etcd-takeover-snapshots.cozy-etcd.io"
)

// probeTTL is how long the result of a policy probe is cached.
const probeTTL = time.Second

// DeniedByPolicy reports whether err is a denial by the named ValidatingAdmissionPolicy.
func DeniedByPolicy(err error, policy string) bool {
	return apierrors.IsForbidden(err) && NamesPolicy(err, policy)
}

// NamesPolicy reports whether err comes from the named ValidatingAdmissionPolicy. Unlike DeniedByPolicy, it includes a
// binding that found no parameter, which the API server reports as Invalid.
func NamesPolicy(err error, policy string) bool {
	return err != nil && strings.Contains(err.Error(), "ValidatingAdmissionPolicy '"+policy+"'")
}

// probePolicy returns why the built-in driver could start new etcd jobs, or "" if the API server prevents that. The
// policies treat our dry run as a write of that driver.
func (g *Guard) probePolicy(ctx context.Context) string {
	g.probe.Lock()
	defer g.probe.Unlock()

	now := g.Now()
	isFresh := !g.probe.at.IsZero() && now.Sub(g.probe.at) < probeTTL
	if isFresh {
		return g.probe.problem
	}

	job := &backupsv1alpha1.BackupJob{
		Namespace: g.ControllerNamespace, Name: "takeover-proof",
	}
	job.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: "etcd"}
	job.Spec.BackupClassName = "none"
	err := g.Client.Create(ctx, job, client.DryRunAll)

	g.probe.at = now
	g.probe.problem = probeResult(err, policyJobs)
	return g.probe.problem
}

// probeJob returns why the built-in driver could start this unclaimed job, or "" if the API server prevents that. The
// policies may not see the job or its Backup yet, so probeJob tries the built-in driver's next write in a dry run.
func (g *Guard) probeJob(ctx context.Context, job client.Object) string {
	now := text.Time(g.Now())
	started := client.RawPatch(types.MergePatchType, []byte(`{"status":{"startedAt":"`+now+`"}}`))

	var err error
	policies := []string{policySnapshots}
	switch job := job.(type) {
	case *backupsv1alpha1.BackupJob:
		if job.Spec.ApplicationRef.Kind == backupsv1alpha1.EtcdApplicationKind {
			err = g.dryRunBackup(ctx, job)
		} else {
			// The built-in driver takes no snapshot of another kind, but writes the status to fail the job.
			err = g.Client.Status().Patch(ctx, job.DeepCopy(), started, client.DryRunAll)
			policies = []string{policyClasses, policyJobs}
		}
	case *backupsv1alpha1.RestoreJob:
		err = g.Client.Status().Patch(ctx, job.DeepCopy(), started, client.DryRunAll)
		policies = []string{policyRestores, policyJobs} // policyJobs denies writes to a copy of one of our jobs.
	}

	if why := probeResult(err, policies...); why != "" {
		return "Cozystack's built-in driver is running, and " + why
	}
	return ""
}

// dryRunBackup creates the Backup of a job in a dry run.
func (g *Guard) dryRunBackup(ctx context.Context, job *backupsv1alpha1.BackupJob) error {
	backup := &backupsv1alpha1.Backup{Namespace: job.Namespace, Name: job.Name}
	backup.Spec = backupsv1alpha1.BackupSpec{
		ApplicationRef: job.Spec.ApplicationRef,
		StrategyRef:    backupstrategy.StrategyRef("none"),
		TakenAt:        metav1.NewTime(g.Now()),
	}
	return g.Client.Create(ctx, backup, client.DryRunAll)
}

// probeResult returns "" if one of the policies denied the write. Otherwise it describes the problem, and names the
// first policy. AlreadyExists counts as an allowed write, because the API server reports it only after admission.
func probeResult(err error, policies ...string) string {
	policy := policies[0]
	switch {
	case slices.ContainsFunc(policies, func(p string) bool { return DeniedByPolicy(err, p) }):
		return ""
	case err == nil, apierrors.IsAlreadyExists(err):
		return fmt.Sprintf("ValidatingAdmissionPolicy %q does not block its etcd jobs", policy)
	}
	return fmt.Sprintf("it is unknown whether ValidatingAdmissionPolicy %q blocks its etcd jobs: %v", policy, err)
}
