package cozystack

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

const (
	kubernetesStrategyKind = "Kubernetes"
	// The Pod that writes the keys has this label, and mounts the Secret of its control plane that has this suffix.
	labelStrategyMode = "kubernetes.strategy.backups.cozystack.io/mode"
	modeRestore       = "restore"
	certificateSuffix = "-datastore-certificate"
)

// KubernetesRestore is a RestoreJob that Cozystack's own strategy for Kubernetes applications has started.
type KubernetesRestore struct {
	Job *backupsv1alpha1.RestoreJob
	// ControlPlane is the restored control plane, as namespace/name.
	ControlPlane string
	// WritesKeys is false if the job restores only disks.
	WritesKeys bool
}

// Running reports whether the job has not ended. A deleted job still has to clean up.
func (r KubernetesRestore) Running() bool { return !r.Job.Status.Phase.Terminal() }

// KubernetesRestores returns those of the jobs that Cozystack's Kubernetes strategy has started. Only the Backup of a
// job shows its strategy, so a job whose Backup is gone is left out. Cozystack fails such a job.
func KubernetesRestores(
	ctx context.Context, r client.Reader, jobs []backupsv1alpha1.RestoreJob,
) ([]KubernetesRestore, error) {
	var restores []KubernetesRestore
	for i := range jobs {
		job := &jobs[i]
		if !startedByOtherDriver(job) || !backupsv1alpha1.PossibleName(job.Spec.BackupRef.Name) {
			continue
		}
		backup := &backupsv1alpha1.Backup{}
		err := r.Get(ctx, client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}, backup)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read the Backup of RestoreJob %s/%s: %w", job.Namespace, job.Name, err)
		}
		strategy := backup.Spec.StrategyRef
		if !backupstrategy.InStrategyGroup(strategy) || strategy.Kind != kubernetesStrategyKind {
			continue
		}
		// The strategy refuses any target but the application of the Backup.
		controlPlane := job.Namespace + "/" + ReleaseName(backup.Spec.ApplicationRef.Name)
		restores = append(restores, KubernetesRestore{Job: job, ControlPlane: controlPlane, WritesKeys: writesKeys(job)})
	}
	return restores, nil
}

func startedByOtherDriver(job *backupsv1alpha1.RestoreJob) bool {
	ours := job.IsDelegated() || job.Annotations[backupsv1alpha1.AnnotationRunAs] == string(job.UID) && job.UID != ""
	return job.Status.StartedAt != nil && !ours
}

func writesKeys(job *backupsv1alpha1.RestoreJob) bool {
	options := struct{ Etcd bool }{Etcd: true}
	if job.Spec.Options != nil {
		_ = json.Unmarshal(job.Spec.Options.Raw, &options) // Cozystack starts no job with invalid options.
	}
	return options.Etcd
}

// RunningRestore describes a restore by Cozystack's Kubernetes strategy that works on one of the control planes, which
// are given as namespace/name. The text names the way out if that restore is stuck. It is "" if there is none.
//
// A job that has not started does not count. It may be waiting for a restore of this controller to remove its mark, so
// the two would wait for each other.
func RunningRestore(ctx context.Context, r deps.Uncached, controlPlanes []string) (string, error) {
	if len(controlPlanes) == 0 {
		return "", nil
	}
	scope := namespaceOfAll(controlPlanes)

	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := r.List(ctx, jobs, scope); err != nil {
		return "", fmt.Errorf("list RestoreJobs: %w", err)
	}
	irrelevant := func(job backupsv1alpha1.RestoreJob) bool {
		inNamespace := func(controlPlane string) bool { return strings.HasPrefix(controlPlane, job.Namespace+"/") }
		return job.Status.Phase.Terminal() || !slices.ContainsFunc(controlPlanes, inNamespace)
	}
	restores, err := KubernetesRestores(ctx, r, slices.DeleteFunc(jobs.Items, irrelevant))
	if err != nil {
		return "", err
	}
	for _, restore := range restores {
		if slices.Contains(controlPlanes, restore.ControlPlane) {
			return fmt.Sprintf("Cozystack's RestoreJob %q is restoring control plane %s (if that job is stuck, delete it)",
				restore.Job.Name, restore.ControlPlane), nil
		}
	}
	return writingPod(ctx, r, controlPlanes, scope)
}

// writingPod describes a Pod that writes the keys of one of the control planes, or returns "". Such a Pod outlasts a
// deleted RestoreJob, and writes until its grace period is over.
func writingPod(ctx context.Context, r client.Reader, controlPlanes []string, scope client.InNamespace) (string, error) {
	pods := &corev1.PodList{}
	if err := r.List(ctx, pods, scope, client.MatchingLabels{labelStrategyMode: modeRestore}); err != nil {
		return "", fmt.Errorf("list the Pods of Cozystack's restores: %w", err)
	}
	for i := range pods.Items {
		pod := &pods.Items[i]
		if pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed {
			continue
		}
		for _, volume := range pod.Spec.Volumes {
			if volume.Secret == nil {
				continue
			}
			name, isCertificate := strings.CutSuffix(volume.Secret.SecretName, certificateSuffix)
			if controlPlane := pod.Namespace + "/" + name; isCertificate && slices.Contains(controlPlanes, controlPlane) {
				return fmt.Sprintf("Pod %q of Cozystack's restore is writing control plane %s "+
					"(if it is stuck, delete its Job and the Pod, by force only if its node is off)", pod.Name, controlPlane), nil
			}
		}
	}
	return "", nil
}

// namespaceOfAll selects the namespace that the control planes share, or else all namespaces.
func namespaceOfAll(controlPlanes []string) client.InNamespace {
	first, _, _ := strings.Cut(controlPlanes[0], "/")
	for _, controlPlane := range controlPlanes {
		if !strings.HasPrefix(controlPlane, first+"/") {
			return ""
		}
	}
	return client.InNamespace(first)
}
