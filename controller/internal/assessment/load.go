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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/legacy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Source is where the objects come from. The plugin lists them from the API server, and the controller from its caches.
type Source struct {
	// Each visits the objects of the list's kind, ordered by namespace and name.
	Each func(ctx context.Context, empty client.ObjectList, visit func(runtime.Object), opts ...client.ListOption) error
	// EachBackup visits the Backups of a namespace, or of all if it is empty.
	EachBackup func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error
	// Tolerate returns nil for the error of a list that may be left out of the assessment, and otherwise the error.
	Tolerate func(what string, err error) error
	// Evidence returns what was recently observed of an etcd. Without it, no etcd is Healthy.
	Evidence func(etcd client.ObjectKey) Evidence
	// Backups is optional.
	Backups *BackupCache
	// Redact leaves out the names of control planes in other namespaces than their etcd's.
	Redact bool
	Now    time.Time
}

// loader keeps a summary per etcd, so its memory does not grow with the number of Backups.
type loader struct {
	Source
	mu          sync.Mutex
	etcds       map[client.ObjectKey]*Etcd
	clusters    map[client.ObjectKey]*unstructured.Unstructured // only what determines the lineage
	restores    map[client.ObjectKey][]restore                  // by their Backup, which names the etcd
	requests    map[client.ObjectKey][]*opsv1alpha1.EtcdOpsRequest
	autoscalers map[string][]autoscalingv1alpha1.EtcdAutoscaler // by namespace
	planes      controlPlanes
	anyReady    map[types.UID]bool // by the cluster; only for those that have members
}

// Assess assesses the etcds of a namespace, or of all if it is empty. It fails if neither EtcdClusters nor Backups can be listed.
func (s Source) Assess(ctx context.Context, namespace string) ([]*Etcd, error) {
	l := &loader{
		Source: s, etcds: map[client.ObjectKey]*Etcd{}, clusters: map[client.ObjectKey]*unstructured.Unstructured{},
		restores: map[client.ObjectKey][]restore{}, requests: map[client.ObjectKey][]*opsv1alpha1.EtcdOpsRequest{},
		autoscalers: map[string][]autoscalingv1alpha1.EtcdAutoscaler{}, anyReady: map[types.UID]bool{},
	}
	in := client.InNamespace(namespace)
	unfinished, _ := labels.NewRequirement(backupsv1alpha1.LabelFinished, selection.DoesNotExist, nil)
	var clustersErr, plansErr, backupsErr error
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		clustersErr = each(ctx, l, &etcdv1alpha2.EtcdClusterList{}, l.addCluster, in)
		restoresErr := each(ctx, l, &backupsv1alpha1.RestoreJobList{}, l.addRestore, in)
		if err := cmp.Or(s.Tolerate("health", clustersErr), s.Tolerate("restores", restoresErr)); err != nil {
			return err
		}
		backupsErr = l.readBackups(ctx, namespace)
		return s.Tolerate("Backups", backupsErr)
	})
	group.Go(func() error {
		plansErr = each(ctx, l, &backupsv1alpha1.PlanList{}, l.addPlan, in)
		return s.Tolerate("Plans", plansErr)
	})
	group.Go(func() error {
		selector := client.MatchingLabelsSelector{Selector: labels.NewSelector().Add(*unfinished)}
		return s.Tolerate("running backups", each(ctx, l, &backupsv1alpha1.BackupJobList{}, l.addBackupJob, in, selector))
	})
	for what, readOptional := range map[string]func() error{
		"EtcdOpsRequests":        func() error { return each(ctx, l, &opsv1alpha1.EtcdOpsRequestList{}, l.addRequest, in) },
		"the members":            func() error { return each(ctx, l, &etcdv1alpha2.EtcdMemberList{}, l.addMember, in) },
		"the autoscaler":         func() error { return each(ctx, l, &autoscalingv1alpha1.EtcdAutoscalerList{}, l.addAutoscaler, in) },
		"refused commits":        func() error { return each(ctx, l, &gitopsv1alpha1.EtcdList{}, l.addCommit, in) },
		"current control planes": func() error { return l.readControlPlanes(ctx) },
	} {
		group.Go(func() error {
			if err := readOptional(); !meta.IsNoMatchError(err) {
				return s.Tolerate(what, err)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	if clustersErr != nil && backupsErr != nil {
		return nil, clustersErr
	}
	return l.conclude(clustersErr == nil, backupsErr == nil && plansErr == nil), nil
}

func each[T runtime.Object](ctx context.Context, l *loader, empty client.ObjectList, add func(T), opts ...client.ListOption) error {
	return l.Each(ctx, empty, func(o runtime.Object) {
		l.mu.Lock()
		defer l.mu.Unlock()
		add(o.(T))
	}, opts...)
}

// conclude derives what depends on several kinds of objects.
func (l *loader) conclude(healthKnown, protectionKnown bool) []*Etcd {
	withoutBackup := map[string][]restore{} // by namespace; such a restore may be of any etcd there
	for backup, restores := range l.restores {
		withoutBackup[backup.Namespace] = append(withoutBackup[backup.Namespace], restores...)
	}
	perNamespace := map[string]int{}
	for key := range l.etcds {
		perNamespace[key.Namespace]++
	}
	for key, e := range l.etcds {
		e.now, e.HasNeighbors, e.requests = l.Now, perNamespace[e.Namespace] > 1, l.requests[key]
		e.restores = append(e.restores, withoutBackup[e.Namespace]...)
		e.controlPlanes, e.controlPlanesKnown = l.controlPlanesOf(key), l.planes.known
		e.Autoscaler = AutoscalerOf((&autoscalingv1alpha1.EtcdAutoscalerList{Items: l.autoscalers[e.Namespace]}).For(e.Name))
		if c := l.clusters[key]; c != nil {
			if ready, found := l.anyReady[c.GetUID()]; found && !ready {
				e.noMemberIsReady()
			}
			if l.Evidence != nil {
				e.evidence = l.Evidence(key).about(c.GetUID())
			}
		}
		e.Incomplete = !healthKnown || !protectionKnown
		if !healthKnown {
			e.setHealthUnknown("you may not list EtcdClusters")
		}
		e.concludeOperations()
		e.concludeHealth()
		e.concludeProtection(protectionKnown)
		e.Attention = e.problems()
	}
	return slices.Collect(maps.Values(l.etcds))
}

func (l *loader) etcd(namespace, name string) *Etcd {
	key := client.ObjectKey{Namespace: namespace, Name: name}
	if l.etcds[key] == nil {
		l.etcds[key] = &Etcd{Namespace: namespace, Name: name, Assessment: protectionv1alpha1.Assessment{Health: protectionv1alpha1.Missing}}
	}
	return l.etcds[key]
}

func (l *loader) addCluster(c *etcdv1alpha2.EtcdCluster) {
	e := l.etcd(c.Namespace, c.Name)
	l.clusters[client.ObjectKeyFromObject(c)] = lineageFields(c)
	e.Health, e.Replicas, e.ReadyMembers, e.Version = HealthOf(c), specdiff.Replicas(c.Spec), int(c.Status.ReadyMembers), c.Spec.Version
	e.created, e.bootstrapped = c.CreationTimestamp.Time, c.Status.ClusterID != ""
	e.membersCurrent = new(status.Find(c.Status.Conditions, requests.ConditionMembersCurrent))
	if a := status.Find(c.Status.Conditions, etcdv1alpha2.ConditionAvailable); a.Status != metav1.ConditionTrue {
		e.unavailable = cmp.Or(a.Message, a.Reason)
	}
	if d := status.Find(c.Status.Conditions, etcdv1alpha2.ConditionDegraded); d.Status == metav1.ConditionFalse {
		e.ReadySince = d.LastTransitionTime
	}
}

func (l *loader) addMember(m *etcdv1alpha2.EtcdMember) {
	if owner := metav1.GetControllerOf(m); owner != nil {
		l.anyReady[owner.UID] = l.anyReady[owner.UID] || !meta.IsStatusConditionFalse(m.Status.Conditions, etcdv1alpha2.ConditionReady)
	}
}

// lineageFields returns the part of a cluster that package lineage reads.
func lineageFields(c *etcdv1alpha2.EtcdCluster) *unstructured.Unstructured {
	part := &etcdv1alpha2.EtcdCluster{Spec: etcdv1alpha2.EtcdClusterSpec{Bootstrap: c.Spec.Bootstrap}}
	part.Namespace, part.Name, part.UID, part.CreationTimestamp = c.Namespace, c.Name, c.UID, c.CreationTimestamp
	if stamp, found := c.Annotations[backupsv1alpha1.AnnotationRestoredLineage]; found {
		part.Annotations = map[string]string{backupsv1alpha1.AnnotationRestoredLineage: stamp}
	}
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(part) // an API type always converts
	return &unstructured.Unstructured{Object: fields}
}

func (l *loader) addBackupJob(j *backupsv1alpha1.BackupJob) {
	if backupstrategy.IsEtcdApplication(j.Spec.ApplicationRef) && !j.Status.Phase.Terminal() {
		e := l.etcd(j.Namespace, j.Spec.ApplicationRef.Name)
		e.Operations = append(e.Operations, operation("BackupJob", j, typeBackup, string(j.Status.Phase), j.Status.Message))
	}
}

// addRestore keeps a restore that is running, has succeeded, or has failed after it changed the etcd.
func (l *loader) addRestore(j *backupsv1alpha1.RestoreJob) {
	fenced := status.Find(j.Status.Conditions, backupsv1alpha1.ConditionFenced)
	deleting := meta.FindStatusCondition(j.Status.Conditions, backupsv1alpha1.ConditionDeleted) != nil
	r := restore{
		Operation: operation("RestoreJob", j, typeRestore, string(j.Status.Phase), j.Status.Message),
		uid:       j.UID,
		replacing: fenced.Status == metav1.ConditionTrue || deleting,
		finished:  j.Status.Phase.Terminal(),
		reason:    status.Find(j.Status.Conditions, backupsv1alpha1.ConditionReady).Reason,
	}
	if r.finished {
		r.Since = ptr.Deref(j.Status.CompletedAt, r.Since)
	}
	changed := r.reason == backupsv1alpha1.ReasonSucceeded || r.reason == backupsv1alpha1.ReasonControlPlaneNotReady ||
		fenced.Type != "" || deleting
	if backup := (client.ObjectKey{Namespace: j.Namespace, Name: j.Spec.BackupRef.Name}); !r.finished || changed {
		l.restores[backup] = append(l.restores[backup], r)
	}
}

func (l *loader) addCommit(g *gitopsv1alpha1.Etcd) {
	if g.Status.GitOps.ChangeRequestStatus == gitopsv1alpha1.Failed {
		l.etcd(g.Namespace, g.Name).refusedCommit = new(status.Find(g.Status.Conditions, backupsv1alpha1.ConditionReady))
	}
}

func (l *loader) addAutoscaler(a *autoscalingv1alpha1.EtcdAutoscaler) {
	a.ManagedFields = nil
	l.autoscalers[a.Namespace] = append(l.autoscalers[a.Namespace], *a)
}

func (l *loader) addRequest(r *opsv1alpha1.EtcdOpsRequest) {
	key := client.ObjectKey{Namespace: r.Namespace, Name: r.Spec.ClusterRef.Name}
	l.requests[key] = append(l.requests[key], r)
	if r.Status.Phase.Terminal() {
		return
	}
	e := l.etcd(r.Namespace, r.Spec.ClusterRef.Name)
	o := operation("EtcdOpsRequest", r, string(r.Spec.Type), string(r.Status.Phase), legacy.Proposal(r.Status).Summary)
	// A request that only waits for a slot needs nothing from a user.
	if withheld := r.ApprovalWithheld(); r.AwaitsWord() && (withheld == nil || withheld.Reason != opsv1alpha1.ReasonWaitingForSlot) {
		e.PendingApprovals = append(e.PendingApprovals, o)
	} else {
		e.Operations = append(e.Operations, o)
	}
}

func operation(kind string, o client.Object, typ, phase, message string) protectionv1alpha1.Operation {
	return protectionv1alpha1.Operation{
		Kind: kind, Name: o.GetName(), Type: typ, Phase: cmp.Or(phase, "Pending"), Since: o.GetCreationTimestamp(), Message: message,
	}
}
