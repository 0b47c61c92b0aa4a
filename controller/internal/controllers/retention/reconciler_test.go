package retention

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

// fixture is a namespace with an etcd, a nightly Plan, and its own BackupClass.
type fixture struct {
	*testing.T
	client.Client
	namespace string
	now       time.Time
	plan      *backupsv1alpha1.Plan
	class     *backupsv1alpha1.BackupClass
	r         *Reconciler
	lineage   string            // of the cluster, and of new Backups
	aliases   map[string]string // short names for the Backups of scheduled runs
}

func newFixture(t *testing.T, rules map[string]string) *fixture {
	t.Helper()
	s := &fixture{T: t, Client: platform.Env(t).Client, namespace: platform.Namespace(t), now: now}
	s.aliases = map[string]string{}
	s.replaceCluster(nil)
	s.class = &backupsv1alpha1.BackupClass{Name: s.namespace,
		Spec: backupsv1alpha1.BackupClassSpec{Strategies: []backupsv1alpha1.BackupClassStrategy{{
			Application: backupsv1alpha1.ApplicationSelector{Kind: "Etcd"}, StrategyRef: backupstrategy.StrategyRef("s"), Parameters: rules,
		}}}}
	require.NoError(t, s.Create(t.Context(), s.class))
	t.Cleanup(func() { _ = s.Delete(context.Background(), s.class) })
	s.plan = &backupsv1alpha1.Plan{ObjectMeta: s.meta("nightly"), Spec: backupsv1alpha1.PlanSpec{
		ApplicationRef: corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}, BackupClassName: s.namespace,
		Schedule: backupsv1alpha1.PlanSchedule{Cron: "0 2 * * *"},
	}}
	require.NoError(t, s.Create(t.Context(), s.plan))
	s.r = s.reconciler()
	return s
}

func (s *fixture) reconciler() *Reconciler {
	r := &Reconciler{Common: depstest.New(s, events.NewFakeRecorder(100), func() time.Time { return s.now })}
	stream, err := inventory.NewStream(platform.Env(s.T).Config)
	require.NoError(s, err)
	r.Inventory = &inventory.Inventory{Metadata: s, Each: stream.Each}
	r.censuses = inventory.NewView(r.Inventory, r.beginCensus)
	return r
}

func (s *fixture) meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: s.namespace, Name: name}
}

// backups creates one Backup for each of the last nights, named by its age in days.
func (s *fixture) backups(nights int) {
	s.Helper()
	for i := range nights {
		s.run(fmt.Sprint("b", i), s.now.Add(-time.Duration(i)*day-time.Minute))
	}
}

// run creates the Backup of a scheduled run of the Plan.
func (s *fixture) run(alias string, takenAt time.Time, edits ...func(*backupstrategy.BackupRequest)) *backupsv1alpha1.Backup {
	s.Helper()
	name := fmt.Sprintf("%s-%d", s.plan.Name, takenAt.Unix()/60)
	s.aliases[name] = alias
	return s.backup(name, s.plan.Name, takenAt, edits...)
}

// get reads a Backup by its alias or name.
func (s *fixture) get(name string) *backupsv1alpha1.Backup {
	s.Helper()
	for full, alias := range s.aliases {
		if alias == name {
			name = full
		}
	}
	b := &backupsv1alpha1.Backup{}
	require.NoError(s, s.Get(s.Context(), client.ObjectKey{Namespace: s.namespace, Name: name}, b))
	return b
}

// aliased replaces the names of Backups in a text by their aliases.
func (s *fixture) aliased(text string) string {
	for full, alias := range s.aliases {
		text = strings.ReplaceAll(text, full, alias)
	}
	return text
}

func (s *fixture) backup(name, plan string, takenAt time.Time, edits ...func(*backupstrategy.BackupRequest)) *backupsv1alpha1.Backup {
	s.Helper()
	request := backupstrategy.BackupRequest{
		Name: name, Namespace: s.namespace, ApplicationRef: s.plan.Spec.ApplicationRef, Strategy: "s", Snapshot: name + "-snapshot",
		TakenAt:  metav1.NewTime(takenAt),
		Artifact: backupsv1alpha1.BackupArtifact{URI: "s3://b/" + name, SizeBytes: 1, Checksum: "sha256:" + strings.Repeat("0", 64)},
	}
	if plan != "" {
		request.PlanRef = &corev1.LocalObjectReference{Name: plan}
	}
	request.Facts.Lineage = s.lineage
	for _, edit := range edits {
		edit(&request)
	}
	b, err := backupstrategy.NewBackup(request)
	require.NoError(s, err)
	require.NoError(s, s.Create(s.Context(), b))
	return b
}

// converge reconciles until there is no immediate requeue, and returns the names of the marked Backups.
func (s *fixture) converge() []string {
	s.Helper()
	for range 10 {
		result, err := s.r.Reconcile(s.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.plan)})
		require.NoError(s, err)
		if result.RequeueAfter == 0 || result.RequeueAfter > time.Second {
			return s.marked()
		}
	}
	s.Fatal("the Plan does not converge")
	return nil
}

func (s *fixture) marked() []string {
	s.Helper()
	var list backupsv1alpha1.BackupList
	require.NoError(s, s.List(s.Context(), &list, client.InNamespace(s.namespace)))
	names := []string{}
	for i := range list.Items {
		if backupsv1alpha1.ToRemove(&list.Items[i]) {
			names = append(names, s.aliased(list.Items[i].Name))
		}
	}
	slices.Sort(names)
	return names
}

// condition returns the reason and message of the Retention condition, if there is one.
func (s *fixture) condition() (string, string) {
	s.Helper()
	require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(s.plan), s.plan))
	c := meta.FindStatusCondition(s.plan.Status.Conditions, backupsv1alpha1.ConditionRetention)
	if c == nil {
		return "", ""
	}
	return c.Reason, s.aliased(c.Message)
}

func (s *fixture) annotate(key, value string) {
	s.Helper()
	require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(s.plan), s.plan))
	meta.SetStatusCondition(&s.plan.Status.Conditions, metav1.Condition{Type: "Ready", Status: "True", Reason: "Scheduled"})
	require.NoError(s, s.Status().Update(s.Context(), s.plan))
	s.plan.Annotations = map[string]string{key: value}
	require.NoError(s, s.Update(s.Context(), s.plan))
}

// An upgrade from a version without retention changes nothing.
func TestNothingIsMarkedWithoutRules(t *testing.T) {
	s := newFixture(t, map[string]string{"bucket": "b"})
	s.backups(5)
	version := s.plan.ResourceVersion
	require.Empty(t, s.converge())
	s.now = s.now.Add(100 * day)
	require.Empty(t, s.converge())
	reason, _ := s.condition()
	require.Empty(t, reason)
	require.Equal(t, version, s.plan.ResourceVersion)
}

func TestARuleWithoutItsPrefixIsReportedAndMarksNothing(t *testing.T) {
	s := newFixture(t, map[string]string{"maxCount": "1"})
	s.backups(5)
	require.Empty(t, s.converge())
	s.now = s.now.Add(100 * day)
	require.Empty(t, s.converge())
	reason, message := s.condition()
	require.Equal(t, backupsv1alpha1.ReasonRetentionInvalid, reason)
	require.Contains(t, message, `write "retention.maxCount"`)
}

func TestPolicyIsAnnouncedAnHourBeforeItTakesEffect(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "3"})
	s.backups(5)
	require.Empty(t, s.converge())
	reason, message := s.condition()
	require.Equal(t, backupsv1alpha1.ReasonAnnounced, reason)
	require.Equal(t, "maxCount=3 from 2026-11-20T04:00:00Z: 2 Backups to delete: b4, b3", message)

	s.now = s.now.Add(retentionpolicy.NoticePeriod)
	require.Equal(t, []string{"b3", "b4"}, s.converge())
	b := s.get("b4")
	require.Equal(t, s.get("b0").Name, b.Annotations[backupsv1alpha1.AnnotationSuccessor])
	require.Equal(t, "nightly", b.Annotations[backupsv1alpha1.AnnotationRemoveBy])

	// The Plan's annotation overrides the class. Marked Backups that it retains are unmarked.
	s.annotate("cozy-etcd.io/retention.maxCount", "4")
	require.Equal(t, []string{"b4"}, s.converge())
	s.annotate("cozy-etcd.io/retention.maxCount", "four")
	s.converge()
	reason, message = s.condition()
	require.Equal(t, backupsv1alpha1.ReasonRetentionInvalid, reason)
	require.Contains(t, message, `annotation "cozy-etcd.io/retention.maxCount" is "four"`)
	s.annotate("cozy-etcd.io/retention.maxCount", "0")
	require.Empty(t, s.converge())
	reason, _ = s.condition()
	require.Empty(t, reason)
	require.True(t, meta.IsStatusConditionTrue(s.plan.Status.Conditions, "Ready"), "other conditions are preserved")
}

func TestDryRunOnlyReports(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxAge": "2d", "retention.dryRun": "true"})
	s.backups(5)
	s.now = s.now.Add(time.Second)
	require.Empty(t, s.converge())
	s.now = s.now.Add(2 * retentionpolicy.NoticePeriod)
	require.Empty(t, s.converge())
	reason, message := s.condition()
	require.Equal(t, backupsv1alpha1.ReasonWouldRemove, reason)
	require.Contains(t, message, "2 Backups would be deleted: b4, b3")
}

func TestExemptBackupsAreNotMarked(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "1", "retention.othersMaxAge": "30d"})
	s.backups(6)
	s.converge()
	old := s.now.Add(-50 * day)
	s.backup("manual", "", s.now.Add(-29*day))
	s.backup("manual-before-the-window", "", s.now.Add(-31*day))
	s.backup("manual-old", "", old)
	s.backup("of-a-plan-that-is-gone", "gone", old)
	pinned := s.get("b2")
	pinned.Annotations = map[string]string{backupsv1alpha1.AnnotationRemove: "false"}
	require.NoError(t, s.Update(t.Context(), pinned))
	require.NoError(t, s.Create(t.Context(), &backupsv1alpha1.RestoreJob{
		ObjectMeta: s.meta("r"), Spec: backupsv1alpha1.RestoreJobSpec{BackupRef: corev1.LocalObjectReference{Name: s.get("b3").Name}},
	}))
	s.now = s.now.Add(retentionpolicy.NoticePeriod)
	require.Equal(t, []string{"b1", "b4", "b5", "manual-old"}, s.converge())

	require.NoError(t, s.Delete(t.Context(), &etcdv1alpha2.EtcdCluster{ObjectMeta: s.meta("etcd")}))
	require.Empty(t, s.converge(), "the Backups may be the only copy of a deleted application")
	reason, _ := s.condition()
	require.Equal(t, backupsv1alpha1.ReasonApplicationNotFound, reason)
}

func TestTwoControllersMarkTheSame(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "2"})
	s.backups(8)
	s.converge()
	s.now = s.now.Add(retentionpolicy.NoticePeriod)
	done := make(chan struct{})
	go func() {
		defer close(done)
		other := s.reconciler()
		for range 10 {
			_, _ = other.Reconcile(context.Background(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.plan)})
		}
	}()
	for range 10 {
		_, _ = s.r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.plan)})
	}
	<-done
	require.Equal(t, []string{"b2", "b3", "b4", "b5", "b6", "b7"}, s.converge())
}

func TestNewBackupTriggersRetention(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "2"})
	s.backups(2)
	s.converge()
	s.now = s.now.Add(retentionpolicy.NoticePeriod)
	mgr, err := ctrl.NewManager(platform.Env(t).Config, ctrl.Options{
		Scheme: api.NewScheme(), Metrics: metricsserver.Options{BindAddress: "0"}, Controller: config.Controller{SkipNameValidation: new(true)},
		Client: jobcache.ClientOptions(),
	})
	require.NoError(t, err)
	r := s.reconciler()
	r.Client = mgr.GetClient()
	r.Uncached = deps.Uncached{Reader: mgr.GetAPIReader()}
	require.NoError(t, r.SetupWithManager(mgr, deps.Unguarded))
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	t.Cleanup(func() { stop(); <-done }) //nolint:errcheck // only the end of the manager matters
	require.Eventually(t, func() bool {
		reason, _ := s.condition()
		return reason == backupsv1alpha1.ReasonNothingToRemove
	}, time.Minute, 50*time.Millisecond)
	s.run("new", s.now.Add(-time.Second))
	require.Eventually(t, func() bool { return slices.Equal(s.marked(), []string{"b1"}) }, time.Minute, 50*time.Millisecond)

	s.replaceCluster(nil)
	require.Eventually(t, func() bool {
		return len(s.marked()) == 0 && s.counted(backupsv1alpha1.ReasonEarlierLineage) > 0
	}, time.Minute, 50*time.Millisecond, "a new cluster triggers both retention and census")
}

func TestSnapshotsAreDeletedOnceTheyHaveABackup(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "9"})
	s.backups(1)
	for name, labels := range map[string]map[string]string{
		s.get("b0").Name + "-snapshot": {backupsv1alpha1.LabelFinished: "uid"}, "unrecorded": {backupsv1alpha1.LabelFinished: "uid"},
		"in-progress": nil,
	} {
		snapshot := &etcdv1alpha2.EtcdSnapshot{ObjectMeta: s.meta(name), Spec: etcdv1alpha2.EtcdSnapshotSpec{
			ClusterRef: corev1.LocalObjectReference{Name: "etcd"}, Destination: etcdv1alpha2.SnapshotLocation{S3: &etcdv1alpha2.S3Location{
				Endpoint: "http://s3.example", Bucket: "b", CredentialsSecretRef: corev1.LocalObjectReference{Name: "creds"},
			}},
		}}
		snapshot.Labels = labels
		require.NoError(t, s.Create(t.Context(), snapshot))
	}
	count := func() int {
		var list etcdv1alpha2.EtcdSnapshotList
		require.NoError(t, s.List(t.Context(), &list, client.InNamespace(s.namespace)))
		return len(list.Items)
	}
	s.converge()
	require.Equal(t, 3, count(), "not before the policy takes effect")
	s.now = s.now.Add(retentionpolicy.NoticePeriod)
	s.converge()
	require.Equal(t, 2, count())
	require.NoError(t, s.Get(t.Context(), client.ObjectKey{Namespace: s.namespace, Name: "unrecorded"}, &etcdv1alpha2.EtcdSnapshot{}))
}

func TestFailedJobsAreDeletedWhenALaterBackupExpires(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "2"})
	s.now = time.Now().Add(day + time.Hour) // the API server dates the jobs
	s.backups(3)
	finished := map[string]string{backupsv1alpha1.LabelFinished: "uid"}
	ofPlan := []metav1.OwnerReference{*metav1.NewControllerRef(s.plan, backupsv1alpha1.GroupVersion.WithKind("Plan"))}
	succeeded := s.get("b0").Name
	for _, m := range []metav1.ObjectMeta{
		{Name: "failed", Labels: finished, OwnerReferences: ofPlan}, {Name: succeeded, Labels: finished, OwnerReferences: ofPlan},
		{Name: "running", OwnerReferences: ofPlan}, {Name: "manual", Labels: finished},
	} {
		job := &backupsv1alpha1.BackupJob{ObjectMeta: m}
		job.Namespace = s.namespace
		job.Spec.ApplicationRef = s.plan.Spec.ApplicationRef
		job.Spec.BackupClassName = s.class.Name
		require.NoError(t, s.Create(t.Context(), job))
	}
	jobs := func() (names []string) {
		var list backupsv1alpha1.BackupJobList
		require.NoError(t, s.List(t.Context(), &list, client.InNamespace(s.namespace)))
		for _, job := range list.Items {
			names = append(names, job.Name)
		}
		return names
	}
	s.converge()
	s.now = s.now.Add(retentionpolicy.NoticePeriod)
	require.Equal(t, []string{"b2"}, s.converge())
	require.Len(t, jobs(), 4, "the expired Backup is older than the jobs")

	s.run("next", s.now)
	require.ElementsMatch(t, []string{"b2", "b1"}, s.converge())
	require.ElementsMatch(t, []string{succeeded, "running", "manual"}, jobs())
}

func TestRetentionResumesWithAnHourOfNoticeAfterTheEtcdWasGone(t *testing.T) {
	s := newFixture(t, keepOne)
	s.backups(2)
	require.Equal(t, []string{"b1"}, s.enforce())
	require.NoError(t, s.Delete(t.Context(), &etcdv1alpha2.EtcdCluster{ObjectMeta: s.meta("etcd")}))
	require.Empty(t, s.converge())

	s.now = s.now.Add(15 * day)
	s.replaceCluster(restored(s.lineage))
	s.requireAnHourOfNotice()

	s.r = s.reconciler()
	s.run("new", s.now)
	require.Equal(t, []string{"b0", "b1"}, s.converge(), "a restart of the controller is no pause")
}
