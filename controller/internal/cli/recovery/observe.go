package recovery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// observed is what the Kubernetes cluster has of an etcd.
type observed struct {
	namespaceExists bool
	cluster         *unstructured.Unstructured // nil if there is none
	// data completes the sentence "it …" if the etcd has data, or may have.
	data string
	// job is the RestoreJob of an earlier run. Either it is running, or restored is set: it has created the current cluster.
	job      *backupsv1alpha1.RestoreJob
	restored bool
	jobNames []string
}

// exists reads an object. One whose kind is not served does not exist.
func (s *session) exists(ctx context.Context, key client.ObjectKey, into client.Object) (bool, error) {
	err := s.client.Get(ctx, key, into)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return false, nil
	}
	return err == nil, err
}

func (s *session) observe(ctx context.Context, t *tenant) (err error) {
	t.observed = observed{}
	namespace := &corev1.Namespace{}
	if t.namespaceExists, err = s.exists(ctx, client.ObjectKey{Name: t.name.Namespace}, namespace); err != nil {
		return err
	}
	if !namespace.DeletionTimestamp.IsZero() {
		return s.errTerminating(ctx, t)
	}
	// Jobs are read first: a restore that ends in between is then followed, and not mistaken for one whose cluster is gone.
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := s.client.List(ctx, jobs, client.InNamespace(t.name.Namespace)); err != nil {
		return fmt.Errorf("list RestoreJobs: %w", err)
	}
	if t.cluster, err = lineage.RunningCluster(ctx, s.client, t.name.Namespace, t.name.Name); err != nil {
		return err
	}
	if err := s.observeJobs(ctx, t, jobs.Items); err != nil || t.job != nil && !t.restored {
		return err
	}
	if t.cluster != nil && !t.cluster.GetDeletionTimestamp().IsZero() {
		return errors.New("its EtcdCluster is being deleted: wait until it is gone")
	}
	s.observeData(ctx, t)
	return nil
}

func (s *session) observeJobs(ctx context.Context, t *tenant, jobs []backupsv1alpha1.RestoreJob) error {
	for i := range jobs {
		j, state := &jobs[i], kinds.StateOf(&jobs[i])
		t.jobNames = append(t.jobNames, j.Name)
		ours := strings.HasPrefix(j.Name, jobsOfEtcd(t.name.Name))
		switch {
		case ours && !state.Ended:
			t.job, t.restored = j, false
		case ours && t.job == nil && dataRestored(state) && created(j, t.cluster):
			t.job, t.restored = j, true
		case !state.Ended && !strings.HasPrefix(j.Name, moveJobPrefix):
			backup := &backupsv1alpha1.Backup{}
			if _, err := s.exists(ctx, client.ObjectKey{Namespace: j.Namespace, Name: j.Spec.BackupRef.Name}, backup); err != nil {
				return err
			}
			if backup.Spec.ApplicationRef.Name == t.name.Name {
				return errRestoreRunning(s, t, j.Name)
			}
		}
	}
	return nil
}

// dataRestored reports whether a RestoreJob has restored the data. A surviving API server that does not return fails the job, but must not
// hold up the other control planes, or cause a second Replace.
func dataRestored(s kinds.State) bool {
	return s.Succeeded || s.Reason == backupsv1alpha1.ReasonControlPlaneNotReady
}

// created reports whether a cluster came into being while a job ran.
func created(j *backupsv1alpha1.RestoreJob, cluster *unstructured.Unstructured) bool {
	if cluster == nil || j.Status.CompletedAt == nil {
		return false
	}
	at := cluster.GetCreationTimestamp()
	return isRestored(cluster) && !at.Before(&j.CreationTimestamp) && !at.After(j.Status.CompletedAt.Time)
}

func isRestored(cluster *unstructured.Unstructured) bool {
	_, found, _ := unstructured.NestedFieldNoCopy(cluster.Object, "spec", "bootstrap", "restore")
	return found
}

func errRestoreRunning(s *session, t *tenant, job string) error {
	return fmt.Errorf("RestoreJob %s is restoring another snapshot or time. Wait for it with: %s",
		job, s.hints(t).Plugin("follow", "restorejob/"+job))
}

// startupTime is how long a new cluster may be unable to answer before it counts as broken. It is examined again before its restore.
const startupTime = 15 * time.Minute

func (s *session) observeData(ctx context.Context, t *tenant) {
	if t.cluster == nil || members.ClusterID(t.cluster) == "" && !isRestored(t.cluster) {
		return
	}
	keys, err := s.countKeys(ctx, t.name)
	switch {
	case keys > 0:
		t.data = "has " + text.Count(keys, "key")
	case err != nil && (isRestored(t.cluster) || s.Now().Sub(t.cluster.GetCreationTimestamp().Time) > startupTime):
		t.data = "may have data, but could not be read (" + command.Explain(err) + ")"
	}
}
