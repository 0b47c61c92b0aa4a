package gitops

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// migrationRequest returns the StorageMigration request. It returns nil if the spec merely names the default class,
// which the volumes already have.
func (rc *reconcileContext) migrationRequest(ctx context.Context) (*opsv1alpha1.EtcdOpsRequest, error) {
	// rc.spec includes an autoscaler's size, which the new volumes need too.
	storage := rc.spec.Storage
	if volumesHaveClass(rc.members, *storage.StorageClassName) {
		return nil, nil
	}
	return rc.recreationRequest(ctx, opsv1alpha1.EtcdOpsRequestSpec{
		Type: opsv1alpha1.StorageMigration,
		StorageMigration: &opsv1alpha1.StorageMigrationSpec{
			StorageClassName: *storage.StorageClassName,
			Size:             &storage.Size,
		},
	})
}

// volumesHaveClass reports whether the members have at least one volume, and all their volumes have the StorageClass.
func volumesHaveClass(members []rolloutdiff.Member, class string) bool {
	anyVolume := false
	for _, member := range members {
		if member.Claim == nil {
			continue
		}
		if !member.HasClass(class) {
			return false
		}
		anyVolume = true
	}
	return anyVolume
}

func (rc *reconcileContext) reconfigureTLSRequest(ctx context.Context) (*opsv1alpha1.EtcdOpsRequest, error) {
	return rc.recreationRequest(ctx, opsv1alpha1.EtcdOpsRequestSpec{
		Type:           opsv1alpha1.ReconfigureTLS,
		ReconfigureTLS: &opsv1alpha1.ReconfigureTLSSpec{TLS: *rc.etcd.Spec.TLS},
	})
}

// recreatesCluster reports whether a request recreates the cluster.
func recreatesCluster(request *opsv1alpha1.EtcdOpsRequest) bool {
	return request.Spec.Type == opsv1alpha1.StorageMigration || request.Spec.Type == opsv1alpha1.ReconfigureTLS
}

// recreationRequest returns the existing or new request that recreates the cluster with the given change. The request
// is never approved automatically, because a commit does not count as approval of downtime.
func (rc *reconcileContext) recreationRequest(
	ctx context.Context, spec opsv1alpha1.EtcdOpsRequestSpec,
) (*opsv1alpha1.EtcdOpsRequest, error) {
	className, err := rc.chooseBackupClass(ctx)
	if err != nil {
		return nil, err
	}
	spec.BackupClassName = className
	change := requestedChange(spec)

	// A failed request has to be found by its spec. Its name is derived from the cluster's UID, and its rollback
	// leaves a cluster with another UID.
	for i := range rc.requests {
		existing := &rc.requests[i]
		if existing.Status.Phase != opsv1alpha1.Failed {
			continue
		}
		if equality.Semantic.DeepEqual(requestedChange(existing.Spec), change) {
			return existing, nil
		}
	}

	edit := rolloutdiff.Edit{Type: spec.Type, Wanted: change}
	request := edit.Request(rc.cluster, rc.requests...)
	if isNew(request) {
		spec.ClusterRef = request.Spec.ClusterRef
		request.Spec = spec
	}
	return request, nil
}

// requestedChange returns the fields that tell one recreation from another. They are hashed into the request's name.
func requestedChange(spec opsv1alpha1.EtcdOpsRequestSpec) []any {
	return []any{spec.BackupClassName, spec.StorageMigration, spec.ReconfigureTLS}
}

// chooseBackupClass returns the BackupClass that the Etcd names, or else the only BackupClass that backs up etcds.
// If it returns "", rc.noBackupClass explains why.
func (rc *reconcileContext) chooseBackupClass(ctx context.Context) (string, error) {
	if name := strings.TrimSpace(rc.etcd.Setting(gitopsv1alpha1.AnnotationBackupClass)); name != "" {
		return name, nil
	}

	names, err := rc.etcdBackupClasses(ctx)
	if err != nil {
		return "", err
	}
	switch len(names) {
	case 0:
		rc.noBackupClass = "no BackupClass backs up etcds: ask an administrator to create one, as in " +
			manual.ExampleBackupClass
		return "", nil
	case 1:
		return names[0], nil
	default:
		rc.noBackupClass = fmt.Sprintf("several BackupClasses back up etcds (%s): "+
			"name one in settings.backupClassName, in annotation %s, or as gitops.backupClassName of the chart",
			strings.Join(names, ", "), gitopsv1alpha1.AnnotationBackupClass)
		return "", nil
	}
}

// etcdBackupClasses returns the sorted names of the BackupClasses that back up etcds with the Etcd strategy.
func (rc *reconcileContext) etcdBackupClasses(ctx context.Context) ([]string, error) {
	classes := &backupsv1alpha1.BackupClassList{}
	if err := rc.Client.List(ctx, classes); err != nil {
		return nil, fmt.Errorf("list BackupClasses: %w", err)
	}

	application := corev1.TypedLocalObjectReference{
		APIGroup: ptr.To(backupsv1alpha1.DefaultApplicationGroup),
		Kind:     backupsv1alpha1.EtcdApplicationKind,
		Name:     rc.etcd.Name,
	}
	var names []string
	for i := range classes.Items {
		class := &classes.Items[i]
		entry, err := backupstrategy.Resolve(class, application)
		if err != nil {
			// The class has no usable entry for etcds.
			continue
		}
		if backupstrategy.IsEtcdStrategy(entry.StrategyRef) {
			names = append(names, class.Name)
		}
	}
	slices.Sort(names)
	return names, nil
}
