// Package recreate implements the requests that recreate a cluster. They back up one member, and a RestoreJob does the rest.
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

// keepVolumes is how long the old volumes are retained, because they may hold data that no backup has.
const keepVolumes = "72h"

// backupRequest resolves the destination of the backup. A terminal fault means that there is none.
func backupRequest(ctx context.Context, h *handler.Context) (backupstrategy.BackupRequest, error) {
	return h.Locations.BackupRequest(ctx, h.Request.Spec.BackupClassName, h.Request.Namespace, corev1.TypedLocalObjectReference{
		APIGroup: ptr.To(backupsv1alpha1.DefaultApplicationGroup), Kind: backupsv1alpha1.EtcdApplicationKind, Name: h.Cluster.Name,
	})
}

// ensureBackup takes the backup unless it exists, and reports whether this reconcile did so. The Backup and the RestoreJob are named
// after the request, so that a retry finds them.
func ensureBackup(ctx context.Context, h *handler.Context, member *handler.Member) (taken bool, err error) {
	name, backup := backupstrategy.SnapshotName(h.Request), &backupsv1alpha1.Backup{}
	err = h.Reader.Get(ctx, client.ObjectKey{Namespace: h.Request.Namespace, Name: name}, backup)
	switch {
	case apierrors.IsNotFound(err), err == nil && backup.Status.Phase != backupsv1alpha1.BackupReady:
		return true, takeBackup(ctx, h, member, name)
	case err != nil:
		return false, fmt.Errorf("read Backup %q: %w", name, err)
	}
	return false, nil
}

// createRestoreJob hands the request over. From then on, only the RestoreJob ends it.
func createRestoreJob(ctx context.Context, h *handler.Context, options map[string]any) error {
	name := backupstrategy.SnapshotName(h.Request)
	if err := checkUnblocked(ctx, h); err != nil {
		return withDeadline(h, err)
	}
	raw, err := encodeOptions(options)
	if err != nil {
		return err
	}
	job := &backupsv1alpha1.RestoreJob{
		// With the finalizer, the job counts as started by this controller: an uninstall waits for it, and Cozystack's driver may not take it.
		ObjectMeta: metav1.ObjectMeta{Namespace: h.Request.Namespace, Name: name, Finalizers: []string{backupsv1alpha1.RestoreFinalizer}},
		Spec:       backupsv1alpha1.RestoreJobSpec{BackupRef: corev1.LocalObjectReference{Name: name}, Options: raw},
	}
	job.Annotations = map[string]string{backupsv1alpha1.AnnotationGeneratedJob: name}
	err = h.Client.Create(ctx, job)
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonRestoreFailed, "create RestoreJob "+name)
}

func encodeOptions(options map[string]any) (*runtime.RawExtension, error) {
	options = maps.Clone(options)
	options["keepOldVolumes"], options["method"] = keepVolumes, "Replace" // regardless of the platform's default
	options["allowUnknownEncryptionKeys"] = true                          // the cluster had this data a moment ago
	raw, err := json.Marshal(options)
	return &runtime.RawExtension{Raw: raw}, err
}

// snapshotSource streams one snapshot of a member.
type snapshotSource struct {
	size    int64 // an estimate
	version string
	stream  func(context.Context, io.Writer) error
	close   func() error
}

// openSource reads from the member's etcd if that responds, and from its volume otherwise.
func openSource(ctx context.Context, h *handler.Context, m *handler.Member) (snapshotSource, error) {
	if volumeOf(h, m) != nil {
		return openVolume(ctx, h, m)
	}
	target, err := h.Target(ctx, m)
	return snapshotSource{
		size: m.Answer.DBSize, version: m.Answer.Version, close: func() error { return nil },
		stream: func(ctx context.Context, to io.Writer) error {
			s, err := h.Dialer.DialMaintenance(target)
			if err != nil {
				return err
			}
			defer func() { _ = s.Close() }()
			return s.Snapshot(ctx, to)
		},
	}, err
}

// takeBackup streams the member's database to the object store, verifies it on the way, and creates a Backup.
func takeBackup(ctx context.Context, h *handler.Context, from *handler.Member, name string) error {
	ctx, cancel := context.WithTimeout(ctx, h.Timeout)
	defer cancel()
	request, err := backupRequest(ctx, h)
	if err != nil {
		return err
	}
	source, err := openSource(ctx, h, from)
	if err != nil {
		return err
	}
	defer func() { _ = source.close() }()
	if h.ScaledDown() {
		var stop func()
		ctx, stop = limitScratchWait(ctx, maxScratchWait)
		defer stop()
	}
	d := request.Destination
	object := objectIn(d, name, source.size)
	verified, err := h.Objects.Store(ctx, h.Request.Namespace, string(h.Request.UID), object, source.stream)
	if cause := context.Cause(ctx); err != nil && fault.ClassOf(cause) == fault.Terminal {
		return cause
	}
	if err != nil {
		return fmt.Errorf("upload a snapshot of member %s to %s: %w", from.Name, d, err)
	}
	spec, _, err := unstructured.NestedMap(h.RawCluster.Object, "spec")
	if err != nil {
		return err
	}
	request.Facts = backupstrategy.Facts{
		Version: source.version, Revision: strconv.FormatInt(verified.Revision, 10), ClusterUID: string(h.Cluster.UID),
		ClusterID: h.Cluster.Status.ClusterID,
	}
	manager := snapshots.Manager{Client: h.Client, Reader: h.Reader}
	request.Facts.Lineage = lineage.OfCluster(h.RawCluster)
	request.Facts.ControlPlanes = manager.ControlPlanes(ctx, h.Cluster.Namespace, h.Cluster.Name)
	if request.Facts.ClusterSpec, err = backupstrategy.ClusterSpec(spec); err != nil {
		return err
	}
	request.Name, request.Snapshot, request.TakenAt = name, name, metav1.NewTime(h.Now)
	request.Labels = map[string]string{backupsv1alpha1.LabelDriver: backupsv1alpha1.LabelDriverUs}
	request.Artifact = backupsv1alpha1.BackupArtifact{URI: d.URI(name), SizeBytes: verified.SizeBytes, Checksum: verified.Checksum}
	return manager.CreateBackup(ctx, request)
}
