package stockdriver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// Conditions that record a restore's progress. The message of the first holds the EtcdCluster's spec.
const (
	conditionCaptured = "EtcdClusterSpecCaptured"
	conditionPurged   = "TargetPurged"
)

func (d *Driver) reconcileRestoreJob(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	j := &backupsv1alpha1.RestoreJob{}
	if err := d.client.Get(ctx, req.NamespacedName, j); err != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	if deleted, err := d.finalize(ctx, j); deleted || err != nil || j.Status.Phase.Terminal() {
		return reconcile.Result{}, err
	}
	return d.settle(ctx, restoreJob(j), d.restore(ctx, j))
}

func (d *Driver) restore(ctx context.Context, j *backupsv1alpha1.RestoreJob) error {
	backup := &backupsv1alpha1.Backup{}
	key := types.NamespacedName{Namespace: j.Namespace, Name: j.Spec.BackupRef.Name}
	if err := d.client.Get(ctx, key, backup); err != nil {
		return failure{err}
	}
	if !backupstrategy.InStrategyGroup(backup.Spec.StrategyRef) {
		return failure{fmt.Errorf("the strategy of Backup %s is of another group", backup.Name)}
	}
	if err := d.begin(ctx, restoreJob(j), backup.Spec.ApplicationRef, backup.Spec.StrategyRef); err != nil {
		return err
	}
	if backupstrategy.IsEtcdStrategy(backup.Spec.StrategyRef) {
		if err := d.restoreEtcd(ctx, j, backup); err != nil {
			return err
		}
	}
	restoreJob(j).ready(metav1.ConditionTrue, "RestoreCompleted", "the application is available")
	return d.end(ctx, restoreJob(j), succeeded)
}

func (d *Driver) restoreEtcd(ctx context.Context, j *backupsv1alpha1.RestoreJob, backup *backupsv1alpha1.Backup) error {
	source, err := backupstrategy.RestoreSource(backup)
	if err != nil {
		return failure{err}
	}
	cluster := etcdCluster(j.Namespace)
	err = d.client.Get(ctx, client.ObjectKeyFromObject(cluster), cluster)
	if err != nil && !apierrors.IsNotFound(err) {
		return err
	}

	exists := err == nil
	release := types.NamespacedName{Namespace: j.Namespace, Name: backup.Spec.ApplicationRef.Name}
	switch {
	case !meta.IsStatusConditionTrue(j.Status.Conditions, conditionPurged):
		return d.purge(ctx, j, cluster, exists, release)
	case !exists:
		return d.recreate(ctx, j, source, release)
	}
	if err := d.available(ctx, j.Namespace, "EtcdClusterBootstrapping"); err != nil {
		if time.Since(j.Status.StartedAt.Time) > deadline(j) {
			return d.giveUp(ctx, j, release, err)
		}
		return err
	}
	return d.suspend(ctx, j, Resume, release, false)
}

// purge deletes the old cluster, one step per reconcile.
func (d *Driver) purge(
	ctx context.Context,
	j *backupsv1alpha1.RestoreJob,
	cluster *unstructured.Unstructured,
	exists bool,
	release types.NamespacedName,
) error {
	captured := meta.IsStatusConditionTrue(j.Status.Conditions, conditionCaptured)
	switch {
	case !exists && !captured:
		return failure{errors.New("there is no EtcdCluster")}
	case !exists:
		return d.recordCondition(ctx, j, Purged, conditionPurged, "ClusterPurgedRecovered", "the EtcdCluster is gone")
	case !captured:
		spec, err := json.Marshal(cluster.Object["spec"])
		if err != nil {
			return failure{err}
		}
		return d.recordCondition(ctx, j, Capture, conditionCaptured, "SpecCaptured", string(spec))
	}
	if err := d.suspend(ctx, j, Suspend, release, true); err != nil {
		return err
	}
	deleteCluster := func() error { return client.IgnoreNotFound(d.client.Delete(ctx, cluster)) }
	if err := d.write(ctx, j, Delete, deleteCluster); err != nil {
		return d.giveUp(ctx, j, release, err)
	}
	switch gone, err := d.gone(ctx, j.Namespace); {
	case err != nil:
		return err
	case !gone:
		return errRequeue
	}
	return d.recordCondition(ctx, j, Purged, conditionPurged, "ClusterPurged",
		"the EtcdCluster and its volume claims are gone")
}

func (d *Driver) gone(ctx context.Context, namespace string) (bool, error) {
	cluster := etcdCluster(namespace)
	if err := d.client.Get(ctx, client.ObjectKeyFromObject(cluster), cluster); !apierrors.IsNotFound(err) {
		return false, err
	}
	claims := &corev1.PersistentVolumeClaimList{}
	err := d.client.List(ctx, claims, client.InNamespace(namespace), client.MatchingLabels{
		etcdv1alpha2.LabelInstance: clusterName,
	})
	return len(claims.Items) == 0, err
}

// recreate creates the cluster from the captured spec. Its labels, annotations and managed fields are lost.
func (d *Driver) recreate(
	ctx context.Context, j *backupsv1alpha1.RestoreJob, source backupstrategy.S3Object, release types.NamespacedName,
) error {
	spec := map[string]any{}
	captured := meta.FindStatusCondition(j.Status.Conditions, conditionCaptured)
	if err := json.Unmarshal([]byte(captured.Message), &spec); err != nil {
		return d.giveUp(ctx, j, release, err)
	}
	location := source.Location()
	s3, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&location)
	if err != nil {
		return err
	}
	spec["bootstrap"] = map[string]any{"restore": map[string]any{"source": map[string]any{"s3": s3}}}
	cluster := etcdCluster(j.Namespace)
	cluster.Object["spec"] = spec
	createCluster := func() error { return d.client.Create(ctx, cluster) }
	if err := d.write(ctx, j, Recreate, createCluster); err != nil && !apierrors.IsAlreadyExists(err) {
		return err
	}
	return errRequeue
}

// giveUp resumes the HelmRelease and fails the job, regardless of the cluster's state.
func (d *Driver) giveUp(
	ctx context.Context, j *backupsv1alpha1.RestoreJob, release types.NamespacedName, why error,
) error {
	_ = d.suspend(ctx, j, Resume, release, false)
	return failure{why}
}

func (d *Driver) suspend(
	ctx context.Context, j *backupsv1alpha1.RestoreJob, stage Stage, name types.NamespacedName, on bool,
) error {
	release := &unstructured.Unstructured{}
	release.SetGroupVersionKind(fluxv2.GroupVersion.WithKind("HelmRelease"))
	if err := d.client.Get(ctx, name, release); err != nil {
		return client.IgnoreNotFound(err)
	}
	if is, _, _ := unstructured.NestedBool(release.Object, "spec", "suspend"); is == on {
		return nil
	}
	if err := unstructured.SetNestedField(release.Object, on, "spec", "suspend"); err != nil {
		return err
	}
	return d.write(ctx, j, stage, func() error { return d.client.Update(ctx, release) })
}

// recordCondition writes a condition that the next reconcile depends on.
func (d *Driver) recordCondition(
	ctx context.Context, j *backupsv1alpha1.RestoreJob, stage Stage, kind, reason, message string,
) error {
	meta.SetStatusCondition(&j.Status.Conditions, metav1.Condition{
		Type:    kind,
		Status:  metav1.ConditionTrue,
		Reason:  reason,
		Message: message,
	})
	if err := d.write(ctx, j, stage, func() error { return d.client.Status().Update(ctx, j) }); err != nil {
		return err
	}
	return errRequeue
}

// deadline returns how long the driver waits for the new cluster, counted from the start of the job.
func deadline(j *backupsv1alpha1.RestoreJob) time.Duration {
	var options struct {
		Seconds int64 `json:"restoreTimeoutSeconds"`
	}
	if j.Spec.Options != nil && json.Unmarshal(j.Spec.Options.Raw, &options) == nil && options.Seconds > 0 {
		return time.Duration(options.Seconds) * time.Second
	}
	return 30 * time.Minute
}

func etcdCluster(namespace string) *unstructured.Unstructured {
	c := &unstructured.Unstructured{Object: map[string]any{}}
	c.SetGroupVersionKind(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	c.SetNamespace(namespace)
	c.SetName(clusterName)
	return c
}
