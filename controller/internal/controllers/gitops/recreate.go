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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// migration returns the StorageMigration request, or nil if the spec only names the default class that the volumes already have.
func (p *reconcileContext) migration(ctx context.Context) (*opsv1alpha1.EtcdOpsRequest, error) {
	want := p.spec.Storage
	has := func(m specdiff.Member) bool { return m.HasClass(*want.StorageClassName) }
	if slices.ContainsFunc(p.members, has) &&
		!slices.ContainsFunc(p.members, func(m specdiff.Member) bool { return m.Claim != nil && !has(m) }) {
		return nil, nil
	}
	return p.recreation(ctx, opsv1alpha1.EtcdOpsRequestSpec{
		Type:             opsv1alpha1.StorageMigration,
		StorageMigration: &opsv1alpha1.StorageMigrationSpec{StorageClassName: *want.StorageClassName, Size: &want.Size},
	})
}

func (p *reconcileContext) tlsChange(ctx context.Context) (*opsv1alpha1.EtcdOpsRequest, error) {
	return p.recreation(ctx, opsv1alpha1.EtcdOpsRequestSpec{
		Type: opsv1alpha1.ReconfigureTLS, ReconfigureTLS: &opsv1alpha1.ReconfigureTLSSpec{TLS: *p.etcd.Spec.TLS},
	})
}

// recreates reports whether a request recreates the cluster.
func recreates(r *opsv1alpha1.EtcdOpsRequest) bool {
	return r.Spec.Type == opsv1alpha1.StorageMigration || r.Spec.Type == opsv1alpha1.ReconfigureTLS
}

// recreation returns the request that recreates the cluster. It is never approved automatically, because a commit does not count as
// approval of downtime. A failed request is found by its spec, not its name: its rollback leaves a cluster with another UID.
func (p *reconcileContext) recreation(ctx context.Context, spec opsv1alpha1.EtcdOpsRequestSpec) (*opsv1alpha1.EtcdOpsRequest, error) {
	var err error
	if spec.BackupClassName, err = p.backupClass(ctx); err != nil {
		return nil, err
	}
	change := func(s opsv1alpha1.EtcdOpsRequestSpec) []any {
		return []any{s.BackupClassName, s.StorageMigration, s.ReconfigureTLS}
	}
	for i := range p.requests {
		if r := &p.requests[i]; r.Status.Phase == opsv1alpha1.Failed && equality.Semantic.DeepEqual(change(r.Spec), change(spec)) {
			return r, nil
		}
	}
	request := specdiff.Edit{Type: spec.Type, Wanted: change(spec)}.Request(p.cluster, p.requests...)
	if request.UID == "" {
		spec.ClusterRef = request.Spec.ClusterRef
		request.Spec = spec
	}
	return request, nil
}

// backupClass returns the BackupClass that the Etcd names, or else the only one for etcd. If it returns "", noBackupClass explains why.
func (p *reconcileContext) backupClass(ctx context.Context) (string, error) {
	if name := strings.TrimSpace(p.etcd.Setting(gitopsv1alpha1.AnnotationBackupClass)); name != "" {
		return name, nil
	}
	classes := &backupsv1alpha1.BackupClassList{}
	if err := p.Client.List(ctx, classes); err != nil {
		return "", fmt.Errorf("list BackupClasses: %w", err)
	}
	ref := corev1.TypedLocalObjectReference{
		APIGroup: ptr.To(backupsv1alpha1.DefaultApplicationGroup), Kind: backupsv1alpha1.EtcdApplicationKind, Name: p.etcd.Name,
	}
	var names []string
	for i := range classes.Items {
		if entry, err := backupstrategy.Resolve(&classes.Items[i], ref); err == nil && backupstrategy.IsEtcdStrategy(entry.StrategyRef) {
			names = append(names, classes.Items[i].Name)
		}
	}
	switch slices.Sort(names); len(names) {
	case 1:
		return names[0], nil
	case 0:
		p.noBackupClass = "no BackupClass backs up etcds: ask an administrator to create one, as in examples/backup"
	default:
		p.noBackupClass = fmt.Sprintf("several BackupClasses back up etcds (%s): "+
			"name one in settings.backupClassName, in annotation %s, or as gitops.backupClassName of the chart",
			strings.Join(names, ", "), gitopsv1alpha1.AnnotationBackupClass)
	}
	return "", nil
}
