// Package fleettest builds the objects of a tenant, and a fake cluster that holds them.
package fleettest

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Now is noon, ten hours after the last run of a Tenant's Plan.
var Now = time.Date(2026, 11, 20, 12, 0, 0, 0, time.UTC)

// Tenant is a healthy and protected etcd, until a test changes it. Objects that are set to nil are left out.
type Tenant struct {
	Cluster *etcdv1alpha2.EtcdCluster
	Plan    *backupsv1alpha1.Plan
	Backup  *backupsv1alpha1.Backup
	Others  []client.Object
}

// NewTenant returns a Tenant in a namespace.
func NewTenant(namespace string) *Tenant {
	createdAt := metav1.NewTime(Now.AddDate(0, -1, 0))
	named := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: namespace, Name: name, CreationTimestamp: createdAt}
	}
	application := corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: "etcd"}

	cluster := &etcdv1alpha2.EtcdCluster{
		ObjectMeta: named("etcd"),
		Spec:       etcdv1alpha2.EtcdClusterSpec{Version: "3.6.11"},
		Status: etcdv1alpha2.EtcdClusterStatus{
			ClusterID:    "1",
			ReadyMembers: 3,
			Conditions:   True(etcdv1alpha2.ConditionAvailable),
		},
	}
	cluster.UID = "running"

	plan := &backupsv1alpha1.Plan{
		ObjectMeta: named("nightly"),
		Spec:       backupsv1alpha1.PlanSpec{ApplicationRef: application, BackupClassName: "s3"},
	}
	plan.Spec.Schedule.Cron = "0 2 * * *"

	backup := &backupsv1alpha1.Backup{
		ObjectMeta: named("last-night"),
		Spec: backupsv1alpha1.BackupSpec{
			ApplicationRef: application,
			StrategyRef:    backupstrategy.StrategyRef("s3"),
			TakenAt:        metav1.NewTime(Now.Add(-10 * time.Hour)),
			DriverMetadata: map[string]string{backupsv1alpha1.MetadataLineage: "running"},
		},
		Status: backupsv1alpha1.BackupStatus{
			Phase:      backupsv1alpha1.BackupReady,
			Conditions: True(backupsv1alpha1.ConditionVerified),
		},
	}
	backup.Labels = map[string]string{backupsv1alpha1.LabelVerification: backupsv1alpha1.VerificationVerified}

	return &Tenant{Cluster: cluster, Plan: plan, Backup: backup}
}

// True returns a list with one condition that is True.
func True(condition string) []metav1.Condition {
	return []metav1.Condition{{Type: condition, Status: metav1.ConditionTrue}}
}

// Builder returns a builder of a fake client with the tenants' objects.
func Builder(tenants ...*Tenant) *fake.ClientBuilder {
	b := fake.NewClientBuilder().WithScheme(api.NewScheme())
	for _, t := range tenants {
		if t.Cluster != nil {
			b.WithObjects(t.Cluster)
		}
		if t.Plan != nil {
			b.WithObjects(t.Plan)
		}
		if t.Backup != nil {
			b.WithObjects(t.Backup)
		}
		b.WithObjects(t.Others...)
	}
	return b
}

// Source returns a Source that reads everything through a client. It simulates a plugin that has just completed a read
// on each etcd with a quorum.
func Source(c client.Reader) fleet.Source {
	eachBackup := func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error {
		return command.Each(ctx, c, &backupsv1alpha1.BackupList{}, visit, client.InNamespace(namespace))
	}

	observed := map[client.ObjectKey]*protectionv1alpha1.HealthCheck{}
	observe := func(cluster *etcdv1alpha2.EtcdCluster) {
		hasQuorum := cluster.Status.ReadyMembers > 1
		if hasQuorum {
			observed[client.ObjectKeyFromObject(cluster)] = Serving(cluster)
		}
	}
	_ = command.Each(context.Background(), c, &etcdv1alpha2.EtcdClusterList{}, observe)

	return fleet.Source{Reader: c, Now: Now, EachBackup: eachBackup, Observed: observed}
}

// Serving returns a check that has found three ready members, and has completed a read.
func Serving(cluster client.Object) *protectionv1alpha1.HealthCheck {
	return &protectionv1alpha1.HealthCheck{
		ClusterUID:   cluster.GetUID(),
		Result:       protectionv1alpha1.CheckServing,
		ReadyMembers: 3,
	}
}

// Mirror adds a BackupMirror whose Ready condition has the given status. It also records that the Backup's copy on
// that mirror has been in the given state since the Backup was taken.
func (t *Tenant) Mirror(ready metav1.ConditionStatus, state string) {
	backupMirror := &mirrorv1alpha1.BackupMirror{Name: "offsite"}
	backupMirror.Status.Conditions = []metav1.Condition{
		{Type: backupsv1alpha1.ConditionReady, Status: ready, Reason: "Why", Message: "details"},
	}
	t.Others = append(t.Others, backupMirror)

	t.Backup.CreationTimestamp = t.Backup.Spec.TakenAt
	record := mirroring.Record{Mirror: backupMirror.Name, State: state, Since: t.Backup.Spec.TakenAt.Time}
	if state == mirrorv1alpha1.StateCopied {
		record.Stored.Name = mirror.Name{
			Namespace:   t.Backup.Namespace,
			Application: "etcd",
			Lineage:     "running",
			Time:        t.Backup.Spec.TakenAt.Time,
			ID:          "0123456789abcdef",
		}
	}
	mirrorExists := func(string) bool { return true }
	mirroring.SetRecords(t.Backup, []mirroring.Record{record}, mirrorExists)
}

// ReadOnlyMirror adds a read-only BackupMirror that has a copy of the tenant's Backup.
func (t *Tenant) ReadOnlyMirror() *mirrorv1alpha1.BackupMirror {
	t.Mirror(metav1.ConditionTrue, mirrorv1alpha1.StateCopied)
	added := t.Others[len(t.Others)-1].(*mirrorv1alpha1.BackupMirror)
	added.Spec.ReadOnly = true
	return added
}

// BackUpWithoutCopy adds a Backup from an hour ago that no mirror has selected.
func (t *Tenant) BackUpWithoutCopy() {
	backup := t.Backup.DeepCopy()
	backup.Name = "without-copy"
	backup.Spec.TakenAt.Time = Now.Add(-time.Hour)
	mirroring.SetRecords(backup, nil, nil)
	t.Others = append(t.Others, backup)
}

// Autoscale adds an autoscaler that owns the volume size and the quota. Ready and the given conditions are True.
func (t *Tenant) Autoscale(conditions ...string) {
	autoscaler := &autoscalingv1alpha1.EtcdAutoscaler{
		Namespace: t.Cluster.Namespace, Name: "scaler",
	}
	autoscaler.Spec.EtcdRef.Name = t.Cluster.Name
	autoscaler.Status.Size = new(resource.MustParse("4Gi"))
	autoscaler.Status.Quota = new(resource.MustParse("1Gi"))
	for _, conditionType := range append(conditions, backupsv1alpha1.ConditionReady) {
		autoscaler.Status.Conditions = append(autoscaler.Status.Conditions,
			metav1.Condition{Type: conditionType, Status: metav1.ConditionTrue, Reason: "Why", Message: "remedy"})
	}
	t.Others = append(t.Others, autoscaler)
}

// Log makes the Backup the base of an open change log, and sets the Plan's condition as of an hour ago. It adds an
// earlier window that ended an hour before that Backup. If lag is not zero, it also adds the log's head. The head says
// that the log is stored up to Now minus lag.
func (t *Tenant) Log(reason string, lag time.Duration) {
	t.Plan.Status.Conditions = []metav1.Condition{{
		Type:               backupsv1alpha1.ConditionChangeLog,
		Reason:             reason,
		Message:            "details",
		LastTransitionTime: metav1.NewTime(Now.Add(-time.Hour)),
	}}

	takenAt := t.Backup.Spec.TakenAt.Time
	earlier := t.Backup.DeepCopy()
	earlier.Name = "earlier"
	earlier.Spec.TakenAt.Time = takenAt.AddDate(0, 0, -1)
	makeBase(earlier, changelogstate.Base{
		LogID: "a",
		Start: earlier.Spec.TakenAt.Time,
		End:   takenAt.Add(-time.Hour),
		Cause: changelogstate.CauseCompacted,
	})
	t.Others = append(t.Others, earlier)

	makeBase(t.Backup, changelogstate.Base{LogID: "b", Start: takenAt, Controller: "system"})
	if lag != 0 {
		t.Others = append(t.Others, Head("system", t.Backup.Namespace, changelog.Head{Through: Now.Add(-lag)}))
	}
}

// Deny records on the Backup that the store refuses a kind of request, which the type of the condition names.
func (t *Tenant) Deny(condition, permission string) {
	t.Backup.Status.Conditions = append(t.Backup.Status.Conditions, metav1.Condition{
		Type:    condition,
		Status:  metav1.ConditionTrue,
		Reason:  backupsv1alpha1.ReasonAccessDenied,
		Message: "the credentials lack " + permission,
	})
}

// makeBase replaces the annotations of a Backup with the one that makes it the base of a change log.
func makeBase(backup *backupsv1alpha1.Backup, base changelogstate.Base) {
	backup.Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: base.Annotation()}
}

// Head returns the ConfigMap in a controller's namespace that describes the open change log of a tenant's etcd. Package
// changelogstate writes the ConfigMap to a fake cluster, so that it has the real format.
func Head(controller, namespace string, head changelog.Head) *corev1.ConfigMap {
	ctx := context.Background()
	c := Builder().Build()

	state, _, err := changelogstate.Get(ctx, c, controller, namespace, "etcd")
	panicOnError(err)
	state.Assignment = &changelogstate.Assignment{}
	state, err = changelogstate.Save(ctx, c, state)
	panicOnError(err)
	logs := changelogstate.Logs{Open: &changelogstate.Log{Head: head}}
	_, err = changelogstate.SetLogs(ctx, c, deps.Uncached{Reader: c}, state, logs)
	panicOnError(err)

	configMap := &corev1.ConfigMap{}
	key := client.ObjectKey{Namespace: controller, Name: changelogstate.Name(namespace, "etcd")}
	panicOnError(c.Get(ctx, key, configMap))
	return configMap
}

func panicOnError(err error) {
	if err != nil {
		panic(err)
	}
}

// PublicKeys returns the ConfigMap in a controller's namespace that trusts the key of package changelogtest.
func PublicKeys(controller string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Namespace: controller, Name: changelogstate.KeysConfigMap,
		Data: map[string]string{"keys.pem": string(changelogtest.Signer().PublicPEM())},
	}
}
