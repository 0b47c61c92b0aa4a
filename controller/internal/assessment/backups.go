package assessment

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// BackupCache keeps what an assessment has learned from the Backups, so that the next assessment need not list them.
// Its size does not grow with the number of Backups. The zero value is an empty cache. The cache does not notice when a
// Backup changes, so the caller must then replace it.
type BackupCache struct {
	// inputs is the result of backupCacheInputs at the time when the cache was filled.
	inputs string
	etcds  map[client.ObjectKey]*backupSummary
	// etcdOfRestoredBackup has the name of the etcd for each Backup that a RestoreJob refers to. The name is "" if the
	// Backup is of another kind of application.
	etcdOfRestoredBackup map[client.ObjectKey]string
	// ofCozystack has each Kubernetes application's newest Backup of Cozystack's own strategy.
	ofCozystack map[client.ObjectKey]*protectionv1alpha1.Backup
	instances   Instances
	// ownEtcdOfRestoredReference has the name of the own etcd for each application's Backup that a RestoreJob refers to.
	ownEtcdOfRestoredReference map[client.ObjectKey]string
}

// backupSummary summarizes the Backups of one etcd.
type backupSummary struct {
	newest              *protectionv1alpha1.Backup
	newestVerified      *protectionv1alpha1.Backup
	newestAwaitingCopy  *protectionv1alpha1.Backup
	mirror              *protectionv1alpha1.Mirror
	windows             []protectionv1alpha1.Window
	controllerNamespace string
	restorability       restorability
	audit               auditFacts
	lineages            lineages
	newestStates        newestStates
	// mirrorNames has the mirrors that hold a copy of a Backup, or are to write one.
	mirrorNames map[string]bool
	// unselectedSince is the time of the first Backup after the newest copy that no mirror has selected. It is zero if
	// there is no such Backup, or if the etcd has no mirror.
	unselectedSince time.Time

	// These fields are set only while the Backups are listed.
	bases   []changelogstate.Base
	backlog mirroring.Backlog
	// unselected has the times of the usable Backups that no mirror has selected.
	unselected []time.Time
}

// readBackups adds the summary of its Backups to each etcd, and assigns the restores to their etcds. It lists the
// Backups only if the cache is out of date.
//
// Read the clusters first, because a Backup counts only if it is of its cluster's lineage. Read the RestoreJobs first
// too, because the pass over the Backups also finds the etcd of each job.
func (l *loader) readBackups(ctx context.Context, namespace string) error {
	cache := l.Backups
	if cache == nil {
		cache = &BackupCache{}
	}

	if cache.inputs != l.backupCacheInputs() {
		collector := l.newBackupCollector()
		if err := l.EachBackup(ctx, namespace, collector.Add); err != nil {
			return err
		}
		*cache = *collector.Summary()
	}

	l.applyBackups(cache)
	return nil
}

// CollectBackups returns a collector that fills a BackupCache for a namespace. Of the Source, it uses only Each.
func (s Source) CollectBackups(ctx context.Context, namespace string) (inventory.Collector[*BackupCache], error) {
	l := newLoader(s)
	inNamespace := client.InNamespace(namespace)
	err := errors.Join(
		addAll(ctx, l, &etcdv1alpha2.EtcdClusterList{}, l.addCluster, inNamespace),
		addAll(ctx, l, &backupsv1alpha1.RestoreJobList{}, l.addRestore, inNamespace),
	)
	return l.newBackupCollector(), err
}

// newBackupCollector returns a collector for the clusters and the RestoreJobs that the loader has read.
func (l *loader) newBackupCollector() inventory.Collector[*BackupCache] {
	cache := &BackupCache{
		inputs:                     l.backupCacheInputs(),
		etcds:                      map[client.ObjectKey]*backupSummary{},
		etcdOfRestoredBackup:       map[client.ObjectKey]string{},
		ofCozystack:                map[client.ObjectKey]*protectionv1alpha1.Backup{},
		instances:                  Instances{},
		ownEtcdOfRestoredReference: map[client.ObjectKey]string{},
	}
	return inventory.Collector[*BackupCache]{
		Add: func(backup *backupsv1alpha1.Backup) { l.addBackup(cache, backup) },
		Summary: func() *BackupCache {
			for _, summary := range cache.etcds {
				summary.conclude()
			}
			return cache
		},
	}
}

// backupCacheInputs returns a fingerprint of everything that a BackupCache depends on, apart from the Backups: the
// lineage of each cluster, and the Backups that RestoreJobs refer to.
func (l *loader) backupCacheInputs() string {
	inputs := map[string]string{}
	for key, cluster := range l.clusters {
		inputs["cluster/"+key.String()] = fmt.Sprint(cluster.GetUID(), cluster.GetAnnotations())
	}
	for key := range l.restoresByBackup {
		inputs["backup/"+key.String()] = ""
	}
	// Package fmt prints maps in the order of their keys, so equal inputs give equal strings.
	return fmt.Sprint(inputs)
}

// addBackup adds a Backup to the summary of its etcd. If a RestoreJob refers to the Backup, it also records which etcd
// the Backup is of.
func (l *loader) addBackup(cache *BackupCache, backup *backupsv1alpha1.Backup) {
	var etcdName string
	if backupstrategy.IsEtcdApplication(backup.Spec.ApplicationRef) {
		etcdName = backup.Spec.ApplicationRef.Name
		etcdKey := client.ObjectKey{Namespace: backup.Namespace, Name: etcdName}
		if cache.etcds[etcdKey] == nil {
			cache.etcds[etcdKey] = &backupSummary{}
		}
		cache.etcds[etcdKey].add(backup, l.clusters[etcdKey])
	}

	cache.addCozystackBackup(backup)
	cache.instances.Add(backup)

	backupKey := client.ObjectKeyFromObject(backup)
	if l.restoresByBackup[backupKey] != nil {
		cache.etcdOfRestoredBackup[backupKey] = etcdName
		if application := backup.Labels[backupsv1alpha1.LabelKubernetes]; application != "" {
			cache.ownEtcdOfRestoredReference[backupKey] = cozystack.OwnEtcdName(application)
		}
	}
}

// applyBackups copies the summaries into the etcds, and assigns each restore to the etcd of its Backup.
func (l *loader) applyBackups(cache *BackupCache) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for key, summary := range cache.etcds {
		e := l.ensureEtcd(key.Namespace, key.Name)
		e.backups = *summary
		e.NewestBackup = summary.newest
		e.NewestVerifiedBackup = summary.newestVerified
		e.LastGoodBackup = summary.audit.lastGood
		e.LastTestRestore = summary.audit.lastTestRestore
		e.Mirror = summary.mirror
		e.ControllerNamespace = summary.controllerNamespace
		if summary.newestAwaitingCopy != nil {
			e.newestAwaitingCopy = summary.newestAwaitingCopy.Name
		}
		if len(summary.windows) > 0 {
			e.ensureChangeLog().Windows = slices.Clone(summary.windows)
		}
	}

	for _, e := range l.etcds {
		e.cozystackBackup = cache.ofCozystack[client.ObjectKey{Namespace: e.Namespace, Name: e.SpecOwner.Application}]
		e.instances = cache.instances.Of(client.ObjectKey{Namespace: e.Namespace, Name: cozystack.ApplicationOfEtcdName(e.Name)})
	}
	l.assignRebuilds(cache)

	for backup, etcdName := range cache.etcdOfRestoredBackup {
		if etcdName != "" {
			e := l.ensureEtcd(backup.Namespace, etcdName)
			e.restores = append(e.restores, l.restoresByBackup[backup]...)
		}
		delete(l.restoresByBackup, backup)
	}
}

// assignRebuilds gives each own etcd the RestoreJobs that recreate its application. Any other job of an application is
// represented by its delegate.
func (l *loader) assignRebuilds(cache *BackupCache) {
	for reference, etcdName := range cache.ownEtcdOfRestoredReference {
		for _, restore := range l.restoresByBackup[reference] {
			if restore.rebuilding {
				e := l.ensureEtcd(reference.Namespace, etcdName)
				e.restores = append(e.restores, restore)
			}
		}
	}
}

// add includes a Backup in the summary. cluster is the etcd's running cluster, or nil.
func (s *backupSummary) add(backup *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) {
	if backupstrategy.KindOf(backup).OfOneControlPlane() {
		return // It says nothing about the protection of the etcd.
	}
	if base, offered := offeredBase(backup); offered {
		s.bases = append(s.bases, base)
	}

	usable := describeIfUsable(backup, cluster)
	if usable != nil {
		s.newest = newerBackup(s.newest, usable)
		s.restorability.add(backup, usable)
		if deletionmark.IsVerified(backup) && !deletionmark.IsUndecryptable(backup) {
			s.newestVerified = newerBackup(s.newestVerified, usable)
		}
	}
	if deletionmark.IsOutOfReach(backup) {
		s.restorability.addOutOfReach(backup)
	}

	s.audit.add(backup, usable)
	s.addMirrorState(backup, usable)
	if s.newestStates == nil {
		s.newestStates = newestStates{}
	}
	s.newestStates.add(backup, lineage.OfBackup(backup, cluster))
	if cluster != nil {
		s.lineages.add(backup, cluster)
	}
}

// offeredBase returns the base that a Backup is, and whether users may see the period that can be restored from it.
func offeredBase(backup *backupsv1alpha1.Backup) (changelogstate.Base, bool) {
	base, offered := changelogstate.OfferedBase(backup)
	return base, offered && !deletionmark.IsOutOfReach(backup)
}

// addMirrorState records the off-site copies of a Backup. usable is the result of describeIfUsable, and may be nil.
func (s *backupSummary) addMirrorState(backup *backupsv1alpha1.Backup, usable *protectionv1alpha1.Backup) {
	state := backup.Labels[mirrorv1alpha1.LabelMirror]
	if state == "" {
		if usable != nil {
			s.unselected = append(s.unselected, usable.TakenAt.Time)
		}
		return
	}
	if s.mirror == nil {
		s.mirror = &protectionv1alpha1.Mirror{}
		s.mirrorNames = map[string]bool{}
	}
	for _, record := range mirroring.RecordsOf(backup) {
		s.mirrorNames[record.Mirror] = true
	}

	const allMirrors = ""
	s.backlog.Add(backup, allMirrors)
	if mirroring.Waiting(state) {
		waiting := &protectionv1alpha1.Backup{Name: backup.Name, TakenAt: backup.Spec.TakenAt}
		s.newestAwaitingCopy = newerBackup(s.newestAwaitingCopy, waiting)
	}
	if isNewerBackup(usable, s.mirror.NewestCopy) && len(mirroring.CopiesOf(backup)) > 0 {
		s.mirror.NewestCopy = usable
	}
}

// isNewerBackup reports whether candidate was taken after current. If both were taken in the same second, the higher
// name wins, as it does for retention. A nil Backup is older than any other.
func isNewerBackup(candidate, current *protectionv1alpha1.Backup) bool {
	if candidate == nil {
		return false
	}
	if current == nil {
		return true
	}
	if order := candidate.TakenAt.Compare(current.TakenAt.Time); order != 0 {
		return order > 0
	}
	return candidate.Name > current.Name
}

// newerBackup returns the Backup that was taken later. Either may be nil.
func newerBackup(a, b *protectionv1alpha1.Backup) *protectionv1alpha1.Backup {
	if isNewerBackup(b, a) {
		return b
	}
	return a
}

// conclude completes the summary after all Backups have been added, and drops the data that grow with their number.
func (s *backupSummary) conclude() {
	if s.mirror != nil {
		s.mirror.PendingBackups = s.backlog.Pending
		s.mirror.LaggingSince = metav1.NewTime(s.backlog.LaggingSince())
		s.unselectedSince = s.firstUnselectedAfterCopy()
	}
	if len(s.bases) > 0 {
		s.windows = windowsOf(s.bases)
		newestBase := slices.MaxFunc(s.bases, changelogstate.CompareBases)
		s.controllerNamespace = newestBase.Controller
	}

	s.newestStates.conclude()

	s.bases = nil
	s.unselected = nil
	s.backlog = mirroring.Backlog{}
}

// describeIfUsable describes a Backup that protects the data of the running cluster, and returns nil for any other
// Backup. If cluster is nil, a Backup of any lineage counts.
func describeIfUsable(backup *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) *protectionv1alpha1.Backup {
	if !deletionmark.IsUsable(backup) || isOnlyHalfRestored(backup) {
		return nil
	}
	ofOtherLineage := cluster != nil && lineage.OfBackup(backup, cluster) != lineage.OfCluster(cluster)
	if ofOtherLineage {
		return nil
	}

	described := &protectionv1alpha1.Backup{
		Name:         backup.Name,
		TakenAt:      backup.Spec.TakenAt,
		Verification: backupsv1alpha1.VerificationOf(backup).Level,
		StoreError:   storeFailure(backup).Message,
	}
	if backup.Status.Artifact != nil {
		described.SizeBytes = backup.Status.Artifact.SizeBytes
	}
	return described
}

// isOnlyHalfRestored reports whether all control planes in a Backup are half restored. A control plane is half restored
// if a restore has written only some of its keys.
func isOnlyHalfRestored(backup *backupsv1alpha1.Backup) bool {
	// Few Backups have this condition, so checking it first saves decoding most lists of control planes.
	if !meta.IsStatusConditionTrue(backup.Status.Conditions, backupsv1alpha1.ConditionHalfRestored) {
		return false
	}
	return goodstate.OfBackup(backup).OnlyHalfRestored()
}
