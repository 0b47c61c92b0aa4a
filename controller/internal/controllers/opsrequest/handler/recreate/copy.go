// Package recreate makes a cluster anew from a copy of its data. What one member has becomes a Backup, and a RestoreJob does the rest.
package recreate

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs;backups,verbs=get;create

// keepVolumes is how long the former volumes stay: they have what no copy has.
const keepVolumes = "72h"

// Place is where the copy goes. A terminal fault says why there is none.
func Place(ctx context.Context, w *handler.Context) (backupstrategy.BackupRequest, error) {
	return w.Places.Place(ctx, w.Request.Spec.BackupClassName, w.Request.Namespace, corev1.TypedLocalObjectReference{
		APIGroup: ptr.To(backupsv1alpha1.DefaultApplicationGroup), Kind: backupsv1alpha1.EtcdApplicationKind, Name: w.Cluster.Name,
	})
}

// From keeps a copy of what a member has first, and leaves the rest to a RestoreJob in the pass after that. Both have a name of the request's own, so that a repeat meets them.
func From(ctx context.Context, w *handler.Context, member *handler.Member, options map[string]any) error {
	if made, err := copied(ctx, w, member); err != nil || made {
		return err
	}
	return leave(ctx, w, options)
}

// copied sees to the copy, and tells that this pass has made it.
func copied(ctx context.Context, w *handler.Context, member *handler.Member) (made bool, err error) {
	name, backup := backupstrategy.SnapshotName(w.Request), &backupsv1alpha1.Backup{}
	err = w.Reader.Get(ctx, client.ObjectKey{Namespace: w.Request.Namespace, Name: name}, backup)
	switch {
	case apierrors.IsNotFound(err), err == nil && backup.Status.Phase != backupsv1alpha1.BackupReady:
		return true, keep(ctx, w, member, name)
	case err != nil:
		return false, fmt.Errorf("read Backup %q: %w", name, err)
	}
	return false, nil
}

// leave creates the RestoreJob. From then on, only that one ends the request.
func leave(ctx context.Context, w *handler.Context, options map[string]any) error {
	name := backupstrategy.SnapshotName(w.Request)
	if err := unblocked(ctx, w); err != nil {
		return inTime(w, err)
	}
	raw, err := restoreOptions(options)
	if err != nil {
		return err
	}
	job := &backupsv1alpha1.RestoreJob{
		// With the finalizer, the job counts as begun by this controller: an uninstall waits for it, and Cozystack's driver may not take it.
		ObjectMeta: metav1.ObjectMeta{Namespace: w.Request.Namespace, Name: name, Finalizers: []string{backupsv1alpha1.RestoreFinalizer}},
		Spec:       backupsv1alpha1.RestoreJobSpec{BackupRef: corev1.LocalObjectReference{Name: name}, Options: raw},
	}
	err = w.Client.Create(ctx, job)
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonRestoreFailed, "create RestoreJob "+name)
}

func restoreOptions(options map[string]any) (*runtime.RawExtension, error) {
	options = maps.Clone(options)
	options["keepOldVolumes"], options["method"] = keepVolumes, "Replace" // whatever the platform's default is
	options["allowUnknownEncryptionKeys"] = true                          // these are the data that the cluster had a moment ago
	raw, err := json.Marshal(options)
	return &runtime.RawExtension{Raw: raw}, err
}

// keep streams the member's database to the store, proves it on the way, and makes a Backup of it.
func keep(ctx context.Context, w *handler.Context, from *handler.Member, name string) error {
	ctx, cancel := context.WithTimeout(ctx, w.Patience)
	defer cancel()
	request, err := Place(ctx, w)
	if err != nil {
		return err
	}
	target, err := w.Target(ctx, from)
	if err != nil {
		return err
	}
	if w.Asleep() {
		var stop func()
		ctx, stop = limitScratchWait(ctx, maxScratchWait)
		defer stop()
	}
	d := request.Destination
	proven, err := w.Objects.Store(ctx, w.Request.Namespace, string(w.Request.UID), objectIn(d, name, from.Answer.DBSize), func(ctx context.Context, to io.Writer) error {
		s, err := w.Dialer.DialSnapshot(target)
		if err != nil {
			return err
		}
		defer func() { _ = s.Close() }()
		return s.Snapshot(ctx, to)
	})
	if cause := context.Cause(ctx); err != nil && fault.ClassOf(cause) == fault.Terminal {
		return cause
	}
	if err != nil {
		return fmt.Errorf("copy what member %s has to %s: %w", from.Name, d, err)
	}
	spec, _, err := unstructured.NestedMap(w.Whole.Object, "spec")
	if err != nil {
		return err
	}
	request.Facts = backupstrategy.Facts{
		Version: from.Answer.Version, Revision: strconv.FormatInt(proven.Revision, 10), ClusterUID: string(w.Cluster.UID), ClusterID: w.Cluster.Status.ClusterID,
	}
	maker := snapshots.Maker{Client: w.Client, Reader: w.Reader}
	request.Facts.Lineage = lineage.OfCluster(w.Whole)
	request.Facts.ControlPlanes = maker.ControlPlanes(ctx, w.Cluster.Namespace, w.Cluster.Name)
	if request.Facts.ClusterSpec, err = backupstrategy.ClusterSpec(spec); err != nil {
		return err
	}
	request.Name, request.Snapshot, request.TakenAt = name, name, metav1.NewTime(w.Now)
	request.Labels = map[string]string{backupsv1alpha1.LabelDriver: backupsv1alpha1.LabelDriverUs}
	request.Artifact = backupsv1alpha1.BackupArtifact{URI: d.URI(name), SizeBytes: proven.SizeBytes, Checksum: proven.Checksum}
	return maker.Keep(ctx, request)
}
