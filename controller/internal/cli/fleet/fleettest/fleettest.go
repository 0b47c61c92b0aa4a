// Package fleettest builds the objects of a tenant, and a fake cluster that holds them.
package fleettest

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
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
	named := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: namespace, Name: name, CreationTimestamp: metav1.NewTime(Now.AddDate(0, -1, 0))}
	}
	ref := corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: "etcd"}
	t := &Tenant{
		Cluster: &etcdv1alpha2.EtcdCluster{ObjectMeta: named("etcd"), Spec: etcdv1alpha2.EtcdClusterSpec{Version: "3.6.11"}},
		Plan:    &backupsv1alpha1.Plan{ObjectMeta: named("nightly")},
		Backup:  &backupsv1alpha1.Backup{ObjectMeta: named("last-night")},
	}
	t.Cluster.UID = "running"
	t.Cluster.Status = etcdv1alpha2.EtcdClusterStatus{ClusterID: "1", ReadyMembers: 3, Conditions: True(etcdv1alpha2.ConditionAvailable)}
	t.Plan.Spec = backupsv1alpha1.PlanSpec{ApplicationRef: ref, BackupClassName: "s3"}
	t.Plan.Spec.Schedule.Cron = "0 2 * * *"
	t.Backup.Labels = map[string]string{backupsv1alpha1.LabelProof: backupsv1alpha1.ProofVerified}
	t.Backup.Spec = backupsv1alpha1.BackupSpec{
		ApplicationRef: ref, TakenAt: metav1.NewTime(Now.Add(-10 * time.Hour)),
		DriverMetadata: map[string]string{backupsv1alpha1.MetadataLineage: "running"},
	}
	t.Backup.Status = backupsv1alpha1.BackupStatus{Phase: backupsv1alpha1.BackupReady, Conditions: True(backupsv1alpha1.ConditionVerified)}
	return t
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

// Source returns a Source that reads everything through a client, for a plugin that has just got a read from each etcd that
// has a quorum.
func Source(c client.Reader) fleet.Source {
	each := func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error {
		return command.Each(ctx, c, &backupsv1alpha1.BackupList{}, visit, client.InNamespace(namespace))
	}
	observed := map[client.ObjectKey]*protectionv1alpha1.HealthCheck{}
	_ = command.Each(context.Background(), c, &etcdv1alpha2.EtcdClusterList{}, func(cluster *etcdv1alpha2.EtcdCluster) {
		if cluster.Status.ReadyMembers > 1 {
			observed[client.ObjectKeyFromObject(cluster)] = Serving(cluster)
		}
	})
	return fleet.Source{Reader: c, Now: Now, EachBackup: each, Observed: observed}
}

// Serving returns a check that has found three ready members, and has got a read.
func Serving(cluster client.Object) *protectionv1alpha1.HealthCheck {
	return &protectionv1alpha1.HealthCheck{ClusterUID: cluster.GetUID(), Result: protectionv1alpha1.CheckServing, ReadyMembers: 3}
}

// Mirror adds a BackupMirror with this Ready status, and records the state of the Backup's copy since it was taken.
func (t *Tenant) Mirror(ready metav1.ConditionStatus, state string) {
	m := &mirrorv1alpha1.BackupMirror{ObjectMeta: metav1.ObjectMeta{Name: "offsite"}}
	m.Status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionReady, Status: ready, Reason: "Why", Message: "details"}}
	t.Others = append(t.Others, m)
	t.Backup.CreationTimestamp = t.Backup.Spec.TakenAt
	record := offsite.Record{Mirror: m.Name, State: state, Since: t.Backup.Spec.TakenAt.Time}
	if state == mirrorv1alpha1.StateCopied {
		record.Stored.Name = mirror.Name{
			Namespace: t.Backup.Namespace, Application: "etcd", Lineage: "running", Time: t.Backup.Spec.TakenAt.Time, ID: "0123456789abcdef",
		}
	}
	offsite.SetRecords(t.Backup, []offsite.Record{record}, func(string) bool { return true })
}

// Autoscale adds an autoscaler that owns the storage, and has these conditions.
func (t *Tenant) Autoscale(conditions ...string) {
	a := &autoscalingv1alpha1.EtcdAutoscaler{ObjectMeta: metav1.ObjectMeta{Namespace: t.Cluster.Namespace, Name: "scaler"}}
	a.Spec.EtcdRef.Name, a.Status.Size, a.Status.Quota = t.Cluster.Name, new(resource.MustParse("4Gi")), new(resource.MustParse("1Gi"))
	for _, c := range append(conditions, backupsv1alpha1.ConditionReady) {
		a.Status.Conditions = append(a.Status.Conditions,
			metav1.Condition{Type: c, Status: metav1.ConditionTrue, Reason: "Why", Message: "remedy"})
	}
	t.Others = append(t.Others, a)
}

// Log makes the Backup the base of an open change log, and sets the Plan's condition as of an hour ago. It adds an earlier window that
// ended an hour before that Backup. If lag is not zero, it also adds the head.
func (t *Tenant) Log(reason string, lag time.Duration) {
	t.Plan.Status.Conditions = []metav1.Condition{
		{Type: backupsv1alpha1.ConditionChangeLog, Reason: reason, Message: "details", LastTransitionTime: metav1.NewTime(Now.Add(-time.Hour))},
	}
	earlier, taken := t.Backup.DeepCopy(), t.Backup.Spec.TakenAt.Time
	earlier.Name, earlier.Spec.TakenAt.Time = "earlier", taken.AddDate(0, 0, -1)
	for b, base := range map[*backupsv1alpha1.Backup]logstate.Base{
		earlier:  {LogID: "a", Start: earlier.Spec.TakenAt.Time, End: taken.Add(-time.Hour), Cause: logstate.CauseCompacted},
		t.Backup: {LogID: "b", Start: taken, Controller: "system"},
	} {
		b.Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: base.Annotation()}
	}
	if t.Others = append(t.Others, earlier); lag != 0 {
		t.Others = append(t.Others, Head("system", t.Backup.Namespace, changelog.Head{Through: Now.Add(-lag)}))
	}
}

// Head returns the ConfigMap in a controller's namespace with the open log of a tenant's etcd.
func Head(controller, namespace string, head changelog.Head) *corev1.ConfigMap {
	ctx, c, cm := context.Background(), Builder().Build(), &corev1.ConfigMap{}
	s, _, getErr := logstate.Get(ctx, c, controller, namespace, "etcd")
	s.Assignment = &logstate.Assignment{}
	s, saveErr := logstate.Save(ctx, c, s)
	_, setErr := logstate.SetLogs(ctx, c, c, s, logstate.Logs{Open: &logstate.Log{Head: head}})
	key := client.ObjectKey{Namespace: controller, Name: logstate.Name(namespace, "etcd")}
	if err := errors.Join(getErr, saveErr, setErr, c.Get(ctx, key, cm)); err != nil {
		panic(err)
	}
	return cm
}

// PublicKeys returns the ConfigMap in a controller's namespace that trusts the key of package changelogtest.
func PublicKeys(controller string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: controller, Name: logstate.KeysConfigMap},
		Data:       map[string]string{"keys.pem": string(changelogtest.Signer().PublicPEM())},
	}
}
