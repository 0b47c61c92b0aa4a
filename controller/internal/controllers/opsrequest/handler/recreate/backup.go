// Package recreate implements the requests that recreate a cluster. Such a request backs up one member, and creates a
// RestoreJob that does the rest.
package recreate

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"strconv"
	"time"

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
	application := corev1.TypedLocalObjectReference{
		APIGroup: ptr.To(backupsv1alpha1.DefaultApplicationGroup),
		Kind:     backupsv1alpha1.EtcdApplicationKind,
		Name:     h.Request.Spec.ClusterRef.Name,
	}
	return h.Locations.BackupRequest(ctx, h.Request.Spec.BackupClassName, h.Request.Namespace, application)
}

// ensureBackup backs up the member, unless the request already has a ready Backup. It reports whether this call took
// the backup, in which case the next step is left to the next reconcile.
//
// The Backup and the RestoreJob are named after the request, so that a retry finds them.
func ensureBackup(ctx context.Context, h *handler.Context, member *handler.Member) (takenNow bool, err error) {
	name := backupstrategy.SnapshotName(h.Request)
	backup := &backupsv1alpha1.Backup{}
	err = h.Uncached.Get(ctx, client.ObjectKey{Namespace: h.Request.Namespace, Name: name}, backup)
	if apierrors.IsNotFound(err) {
		return true, takeBackup(ctx, h, member, name)
	}
	if err != nil {
		return false, fmt.Errorf("read Backup %q: %w", name, err)
	}

	if backup.Status.Phase != backupsv1alpha1.BackupReady {
		return true, takeBackup(ctx, h, member, name)
	}
	return false, nil
}

// createRestoreJob hands the request over to a RestoreJob. From then on, only that job ends the request.
func createRestoreJob(ctx context.Context, h *handler.Context, options map[string]any) error {
	if err := checkUnblocked(ctx, h); err != nil {
		return terminalAfterTimeout(h, err)
	}
	job, err := newRestoreJob(h, options)
	if err != nil {
		return err
	}
	err = client.IgnoreAlreadyExists(h.Client.Create(ctx, job))
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonRestoreFailed, "create RestoreJob "+job.Name)
}

func newRestoreJob(h *handler.Context, options map[string]any) (*backupsv1alpha1.RestoreJob, error) {
	encodedOptions, err := encodeOptions(options)
	if err != nil {
		return nil, err
	}

	name := backupstrategy.SnapshotName(h.Request)
	job := &backupsv1alpha1.RestoreJob{
		Namespace:   h.Request.Namespace,
		Name:        name,
		Annotations: map[string]string{backupsv1alpha1.AnnotationGeneratedJob: name},
		// With the finalizer, the job counts as started by this controller. So an uninstall waits for the job, and
		// Cozystack's built-in driver may not take it.
		Finalizers: []string{backupsv1alpha1.RestoreFinalizer},
		Spec: backupsv1alpha1.RestoreJobSpec{
			BackupRef: corev1.LocalObjectReference{Name: name},
			Options:   encodedOptions,
		},
	}
	return job, nil
}

// encodeOptions returns spec.options of the RestoreJob: the given options, and those that every recreation needs.
func encodeOptions(options map[string]any) (*runtime.RawExtension, error) {
	options = maps.Clone(options)
	options["keepOldVolumes"] = keepVolumes
	// The method is set explicitly, because the platform may have another default.
	options["method"] = "Replace"
	// The encryption keys need no check, because the cluster had this same data a moment ago.
	options["allowUnknownEncryptionKeys"] = true

	raw, err := json.Marshal(options)
	return &runtime.RawExtension{Raw: raw}, err
}

// snapshotSource streams one snapshot of a member.
type snapshotSource struct {
	estimatedSize int64
	etcdVersion   string
	stream        func(context.Context, io.Writer) error
	close         func() error
}

// openSource prepares a snapshot of the member. Normally the snapshot comes from the member's etcd. If the member does
// not respond and the request has read its volume, the snapshot comes from that volume.
func openSource(ctx context.Context, h *handler.Context, m *handler.Member) (snapshotSource, error) {
	if knownVolume(h, m) != nil {
		return openVolume(ctx, h, m)
	}

	target, err := h.Target(ctx, m)
	if err != nil {
		return snapshotSource{}, err
	}
	stream := func(ctx context.Context, to io.Writer) error {
		maintenance, err := h.Dialer.DialMaintenance(target)
		if err != nil {
			return err
		}
		defer func() { _ = maintenance.Close() }()
		return maintenance.Snapshot(ctx, to)
	}
	return snapshotSource{
		estimatedSize: m.Answer.DBSize,
		etcdVersion:   m.Answer.Version,
		stream:        stream,
		close:         func() error { return nil },
	}, nil
}

// takeBackup streams the member's database to the object store, verifies it on the way, and creates a Backup.
func takeBackup(ctx context.Context, h *handler.Context, member *handler.Member, name string) error {
	ctx, cancel := context.WithTimeout(ctx, h.Timeout)
	defer cancel()

	request, err := backupRequest(ctx, h)
	if err != nil {
		return err
	}
	source, err := openSource(ctx, h, member)
	if err != nil {
		return err
	}
	defer func() { _ = source.close() }()

	// The snapshot is verified in scratch space, which is disk space that the controller shares among all restores.
	// While the control planes are scaled to zero, a wait for that space is downtime.
	if h.ScaledDown() {
		var stop func()
		ctx, stop = limitScratchWait(ctx, maxScratchWait)
		defer stop()
	}

	destination := request.Destination
	object := snapshotObject(destination, name, source.estimatedSize)
	verified, err := h.Objects.Store(ctx, h.Request.Namespace, string(h.Request.UID), object, source.stream)
	if err != nil {
		if cause := context.Cause(ctx); fault.ClassOf(cause) == fault.Terminal {
			return cause // limitScratchWait has cancelled the upload.
		}
		return fmt.Errorf("upload a snapshot of member %s to %s: %w", member.Name, destination, err)
	}

	manager := snapshots.Manager{Client: h.Client, Reader: h.Uncached}
	request.Facts, err = backupFacts(ctx, h, &manager, source.etcdVersion, verified.Revision)
	if err != nil {
		return err
	}
	request.Artifact.SizeBytes = verified.SizeBytes
	request.Artifact.Checksum = verified.Checksum
	return manager.CreateBackup(ctx, named(request, name, h.Now))
}

// named adds the fields of a Backup that do not depend on the content of its snapshot.
func named(request backupstrategy.BackupRequest, name string, now time.Time) backupstrategy.BackupRequest {
	request.Name = name
	request.Snapshot = name
	request.TakenAt = metav1.NewTime(now)
	// The label tells this controller's Backups from those of Cozystack's built-in driver.
	request.Labels = map[string]string{backupsv1alpha1.LabelDriver: backupsv1alpha1.LabelDriverUs}
	request.Artifact.URI = request.Destination.URI(name)
	return request
}

// backupFacts collects what a Backup records about its snapshot and about the cluster.
func backupFacts(
	ctx context.Context, h *handler.Context, manager *snapshots.Manager, etcdVersion string, revision int64,
) (backupstrategy.Facts, error) {
	spec, _, err := unstructured.NestedMap(h.RawCluster.Object, "spec")
	if err != nil {
		return backupstrategy.Facts{}, err
	}

	facts := backupstrategy.Facts{
		Version:       etcdVersion,
		Revision:      strconv.FormatInt(revision, 10),
		ClusterUID:    string(h.Cluster.UID),
		ClusterID:     h.Cluster.Status.ClusterID,
		Lineage:       lineage.OfCluster(h.RawCluster),
		ControlPlanes: manager.ControlPlanes(ctx, h.Cluster.Namespace, h.Cluster.Name),
	}
	facts.ClusterSpec, err = backupstrategy.ClusterSpec(spec)
	return facts, err
}
