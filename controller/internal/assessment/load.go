package assessment

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Source provides the objects for an assessment. The plugin lists them from the API server, and the controller from
// its caches.
type Source struct {
	// Each visits the objects of the list's kind, ordered by namespace and name.
	Each func(ctx context.Context, empty client.ObjectList, visit func(runtime.Object), opts ...client.ListOption) error
	// EachBackup visits the Backups of a namespace, or of all namespaces if namespace is empty.
	EachBackup func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error
	// Reader serves ReadRestoreState, and must not be a cache.
	Reader client.Reader
	// Tolerate gets the error of each list, and the part of the assessment that depends on that list. It returns nil
	// if the assessment may continue without that part, and otherwise the error.
	Tolerate func(what string, err error) error
	// Evidence returns what was recently observed of an etcd. Without evidence, no etcd is Healthy.
	Evidence func(etcd client.ObjectKey) Evidence
	// Backups saves listing the Backups for every assessment. It is optional.
	Backups *BackupCache
	// Redact hides the names of control planes that are in another namespace than their etcd.
	Redact bool
	Now    time.Time
}

// loader collects the objects for one call of Assess. It keeps only a summary per etcd, so its memory does not grow
// with the number of Backups.
type loader struct {
	Source

	// mu serializes the "add…" methods, because several kinds are listed at the same time.
	mu    sync.Mutex
	etcds map[client.ObjectKey]*Etcd
	// clusters has only those fields of each EtcdCluster that determine its lineage.
	clusters map[client.ObjectKey]*unstructured.Unstructured
	// restoresByBackup has the restores whose etcd is not known yet. A RestoreJob names a Backup, and only that Backup
	// names the etcd.
	restoresByBackup       map[client.ObjectKey][]restoreSummary
	requestsByEtcd         map[client.ObjectKey][]*opsv1alpha1.EtcdOpsRequest
	autoscalersByNamespace map[string][]autoscalingv1alpha1.EtcdAutoscaler
	controlPlanes          controlPlaneIndex
	// lastFailures has the last BackupJob of each etcd that has failed.
	lastFailures map[client.ObjectKey]failedJob
	// members has an entry for the UID of each cluster that has members.
	members map[types.UID]memberSummary
	// membersUnknown means that the members could not be listed.
	membersUnknown bool
}

func newLoader(source Source) *loader {
	return &loader{
		Source:                 source,
		etcds:                  map[client.ObjectKey]*Etcd{},
		clusters:               map[client.ObjectKey]*unstructured.Unstructured{},
		restoresByBackup:       map[client.ObjectKey][]restoreSummary{},
		requestsByEtcd:         map[client.ObjectKey][]*opsv1alpha1.EtcdOpsRequest{},
		autoscalersByNamespace: map[string][]autoscalingv1alpha1.EtcdAutoscaler{},
		lastFailures:           map[client.ObjectKey]failedJob{},
		members:                map[types.UID]memberSummary{},
	}
}

// Assess assesses the etcds of a namespace, or of all namespaces if namespace is empty. It fails if neither
// EtcdClusters nor Backups can be listed.
func (s Source) Assess(ctx context.Context, namespace string) ([]*Etcd, error) {
	l := newLoader(s)
	inNamespace := client.InNamespace(namespace)
	var clustersErr, plansErr, backupsErr error
	group, groupCtx := errgroup.WithContext(ctx)

	// The Backups are read after the clusters and the RestoreJobs, because their summary depends on both.
	group.Go(func() error {
		clustersErr = addAll(groupCtx, l, &etcdv1alpha2.EtcdClusterList{}, l.addCluster, inNamespace)
		restoresErr := addAll(groupCtx, l, &backupsv1alpha1.RestoreJobList{}, l.addRestore, inNamespace)
		if err := cmp.Or(s.Tolerate("health", clustersErr), s.Tolerate("restores", restoresErr)); err != nil {
			return err
		}
		backupsErr = l.readBackups(groupCtx, namespace)
		return s.Tolerate("Backups", backupsErr)
	})
	group.Go(func() error {
		plansErr = addAll(groupCtx, l, &backupsv1alpha1.PlanList{}, l.addPlan, inNamespace)
		return s.Tolerate("Plans", plansErr)
	})
	group.Go(func() error {
		unfinished := onlyUnfinishedJobs()
		err := addAll(groupCtx, l, &backupsv1alpha1.BackupJobList{}, l.addBackupJob, inNamespace, unfinished)
		return s.Tolerate("running backups", err)
	})

	// The CRDs of the remaining kinds are optional.
	group.Go(func() error {
		err := addAll(groupCtx, l, &opsv1alpha1.EtcdOpsRequestList{}, l.addRequest, inNamespace)
		return s.tolerateOptional("EtcdOpsRequests", err)
	})
	group.Go(func() error {
		err := addAll(groupCtx, l, &etcdv1alpha2.EtcdMemberList{}, l.addMember, inNamespace)
		l.membersUnknown = err != nil
		return s.tolerateOptional("the members", err)
	})
	group.Go(func() error {
		err := addAll(groupCtx, l, &autoscalingv1alpha1.EtcdAutoscalerList{}, l.addAutoscaler, inNamespace)
		return s.tolerateOptional("the autoscaler", err)
	})
	group.Go(func() error {
		err := addAll(groupCtx, l, &gitopsv1alpha1.EtcdList{}, l.addRefusedCommit, inNamespace)
		return s.tolerateOptional("refused commits", err)
	})
	group.Go(func() error {
		return s.tolerateOptional("current control planes", l.readControlPlanes(groupCtx))
	})

	if err := group.Wait(); err != nil {
		return nil, err
	}
	nothingToShow := clustersErr != nil && backupsErr != nil
	if nothingToShow {
		return nil, clustersErr
	}
	if err := s.tolerateOptional("BackupMirrors", l.findReadOnlyMirrors(ctx)); err != nil {
		return nil, err
	}

	healthKnown := clustersErr == nil
	protectionKnown := backupsErr == nil && plansErr == nil
	return l.conclude(healthKnown, protectionKnown), nil
}

// tolerateOptional is like Tolerate, but also accepts that the listed kind is not installed.
func (s Source) tolerateOptional(what string, err error) error {
	if meta.IsNoMatchError(err) {
		return nil
	}
	return s.Tolerate(what, err)
}

// onlyUnfinishedJobs selects the BackupJobs that lack the label of finished jobs. A failed job does not get that label
// while it is the last job of its etcd.
func onlyUnfinishedJobs() client.ListOption {
	unfinished, _ := labels.NewRequirement(backupsv1alpha1.LabelFinished, selection.DoesNotExist, nil)
	return client.MatchingLabelsSelector{Selector: labels.NewSelector().Add(*unfinished)}
}

// addAll lists the objects of one kind, and calls add for each of them while it holds the loader's mutex.
func addAll[T runtime.Object](
	ctx context.Context, l *loader, empty client.ObjectList, add func(T), opts ...client.ListOption,
) error {
	addLocked := func(object runtime.Object) {
		l.mu.Lock()
		defer l.mu.Unlock()
		add(object.(T))
	}
	return l.Each(ctx, empty, addLocked, opts...)
}

// conclude derives the verdicts and the problems of all etcds, after all objects have been added.
func (l *loader) conclude(healthKnown, protectionKnown bool) []*Etcd {
	// A restore is still in restoresByBackup if its Backup was not found. Its etcd is then unknown, so it counts for
	// every etcd in its namespace.
	unassignedRestores := map[string][]restoreSummary{}
	for backup, restores := range l.restoresByBackup {
		unassignedRestores[backup.Namespace] = append(unassignedRestores[backup.Namespace], restores...)
	}
	etcdsPerNamespace := map[string]int{}
	for key := range l.etcds {
		etcdsPerNamespace[key.Namespace]++
	}

	for key, e := range l.etcds {
		e.now = l.Now
		e.HasNeighbors = etcdsPerNamespace[e.Namespace] > 1
		e.requests = l.requestsByEtcd[key]
		e.restores = append(e.restores, unassignedRestores[e.Namespace]...)
		e.controlPlanes = l.controlPlanesOf(key)
		e.controlPlanesKnown = l.controlPlanes.known
		autoscalers := &autoscalingv1alpha1.EtcdAutoscalerList{Items: l.autoscalersByNamespace[e.Namespace]}
		e.Autoscaler = AutoscalerOf(autoscalers.For(e.Name))
		l.applyMembersAndEvidence(key, e)

		e.Incomplete = !healthKnown || !protectionKnown
		if !healthKnown {
			e.setHealthUnknown("you may not list EtcdClusters")
		}

		e.concludeOperations()
		e.concludeDeletedApplications()
		if e.Health == protectionv1alpha1.Deleted {
			continue
		}
		e.concludeHealth()
		e.concludeFailedBackup(l.lastFailures[key])
		e.concludeProtection(protectionKnown)
		e.Attention = e.problems()
	}
	return slices.Collect(maps.Values(l.etcds))
}

// applyMembersAndEvidence adds what the EtcdCluster's status may not show: that no member is ready, and the results of
// recent health checks.
func (l *loader) applyMembersAndEvidence(key client.ObjectKey, e *Etcd) {
	cluster := l.clusters[key]
	if cluster == nil {
		if l.Evidence != nil && !e.controlPlanesKnown {
			e.evidence.DeletedApplications = l.Evidence(key).DeletedApplications
		}
		return
	}
	if members, hasMembers := l.members[cluster.GetUID()]; hasMembers {
		e.applyMembers(members)
	}
	e.members.voters.Unknown = l.membersUnknown
	if l.Evidence != nil {
		e.evidence = l.Evidence(key).forCluster(cluster.GetUID())
	}
}

// ensureEtcd returns the assessment of an etcd, and creates it on first use. The etcd counts as Missing until its
// EtcdCluster is added.
func (l *loader) ensureEtcd(namespace, name string) *Etcd {
	key := client.ObjectKey{Namespace: namespace, Name: name}
	if l.etcds[key] == nil {
		l.etcds[key] = &Etcd{
			Namespace: namespace,
			Name:      name,
			Health:    protectionv1alpha1.Missing,
		}
	}
	return l.etcds[key]
}

func (l *loader) addCluster(cluster *etcdv1alpha2.EtcdCluster) {
	e := l.ensureEtcd(cluster.Namespace, cluster.Name)
	fields := lineageFields(cluster)
	l.clusters[client.ObjectKeyFromObject(cluster)] = fields

	e.lineage = lineage.OfCluster(fields)
	e.Health = HealthOf(cluster)
	e.Replicas = rolloutdiff.Replicas(cluster.Spec)
	e.ReadyMembers = int(cluster.Status.ReadyMembers)
	e.Version = cluster.Spec.Version
	e.SpecOwner = cozystack.SpecOwnerOf(cluster)
	e.affinity = cluster.Spec.Affinity
	e.restoreTarget = restoreTargetOf(cluster)
	e.clusterCreatedAt = cluster.CreationTimestamp.Time
	e.bootstrapped = cluster.Status.ClusterID != ""

	conditions := cluster.Status.Conditions
	e.membersCurrent = new(status.Find(conditions, requests.ConditionMembersCurrent))
	available := status.Find(conditions, etcdv1alpha2.ConditionAvailable)
	if available.Status != metav1.ConditionTrue {
		e.operatorOutageCause = cmp.Or(available.Message, available.Reason)
	}
	degraded := status.Find(conditions, etcdv1alpha2.ConditionDegraded)
	if degraded.Status == metav1.ConditionFalse {
		e.ReadySince = degraded.LastTransitionTime
	}
}

// lineageFields returns the part of a cluster from which package lineage finds the cluster's lineage.
func lineageFields(cluster *etcdv1alpha2.EtcdCluster) *unstructured.Unstructured {
	part := &etcdv1alpha2.EtcdCluster{
		Namespace:         cluster.Namespace,
		Name:              cluster.Name,
		UID:               cluster.UID,
		CreationTimestamp: cluster.CreationTimestamp,
		Spec:              etcdv1alpha2.EtcdClusterSpec{Bootstrap: cluster.Spec.Bootstrap},
	}
	for _, name := range []string{backupsv1alpha1.AnnotationRestoredLineage, backupsv1alpha1.AnnotationLineage} {
		if stamp, found := cluster.Annotations[name]; found {
			metav1.SetMetaDataAnnotation(&part.ObjectMeta, name, stamp)
		}
	}

	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(part) // An API type always converts.
	return &unstructured.Unstructured{Object: fields}
}

func (l *loader) addBackupJob(job *backupsv1alpha1.BackupJob) {
	if !backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) {
		return
	}
	if job.Status.Phase == backupsv1alpha1.BackupJobFailed {
		l.addFailedJob(job)
	}
	if job.Status.Phase.Terminal() {
		return
	}
	e := l.ensureEtcd(job.Namespace, job.Spec.ApplicationRef.Name)
	operation := newOperation("BackupJob", job, typeBackup, string(job.Status.Phase), job.Status.Message)
	e.Operations = append(e.Operations, operation)
}

// addRestore keeps a restore that is running, has succeeded, or has failed after it changed the etcd.
func (l *loader) addRestore(job *backupsv1alpha1.RestoreJob) {
	conditions := job.Status.Conditions
	// Before a restore deletes the cluster, it sets a fence: from then on, only that restore can create the
	// EtcdCluster. The condition Deleted is set as soon as the deletion begins, at first to False.
	fenced := status.Find(conditions, backupsv1alpha1.ConditionFenced)
	deletionBegan := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionDeleted) != nil
	restore := restoreSummary{
		Operation: newOperation("RestoreJob", job, typeRestore, string(job.Status.Phase), job.Status.Message),
		uid:       job.UID,
		replacing: fenced.Status == metav1.ConditionTrue || deletionBegan,
		finished:  job.Status.Phase.Terminal(),
		reason:    status.Find(conditions, backupsv1alpha1.ConditionReady).Reason,
	}

	restore.rebuilding = IsRebuilding(job)

	if restore.finished {
		dataRestored := restore.reason == backupsv1alpha1.ReasonSucceeded ||
			restore.reason == backupsv1alpha1.ReasonControlPlaneNotReady
		reachedFence := fenced.Type != ""
		changedEtcd := dataRestored || reachedFence || deletionBegan
		if !changedEtcd {
			return
		}
		restore.Since = ptr.Deref(job.Status.CompletedAt, restore.Since)
	}

	backup := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}
	l.restoresByBackup[backup] = append(l.restoresByBackup[backup], restore)
}

// addRefusedCommit records the Ready condition of an Etcd in GitOps mode, if its committed change has failed.
func (l *loader) addRefusedCommit(committed *gitopsv1alpha1.Etcd) {
	if committed.Status.GitOps.ChangeRequestStatus != gitopsv1alpha1.Failed {
		return
	}
	e := l.ensureEtcd(committed.Namespace, committed.Name)
	e.refusedCommit = new(status.Find(committed.Status.Conditions, backupsv1alpha1.ConditionReady))
}

func (l *loader) addAutoscaler(autoscaler *autoscalingv1alpha1.EtcdAutoscaler) {
	autoscaler.ManagedFields = nil
	namespace := autoscaler.Namespace
	l.autoscalersByNamespace[namespace] = append(l.autoscalersByNamespace[namespace], *autoscaler)
}

// addRequest keeps a request for its etcd. It lists an unfinished request as a pending approval or as an operation.
func (l *loader) addRequest(request *opsv1alpha1.EtcdOpsRequest) {
	key := client.ObjectKey{Namespace: request.Namespace, Name: request.Spec.ClusterRef.Name}
	l.requestsByEtcd[key] = append(l.requestsByEtcd[key], request)
	if request.Status.Phase.Terminal() {
		return
	}

	e := l.ensureEtcd(key.Namespace, key.Name)
	summary := request.ShownProposal().Summary
	phase := string(request.ShownPhase())
	operation := newOperation("EtcdOpsRequest", request, string(request.Spec.Type), phase, summary)
	if request.NeedsUserApproval() {
		e.PendingApprovals = append(e.PendingApprovals, operation)
	} else {
		e.Operations = append(e.Operations, operation)
	}
}

func newOperation(
	kind string, object client.Object, operationType, phase, message string,
) protectionv1alpha1.Operation {
	return protectionv1alpha1.Operation{
		Kind:    kind,
		Name:    object.GetName(),
		Type:    operationType,
		Phase:   cmp.Or(phase, "Pending"),
		Since:   object.GetCreationTimestamp(),
		Message: message,
	}
}
