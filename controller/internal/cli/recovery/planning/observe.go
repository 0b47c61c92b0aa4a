package planning

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// startupTime is how long a new cluster may take to answer. Until then, a silent cluster counts as empty, and is
// examined again before its restore. After that, it counts as broken, and may have data.
const startupTime = 15 * time.Minute

// observed is what the Kubernetes cluster has of an etcd. Choosing the Action does not change it.
type observed struct {
	NamespaceExists bool
	// Cluster is the EtcdCluster, or nil.
	Cluster *unstructured.Unstructured
	// existingData is set if the etcd has data, or may have. It continues a sentence about the etcd, as in
	// "has 7 keys".
	existingData string
	// leftBy names the failed RestoreJob of an earlier run that has created the cluster, if any.
	leftBy string
	// FailedStart means that such a cluster has never started.
	FailedStart bool
	// rebuiltBy names a RestoreJob with which an earlier run has recreated the application of an own etcd, if any.
	rebuiltBy string
	// earlier is the restore of an earlier run, whichever state it restores.
	earlier earlierRestore
	// failedJobs has the names of the earlier runs' failed RestoreJobs, by the name of their Backup.
	failedJobs map[string]string
	// liveJobs are the earlier runs' RestoreJobs of single control planes, without the failed ones.
	liveJobs []*backupsv1alpha1.RestoreJob
	// JobNames are the names of all RestoreJobs in the namespace.
	JobNames []string
}

// earlierRestore is a restore of the whole etcd by an earlier run.
type earlierRestore struct {
	// job is nil if no such restore is running, and none has created the current cluster.
	job *backupsv1alpha1.RestoreJob
	// ended means that the job has ended, and has created the current cluster.
	ended bool
}

func (e earlierRestore) exists() bool { return e.job != nil }

func (e earlierRestore) running() bool { return e.exists() && !e.ended }

// RunningJob returns the name of an earlier run's RestoreJob that was running when the etcd was observed, or "".
func (t *EtcdPlan) RunningJob() string {
	if !t.earlier.running() {
		return ""
	}
	return t.earlier.job.Name
}

// GetIfExists reads an object of the cluster, and reports whether it exists.
func (p *Planner) GetIfExists(ctx context.Context, key client.ObjectKey, into client.Object) (bool, error) {
	return state.GetIfExists(ctx, p.Reader, key, into)
}

// ObserveAgain returns a copy of a plan, with the etcd as it is now.
func (p *Planner) ObserveAgain(ctx context.Context, t *EtcdPlan) (*EtcdPlan, error) {
	now := t.clone()
	return now, p.observe(ctx, now)
}

// observe reads the etcd's current state into t.observed. It refuses an etcd that is being deleted, or that another
// client is restoring.
func (p *Planner) observe(ctx context.Context, t *EtcdPlan) error {
	t.observed = observed{failedJobs: map[string]string{}}

	namespace := &corev1.Namespace{}
	namespaceExists, err := p.GetIfExists(ctx, client.ObjectKey{Name: t.Name.Namespace}, namespace)
	if err != nil {
		return err
	}
	t.NamespaceExists = namespaceExists
	if !namespace.DeletionTimestamp.IsZero() {
		return p.errTerminating(ctx, t)
	}

	// The jobs are read before the cluster. A restore that ends between the two reads then counts as running, and is
	// followed. In the other order, it could look like a restore that has ended, and whose cluster is gone.
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := p.Reader.List(ctx, jobs, client.InNamespace(t.Name.Namespace)); err != nil {
		return fmt.Errorf("list RestoreJobs: %w", err)
	}
	t.Cluster, err = lineage.RunningCluster(ctx, p.Reader, t.Name.Namespace, t.Name.Name)
	if err != nil {
		return err
	}
	if err := p.observeJobs(ctx, t, jobs.Items); err != nil {
		return err
	}

	// A running restore deletes and recreates the cluster itself, so the cluster's state means nothing until it ends.
	if t.earlier.running() || t.Cluster == nil {
		return nil
	}
	if !t.Cluster.GetDeletionTimestamp().IsZero() {
		return errors.New("its EtcdCluster is being deleted: wait until it is gone")
	}
	p.observeData(ctx, t)
	if t.HasData() && t.leftBy != "" {
		t.Warnf("its data come from the failed RestoreJob %s. Replacing them discards only what was written since",
			t.leftBy)
	}
	return nil
}

// observeJobs looks for the RestoreJob of an earlier run. A running job takes precedence over one that has ended.
// observeJobs refuses the etcd if another client's job is restoring it. It only collects this command's jobs for
// single control planes, because moveData follows them later.
func (p *Planner) observeJobs(ctx context.Context, t *EtcdPlan, jobs []backupsv1alpha1.RestoreJob) error {
	for i := range jobs {
		job := &jobs[i]
		t.JobNames = append(t.JobNames, job.Name)

		progress := kinds.StateOf(job)
		ofEarlierRun := t.isRecoveredBy(job)
		movesData := strings.HasPrefix(job.Name, state.MoveJobPrefix)
		failed := progress.Ended && !DataRestored(progress)
		if failed && strings.HasPrefix(job.Name, state.JobPrefix) {
			t.failedJobs[job.Spec.BackupRef.Name] = job.Name
		}
		switch {
		case ofEarlierRun && !progress.Ended:
			t.earlier = earlierRestore{job: job}
		case ofEarlierRun && failed:
			if wasLeftBy(t.Cluster, job) {
				t.leftBy = job.Name
				t.FailedStart = members.ClusterID(t.Cluster) == ""
			}
		case ofEarlierRun && isRebuildJob(job):
			t.observeRebuild(job)
		case ofEarlierRun:
			if createdByJob(t.Cluster, job) && !t.earlier.exists() {
				t.earlier = earlierRestore{job: job, ended: true}
			}
		case movesData && !failed:
			t.liveJobs = append(t.liveJobs, job)
		case !progress.Ended && !isDelegateOfRecovery(job):
			if err := p.checkOtherRestore(ctx, t, job); err != nil {
				return err
			}
		}
	}
	return nil
}

// isRecoveredBy reports whether a job is the command's restore of this etcd. Its name has only a short digest of the etcd's.
func (t *EtcdPlan) isRecoveredBy(job *backupsv1alpha1.RestoreJob) bool {
	ofOtherApplication := isRebuildJob(job) && job.Spec.TargetApplicationRef.Name != t.Application().Name
	return strings.HasPrefix(job.Name, state.EtcdJobPrefix(t.Name.Name)) && !ofOtherApplication
}

// isDelegateOfRecovery reports whether a job does the work for the command's restore of an application.
func isDelegateOfRecovery(job *backupsv1alpha1.RestoreJob) bool {
	return strings.HasPrefix(job.Annotations[backupsv1alpha1.AnnotationRequester], job.Namespace+"/"+state.JobPrefix)
}

// observeRebuild takes a job that has restored the application. Several can have written to one cluster, and the last counts.
func (t *EtcdPlan) observeRebuild(job *backupsv1alpha1.RestoreJob) {
	t.rebuiltBy = job.Name
	if t.Cluster == nil || job.Status.CompletedAt == nil || t.Cluster.GetCreationTimestamp().After(job.Status.CompletedAt.Time) {
		return
	}
	followsEarlier := t.earlier.ended && t.earlier.job.CreationTimestamp.Before(&job.CreationTimestamp)
	if !t.earlier.exists() || followsEarlier {
		t.earlier = earlierRestore{job: job, ended: true}
	}
}

// checkOtherRestore takes a running RestoreJob that is not part of this etcd's recovery. It refuses the etcd if that
// job restores one of the etcd's Backups.
func (p *Planner) checkOtherRestore(ctx context.Context, t *EtcdPlan, job *backupsv1alpha1.RestoreJob) error {
	backupName := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}
	backup := &backupsv1alpha1.Backup{}
	if _, err := p.GetIfExists(ctx, backupName, backup); err != nil {
		return err
	}
	restored := backup.Spec.ApplicationRef
	ofItsApplication := backupstrategy.IsKubernetesApplication(restored) && restored.Name == t.Application().Name
	if restored.Name == t.Name.Name || ofItsApplication {
		return p.ErrRestoreRunning(t, job.Name)
	}
	return nil
}

// ErrRestoreRunning refuses an etcd while a job restores another state of it.
func (p *Planner) ErrRestoreRunning(t *EtcdPlan, jobName string) error {
	return fmt.Errorf("RestoreJob %s is restoring another snapshot or time. Wait for it with: %s",
		jobName, p.Hints(t).Plugin("follow", "restorejob/"+jobName))
}

// DataRestored reports whether a RestoreJob has restored the data. A job can restore the data and still fail, if a
// surviving control plane does not become ready again. Such a failure must not hold up the other control planes, or
// cause a second restore.
func DataRestored(progress kinds.State) bool {
	return progress.Succeeded || progress.Reason == backupsv1alpha1.ReasonControlPlaneNotReady
}

// createdByJob reports whether a cluster was started from a snapshot while the job was running. The cluster may be nil.
func createdByJob(cluster *unstructured.Unstructured, job *backupsv1alpha1.RestoreJob) bool {
	if cluster == nil || job.Status.CompletedAt == nil {
		return false
	}
	created := cluster.GetCreationTimestamp()
	duringJob := !created.Before(&job.CreationTimestamp) && !created.After(job.Status.CompletedAt.Time)
	return duringJob && lineage.IsRestored(cluster)
}

// wasLeftBy reports whether a job has created a cluster from its Backup. The cluster of a rollback does not count,
// because it stands for the previous data. The cluster may be nil.
func wasLeftBy(cluster *unstructured.Unstructured, job *backupsv1alpha1.RestoreJob) bool {
	if cluster == nil {
		return false
	}
	creator, isSet := cluster.GetAnnotations()[backupsv1alpha1.AnnotationRestoredBy]
	ofJob := isSet && creator == string(job.UID)
	triedRollback := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionRolledBack) != nil
	return ofJob && !triedRollback
}

// observeData notes whether the existing cluster has data that a restore would replace.
func (p *Planner) observeData(ctx context.Context, t *EtcdPlan) {
	fromSnapshot := lineage.IsRestored(t.Cluster)
	neverStarted := members.ClusterID(t.Cluster) == ""
	if neverStarted && !fromSnapshot {
		return
	}

	keys, err := p.CountKeys(ctx, t.Name)
	if keys > 0 {
		t.existingData = "has " + text.Count(keys, "key")
		return
	}
	if err == nil || t.FailedStart {
		return
	}

	pastStartup := p.now().Sub(t.Cluster.GetCreationTimestamp().Time) > startupTime
	if fromSnapshot || pastStartup {
		t.existingData = "may have data, but could not be read (" + command.Explain(err) + ")"
	}
}

// ownClusters returns the UIDs of the EtcdClusters that a recovered etcd has had in this Kubernetes cluster.
func (p *Planner) ownClusters(ctx context.Context, t *EtcdPlan) ([]string, error) {
	if !t.earlier.exists() {
		return nil, nil
	}
	var uids []string
	if t.Cluster != nil {
		uids = append(uids, string(t.Cluster.GetUID()))
	}
	err := command.Each(ctx, p.Reader, &backupsv1alpha1.BackupList{}, func(backup *backupsv1alpha1.Backup) {
		if !backupsv1alpha1.IsImported(backup) {
			uids = append(uids, backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID])
		}
	}, client.InNamespace(t.Name.Namespace))
	return uids, err
}
