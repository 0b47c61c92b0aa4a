package fleet

import (
	"cmp"
	"context"
	"fmt"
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
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// Source is where the summaries come from.
type Source struct {
	Reader client.Reader
	// EachBackup visits the Backups of a namespace, or of all if it is empty.
	EachBackup func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error
	Now        time.Time
	// Hints is the connection that suggested commands repeat.
	Hints hint.Scope
}

// NewSource returns a Source for the cluster of env.
func NewSource(env *command.Env) (Source, error) {
	c, err := env.Client()
	if err != nil {
		return Source{}, err
	}
	config, err := env.RESTConfig()
	if err != nil {
		return Source{}, err
	}
	backups, err := newBackupStream(config)
	return Source{Reader: c, EachBackup: backups.each, Now: env.Now(), Hints: hint.NewScope(env.Flags, "")}, err
}

// loader keeps a summary per etcd and no objects, so its memory does not grow with the number of Backups.
type loader struct {
	mu       sync.Mutex
	etcds    map[client.ObjectKey]*Etcd
	restores map[client.ObjectKey][]Operation // by their Backup, which names the etcd
	requests map[client.ObjectKey][]*opsv1alpha1.EtcdOpsRequest
}

// Load summarizes the etcds of a namespace, or of all if it is empty. Those that need attention come first. Kinds that the user may not
// list are added to omitted, unless that leaves nothing to show.
func (s Source) Load(ctx context.Context, namespace string, omitted *command.Omissions) ([]*Etcd, error) {
	l := &loader{etcds: map[client.ObjectKey]*Etcd{}, restores: map[client.ObjectKey][]Operation{}}
	l.requests = map[client.ObjectKey][]*opsv1alpha1.EtcdOpsRequest{}
	in := client.InNamespace(namespace)
	unfinished, _ := labels.NewRequirement(backupsv1alpha1.LabelFinished, selection.DoesNotExist, nil)
	var clustersErr, plansErr, backupsErr error
	group, gctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		// Backups come last, because their lineage is compared with that of the cluster, and RestoreJobs refer to them.
		clustersErr = each(gctx, s.Reader, l, &etcdv1alpha2.EtcdClusterList{}, l.addCluster, in)
		restoresErr := each(gctx, s.Reader, l, &backupsv1alpha1.RestoreJobList{}, l.addRestore, in)
		if err := cmp.Or(omitted.Tolerate("health", clustersErr), omitted.Tolerate("restores", restoresErr)); err != nil {
			return err
		}
		backupsErr = s.EachBackup(gctx, namespace, locked(l, l.addBackup))
		return omitted.Tolerate("Backups", backupsErr)
	})
	group.Go(func() error {
		plansErr = each(gctx, s.Reader, l, &backupsv1alpha1.PlanList{}, l.addPlan, in)
		return omitted.Tolerate("Plans", plansErr)
	})
	group.Go(func() error {
		selector := client.MatchingLabelsSelector{Selector: labels.NewSelector().Add(*unfinished)}
		return omitted.Tolerate("running backups", each(gctx, s.Reader, l, &backupsv1alpha1.BackupJobList{}, l.addBackupJob, in, selector))
	})
	group.Go(func() error {
		if err := each(gctx, s.Reader, l, &opsv1alpha1.EtcdOpsRequestList{}, l.addRequest, in); !meta.IsNoMatchError(err) { // optional
			return omitted.Tolerate("EtcdOpsRequests", err)
		}
		return nil
	})
	scalers := autoscalers{}
	group.Go(func() error { return omitted.Tolerate("the autoscaler", scalers.read(gctx, s.Reader, in)) })
	var planes controlPlanes
	group.Go(func() error { return omitted.Tolerate("current control planes", planes.read(gctx, s.Reader)) })
	group.Go(func() error {
		if err := each(gctx, s.Reader, l, &gitopsv1alpha1.EtcdList{}, l.addCommit, in); !meta.IsNoMatchError(err) { // optional
			return omitted.Tolerate("refused commits", err)
		}
		return nil
	})
	if err := group.Wait(); err != nil {
		return nil, err
	}
	if clustersErr != nil && backupsErr != nil {
		return nil, clustersErr
	}
	if err := readHeads(ctx, s.Reader, l.etcds); err != nil {
		return nil, fmt.Errorf("read the heads of the change logs: %w", err)
	}
	perNamespace := map[string]int{}
	for key := range l.etcds {
		perNamespace[key.Namespace]++
	}
	for key, e := range l.etcds {
		e.hints, e.hasNeighbors, e.Autoscaler = s.Hints, perNamespace[key.Namespace] > 1, scalers.of(key)
		e.requests, e.controlPlanes, e.controlPlanesKnown = l.requests[key], planes.of(key), planes.known
	}
	return l.conclude(s.Now, clustersErr == nil, backupsErr == nil && plansErr == nil), nil
}

func each[T runtime.Object](ctx context.Context, r client.Reader, l *loader, empty client.ObjectList, add func(T),
	opts ...client.ListOption,
) error {
	return command.Each(ctx, r, empty, locked(l, add), opts...)
}

func locked[T any](l *loader, add func(T)) func(T) {
	return func(o T) {
		l.mu.Lock()
		defer l.mu.Unlock()
		add(o)
	}
}

func (l *loader) conclude(now time.Time, healthKnown, protectionKnown bool) []*Etcd {
	withoutBackup := map[string][]Operation{} // by namespace; such a restore may be of any etcd there
	for backup, restores := range l.restores {
		withoutBackup[backup.Namespace] = append(withoutBackup[backup.Namespace], restores...)
	}
	for _, e := range l.etcds {
		e.Operations = append(e.Operations, withoutBackup[e.Namespace]...)
		if !healthKnown {
			e.Health = HealthUnknown
		}
		e.conclude(now)
		if !protectionKnown {
			e.Protection = ProtectionUnknown
		}
		e.troubled = e.NeedsAttention()
	}
	return slices.SortedFunc(maps.Values(l.etcds), compare)
}

func (l *loader) etcd(namespace, name string) *Etcd {
	key := client.ObjectKey{Namespace: namespace, Name: name}
	if l.etcds[key] == nil {
		l.etcds[key] = &Etcd{Namespace: namespace, Name: name, Health: Missing}
	}
	return l.etcds[key]
}

func (l *loader) addCluster(c *etcdv1alpha2.EtcdCluster) {
	e := l.etcd(c.Namespace, c.Name)
	e.Replicas, e.ReadyMembers, e.Version = specdiff.Replicas(c.Spec), int(c.Status.ReadyMembers), c.Spec.Version
	e.cluster, e.created, e.bootstrapped = lineageFields(c), c.CreationTimestamp.Time, c.Status.ClusterID != ""
	e.membersCurrent = new(kinds.Condition(c.Status.Conditions, requests.ConditionMembersCurrent))
	if a := kinds.Condition(c.Status.Conditions, etcdv1alpha2.ConditionAvailable); a.Status != metav1.ConditionTrue {
		e.unavailable = cmp.Or(a.Message, a.Reason)
	}
	if d := meta.FindStatusCondition(c.Status.Conditions, etcdv1alpha2.ConditionDegraded); d != nil && d.Status == metav1.ConditionFalse {
		e.recovered = d.LastTransitionTime.Time
	}
	switch available := meta.IsStatusConditionTrue(c.Status.Conditions, etcdv1alpha2.ConditionAvailable); {
	case e.Replicas == 0:
		e.Health = ScaledToZero
	case available && e.ReadyMembers >= e.Replicas:
		e.Health = Healthy
	case available && e.ReadyMembers > 0:
		e.Health = Degraded
	case c.Status.ClusterID == "" && !meta.IsStatusConditionFalse(c.Status.Conditions, etcdv1alpha2.ConditionProgressing):
		e.Health = Starting
	default:
		e.Health = Unavailable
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

func (l *loader) addPlan(p *backupsv1alpha1.Plan) {
	if !backupstrategy.IsEtcdApplication(p.Spec.ApplicationRef) || !p.DeletionTimestamp.IsZero() {
		return
	}
	plan := Plan{Name: p.Name, Class: p.Spec.BackupClassName, created: p.CreationTimestamp.Time}
	var err error
	if plan.schedule, err = cron.Parse(p.Spec.Schedule); err != nil {
		plan.Problem = err.Error()
	} else if c := meta.FindStatusCondition(p.Status.Conditions, backupsv1alpha1.ConditionReady); c != nil &&
		c.Status == metav1.ConditionFalse {
		plan.Problem = cmp.Or(c.Message, c.Reason)
	}
	e := l.etcd(p.Namespace, p.Spec.ApplicationRef.Name)
	e.Plans = append(e.Plans, plan)
	e.addChangeLogOf(p)
}

func (l *loader) addBackup(b *backupsv1alpha1.Backup) {
	key := client.ObjectKeyFromObject(b)
	restores := l.restores[key]
	delete(l.restores, key)
	if !backupstrategy.IsEtcdApplication(b.Spec.ApplicationRef) {
		return
	}
	e := l.etcd(b.Namespace, b.Spec.ApplicationRef.Name)
	e.Operations = append(e.Operations, restores...)
	if base, ok := logstate.UsableBase(b); ok {
		e.changeLog().bases = append(e.changeLog().bases, base)
	}
	found := e.current(b)
	if b.Labels[mirrorv1alpha1.LabelMirror] != "" {
		e.Mirror = cmp.Or(e.Mirror, &Mirror{})
		e.Mirror.add(b, found)
	}
	if found == nil {
		return
	}
	if e.NewestBackup == nil || found.TakenAt.After(e.NewestBackup.TakenAt) {
		e.NewestBackup = found
	}
	if deletionmark.IsVerified(b) && (e.NewestVerifiedBackup == nil || found.TakenAt.After(e.NewestVerifiedBackup.TakenAt)) {
		e.NewestVerifiedBackup = found
	}
}

// current describes a Backup, or returns nil unless it is usable and of the running cluster's lineage.
func (e *Etcd) current(b *backupsv1alpha1.Backup) *Backup {
	if !deletionmark.IsUsable(b) || meta.IsStatusConditionTrue(b.Status.Conditions, backupsv1alpha1.ConditionHalfRestored) ||
		e.cluster != nil && lineage.OfBackup(b, e.cluster) != lineage.OfCluster(e.cluster) {
		return nil
	}
	found := &Backup{
		Name: b.Name, TakenAt: b.Spec.TakenAt.UTC(), Verification: b.Labels[backupsv1alpha1.LabelProof], StoreError: storeError(b),
		DataBytes: b.Annotations[backupsv1alpha1.AnnotationDataBytes],
	}
	if b.Status.Artifact != nil {
		found.SizeBytes = b.Status.Artifact.SizeBytes
	}
	return found
}

func storeError(b *backupsv1alpha1.Backup) string {
	for _, c := range b.Status.Conditions {
		switch c.Reason {
		case backupsv1alpha1.ReasonObjectForbidden, backupsv1alpha1.ReasonBucketNotFound, backupsv1alpha1.ReasonListBucketForbidden,
			backupsv1alpha1.ReasonCredentialsRejected, backupsv1alpha1.ReasonCredentialsSecretInvalid, backupsv1alpha1.ReasonStoreUnavailable,
			backupsv1alpha1.ReasonStoreUntrusted, backupsv1alpha1.ReasonStoreRefused:
			return c.Message
		}
	}
	return ""
}

func (l *loader) addBackupJob(j *backupsv1alpha1.BackupJob) {
	if backupstrategy.IsEtcdApplication(j.Spec.ApplicationRef) && !j.Status.Phase.Terminal() {
		e := l.etcd(j.Namespace, j.Spec.ApplicationRef.Name)
		e.Operations = append(e.Operations, operation("BackupJob", j, typeBackup, string(j.Status.Phase), j.Status.Message))
	}
}

func (l *loader) addRestore(j *backupsv1alpha1.RestoreJob) {
	o, relevant := operation("RestoreJob", j, typeRestore, string(j.Status.Phase), j.Status.Message), true
	// A dry run, or a restore that is still being checked, is not the cause of an outage.
	o.started = meta.IsStatusConditionTrue(j.Status.Conditions, backupsv1alpha1.ConditionFenced)
	if j.Status.Phase.Terminal() {
		o, relevant = finishedRestore(j)
	}
	if backup := (client.ObjectKey{Namespace: j.Namespace, Name: j.Spec.BackupRef.Name}); relevant {
		l.restores[backup] = append(l.restores[backup], o)
	}
}

func (l *loader) addCommit(g *gitopsv1alpha1.Etcd) {
	if g.Status.GitOps.ChangeRequestStatus == gitopsv1alpha1.Failed {
		l.etcd(g.Namespace, g.Name).refusedCommit = new(kinds.Ready(g.Status.Conditions))
	}
}

func (l *loader) addRequest(r *opsv1alpha1.EtcdOpsRequest) {
	key := client.ObjectKey{Namespace: r.Namespace, Name: r.Spec.ClusterRef.Name}
	l.requests[key] = append(l.requests[key], r)
	if r.Status.Phase.Terminal() {
		return
	}
	e := l.etcd(r.Namespace, r.Spec.ClusterRef.Name)
	o := operation("EtcdOpsRequest", r, string(r.Spec.Type), string(r.Status.Phase), kinds.Proposal(r))
	// A request that only waits for a slot needs nothing from a user.
	if withheld := r.ApprovalWithheld(); r.AwaitsWord() && (withheld == nil || withheld.Reason != opsv1alpha1.ReasonWaitingForSlot) {
		e.PendingApprovals = append(e.PendingApprovals, o)
	} else {
		e.Operations = append(e.Operations, o)
	}
}

func operation(kind string, o client.Object, typ, phase, message string) Operation {
	return Operation{
		Kind: kind, Name: o.GetName(), Type: typ, Phase: cmp.Or(phase, "Pending"), Since: o.GetCreationTimestamp().UTC(), Message: message,
	}
}
