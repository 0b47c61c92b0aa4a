package assessment

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
)

// BackupCache keeps what an assessment has learned from the Backups, so that the next one need not list them. Its size does not grow with
// their number. The zero value is empty, and its owner replaces it when a Backup changes.
type BackupCache struct {
	inputs string // what the content depends on beside the Backups
	etcds  map[client.ObjectKey]*backups
	// restored maps the Backups that RestoreJobs refer to to their etcd, or to "" if they are of another kind of application.
	restored map[client.ObjectKey]string
}

// backups summarizes the Backups of one etcd.
type backups struct {
	newest, verified    *protectionv1alpha1.Backup
	mirror              *protectionv1alpha1.Mirror
	newestPending       *protectionv1alpha1.Backup
	windows             []protectionv1alpha1.Window
	controllerNamespace string
	restorability       restorability
	lineages            lineages

	// These are set only while the Backups are listed.
	bases   []logstate.Base
	backlog offsite.Backlog
}

// readBackups needs the clusters, with whose lineage it compares that of the Backups, and the RestoreJobs.
func (l *loader) readBackups(ctx context.Context, namespace string) error {
	inputs := map[string]string{}
	for key, c := range l.clusters {
		inputs["cluster/"+key.String()] = fmt.Sprint(c.GetUID(), c.GetAnnotations())
	}
	for key := range l.restores {
		inputs["backup/"+key.String()] = ""
	}
	cache := cmp.Or(l.Backups, &BackupCache{})
	if current := fmt.Sprint(inputs); cache.inputs != current {
		listed := BackupCache{inputs: current, etcds: map[client.ObjectKey]*backups{}, restored: map[client.ObjectKey]string{}}
		if err := l.EachBackup(ctx, namespace, func(b *backupsv1alpha1.Backup) { l.addBackup(&listed, b) }); err != nil {
			return err
		}
		for _, s := range listed.etcds {
			s.conclude()
		}
		*cache = listed
	}
	l.applyBackups(cache)
	return nil
}

func (l *loader) addBackup(c *BackupCache, b *backupsv1alpha1.Backup) {
	etcd := client.ObjectKey{Namespace: b.Namespace}
	if backupstrategy.IsEtcdApplication(b.Spec.ApplicationRef) {
		etcd.Name = b.Spec.ApplicationRef.Name
		c.etcds[etcd] = cmp.Or(c.etcds[etcd], &backups{})
		c.etcds[etcd].add(b, describe(b, l.clusters[etcd]))
		if cluster := l.clusters[etcd]; cluster != nil {
			c.etcds[etcd].lineages.add(b, cluster)
		}
	}
	if key := client.ObjectKeyFromObject(b); l.restores[key] != nil {
		c.restored[key] = etcd.Name
	}
}

func (l *loader) applyBackups(c *BackupCache) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, s := range c.etcds {
		e := l.etcd(key.Namespace, key.Name)
		e.backups = *s
		e.NewestBackup, e.NewestVerifiedBackup, e.Mirror, e.ControllerNamespace = s.newest, s.verified, s.mirror, s.controllerNamespace
		if s.newestPending != nil {
			e.newestPending = s.newestPending.Name
		}
		if len(s.windows) > 0 {
			e.changeLog().Windows = slices.Clone(s.windows)
		}
	}
	for backup, name := range c.restored {
		if name != "" {
			e := l.etcd(backup.Namespace, name)
			e.restores = append(e.restores, l.restores[backup]...)
		}
		delete(l.restores, backup)
	}
}

// add counts a Backup. usable describes it if a restore could use it for the running cluster.
func (s *backups) add(b *backupsv1alpha1.Backup, usable *protectionv1alpha1.Backup) {
	if base, ok := logstate.OfferedBase(b); ok {
		s.bases = append(s.bases, base)
	}
	s.newest = newer(s.newest, usable)
	if usable != nil {
		s.restorability.add(b, usable)
	}
	if deletionmark.IsVerified(b) {
		s.verified = newer(s.verified, usable)
	}
	state := b.Labels[mirrorv1alpha1.LabelMirror]
	if state == "" {
		return
	}
	s.mirror = cmp.Or(s.mirror, &protectionv1alpha1.Mirror{})
	s.backlog.Add(b, "")
	if offsite.Waiting(state) {
		s.newestPending = newer(s.newestPending, &protectionv1alpha1.Backup{Name: b.Name, TakenAt: b.Spec.TakenAt})
	}
	if newer(s.mirror.NewestCopy, usable) == usable && usable != nil && len(offsite.CopiesOf(b)) > 0 {
		s.mirror.NewestCopy = usable
	}
}

// newer returns the Backup that was taken later. Within one second the name decides, as it does for retention. Either may be nil.
func newer(a, b *protectionv1alpha1.Backup) *protectionv1alpha1.Backup {
	if a == nil || b != nil && cmp.Or(b.TakenAt.Compare(a.TakenAt.Time), cmp.Compare(b.Name, a.Name)) > 0 {
		return b
	}
	return a
}

func (s *backups) conclude() {
	if s.mirror != nil {
		s.mirror.PendingBackups, s.mirror.LaggingSince = s.backlog.Pending, metav1.NewTime(s.backlog.LaggingSince())
	}
	if len(s.bases) > 0 {
		s.windows, s.controllerNamespace = windowsOf(s.bases), slices.MaxFunc(s.bases, logstate.CompareBases).Controller
	}
	s.bases, s.backlog = nil, offsite.Backlog{}
}

// describe returns nil unless a Backup is usable and of the lineage of the cluster, which may be nil.
func describe(b *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) *protectionv1alpha1.Backup {
	if !deletionmark.IsUsable(b) || isOnlyHalfRestored(b) ||
		cluster != nil && lineage.OfBackup(b, cluster) != lineage.OfCluster(cluster) {
		return nil
	}
	found := &protectionv1alpha1.Backup{
		Name: b.Name, TakenAt: b.Spec.TakenAt, Verification: b.Labels[backupsv1alpha1.LabelProof],
		StoreError: storeFailure(b).Message,
	}
	if b.Status.Artifact != nil {
		found.SizeBytes = b.Status.Artifact.SizeBytes
	}
	return found
}

// isOnlyHalfRestored reports whether a Backup has no complete control plane. The condition saves decoding most lists.
func isOnlyHalfRestored(b *backupsv1alpha1.Backup) bool {
	return meta.IsStatusConditionTrue(b.Status.Conditions, backupsv1alpha1.ConditionHalfRestored) &&
		goodstate.OfBackup(b).OnlyHalfRestored()
}
