package snapshots

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// judge returns the entries, and marks each control plane that is not whole in the running etcd. If etcd cannot be read,
// it marks only those that have never been ready, and a restore judges the snapshot when it reads it.
func (m Manager) judge(
	ctx context.Context, object *unstructured.Unstructured, cluster *etcdv1alpha2.EtcdCluster, found foundControlPlanes,
) backupstrategy.ControlPlanes {
	if !slices.ContainsFunc(found.entries, found.isJudged) {
		return found.entries
	}
	ctx, cancel := context.WithTimeout(ctx, controlPlanesTimeout)
	defer cancel()

	var judged backupstrategy.ControlPlanes
	err := m.withKeys(ctx, object, cluster, func(ctx context.Context, keys etcd.Keys) (err error) {
		judged, err = found.judgedBy(func(from, to []byte) iter.Seq2[[]byte, error] { return keys.List(ctx, from, to) })
		return err
	})
	if err != nil {
		log.FromContext(ctx).Error(err, "the Backup will not record whether its control planes are whole", "cluster", cluster.Name)
		return found.judgedByState()
	}
	return judged
}

// isJudged leaves out a control plane that is known to be incomplete, and one that has only DataStore overrides here.
func (f foundControlPlanes) isJudged(entry backupstrategy.ManifestControlPlane) bool {
	return goodstate.Intact(entry) && slices.Contains(f.dataStores, entry.DataStore)
}

func (f foundControlPlanes) judgedBy(list func(from, to []byte) iter.Seq2[[]byte, error]) (backupstrategy.ControlPlanes, error) {
	judged := slices.Clone(f.entries)
	for i, entry := range f.entries {
		if !f.isJudged(entry) {
			continue
		}
		whole, err := life.IsWhole(list, entry.Prefix())
		if err != nil {
			return nil, err
		}
		judged[i].NotWhole = !whole
		// The state was read before the keys, so a control plane that was ready then will not become whole by starting.
		judged[i].Starting = !whole && !life.IsReady(&f.planes[i])
	}
	return judged, nil
}

// judgedByState takes a control plane that has never been ready as still starting, which also requests another snapshot.
func (f foundControlPlanes) judgedByState() backupstrategy.ControlPlanes {
	judged := slices.Clone(f.entries)
	for i, entry := range f.entries {
		if f.isJudged(entry) && life.WasNeverReady(&f.planes[i]) {
			judged[i].NotWhole, judged[i].Starting = true, true
		}
	}
	return judged
}

// withKeys calls the ready members in turn, as an administrator, until a call succeeds.
func (m Manager) withKeys(
	ctx context.Context, object *unstructured.Unstructured, cluster *etcdv1alpha2.EtcdCluster,
	call func(context.Context, etcd.Keys) error,
) error {
	ready, err := m.readyMembers(ctx, cluster)
	if err != nil {
		return err
	}
	connector := &members.Connector{Reader: m.Reader, TLS: members.FromSecrets(m.Reader)}
	lastErr := errors.New("no member is ready")
	for _, member := range ready {
		target, err := connector.AdminTarget(ctx, object, member.Host())
		if err != nil {
			return err
		}
		if lastErr = members.Call(ctx, m.Etcd.DialKeys, target, call); lastErr == nil {
			break
		}
	}
	return lastErr
}

// annotateStarting names the control planes that need another snapshot once they are ready.
func annotateStarting(backup *backupsv1alpha1.Backup) {
	var names []string
	for _, entry := range backupstrategy.ControlPlanesIn(backup) {
		if entry.AwaitsStart() {
			names = append(names, entry.QualifiedName())
		}
	}
	if len(names) > 0 && backupstrategy.KindOf(backup) == backupstrategy.Regular {
		metav1.SetMetaDataAnnotation(&backup.ObjectMeta, backupsv1alpha1.AnnotationAwaitsReady, strings.Join(names, " "))
	}
}
