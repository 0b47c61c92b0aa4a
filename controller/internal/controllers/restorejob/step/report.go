package step

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Lasting tells that the API server will say the same again. That a ConfigMap of the name is there is lasting: a report of ours would have been seen.
func Lasting(err error) bool {
	return apierrors.IsAlreadyExists(err) || apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsRequestEntityTooLargeError(err)
}

// ChangeReport brings a part of the report up to date. The rest stays as it was before the restore, which has succeeded whatever becomes of its report: what the API server will
// not take goes into the record, for the caller to save.
func ChangeReport(ctx context.Context, w *world.World, annotations map[string]string, change func(*report.Report)) error {
	cm := &corev1.ConfigMap{}
	err := w.Reader.Get(ctx, types.NamespacedName{Namespace: w.Job.Namespace, Name: report.ReportName(w.Job.Name)}, cm)
	if owner := metav1.GetControllerOf(cm); err != nil || owner == nil || owner.UID != w.Job.UID {
		return client.IgnoreNotFound(err)
	}
	var stored report.Report
	if err := json.Unmarshal([]byte(cm.Data[report.KeyJSON]), &stored); err != nil {
		stored = report.Report{FormatVersion: report.FormatVersion, Namespace: w.Job.Namespace, RestoreJob: w.Job.Name, Application: w.Checkpoint.Application}
	}
	change(&stored)
	data, err := stored.Data()
	if err != nil {
		return err
	}
	before := cm.DeepCopy()
	cm.Data = data
	for name, value := range annotations {
		metav1.SetMetaDataAnnotation(&cm.ObjectMeta, name, value)
	}
	err = w.Client.Patch(ctx, cm, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), client.FieldOwner(fieldmanager.Restore))
	switch {
	case err == nil, apierrors.IsNotFound(err):
		return nil
	case apierrors.IsConflict(err):
		return &fault.Error{Class: fault.Conflict, Err: err}
	}
	err = fmt.Errorf("bring the report up to date: %w", err)
	if !Lasting(err) && !w.Seen.Expired() {
		return err
	}
	w.Checkpoint.Unreported = status.Brief(err.Error())
	return nil
}
