package status

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// stored returns what a controller stores for a tenant, and its Lease.
func stored(t *testing.T, a *fleettest.Tenant, leaseAge time.Duration) []client.Object {
	etcds, err := fleettest.Source(fleettest.Builder(a).Build()).Load(t.Context(), "", &command.Omissions{})
	require.NoError(t, err)
	p := &protectionv1alpha1.EtcdProtection{Namespace: etcds[0].Namespace, Name: etcds[0].Name}
	p.Status.Assessment = etcds[0].Assessment
	p.Status.ControllerNamespace = "system"
	lease := &coordinationv1.Lease{Namespace: "system", Name: protectionv1alpha1.LeaseName}
	lease.Spec.RenewTime = new(metav1.NewMicroTime(fleettest.Now.Add(-leaseAge)))
	lease.Spec.LeaseDurationSeconds = new(int32(60))
	return []client.Object{p, lease}
}

func TestAnEtcdProtectionAndTheHeadGiveTheSameOutputAsTheObjects(t *testing.T) {
	tenant := func(lag time.Duration) *fleettest.Tenant {
		a := fleettest.NewTenant("a")
		a.Log("ChangeLogCurrent", lag)
		a.Mirror("True", "Copied")
		a.Autoscale("Stalled")
		return a
	}
	a := tenant(time.Hour)
	a.Others = append(a.Others, stored(t, tenant(0), time.Second)...)
	source := fleettest.Source(fleettest.Builder(a).Build())
	output := func(etcds []*fleet.Etcd, err error) string {
		require.NoError(t, err)
		var out strings.Builder
		printAll(terminal.New(strings.NewReader(""), &out, &out), etcds, fleettest.Now)
		fields, err := yaml.Marshal(etcds)
		require.NoError(t, err)
		return out.String() + string(fields)
	}
	want := output(source.Load(t.Context(), "", &command.Omissions{}))
	require.Regexp(t, "ChangeLogBehind.*lag 60m", want)
	require.Equal(t, want, output(source.Stored(t.Context(), "")))
}

func TestAUserWhoMayNotReadTheClusterGetsOnlyACurrentEtcdProtection(t *testing.T) {
	forbidden := apierrors.NewForbidden(schema.GroupResource{Resource: "etcdclusters"}, "",
		errors.New(`User "u" cannot list resource "etcdclusters" in API group "etcd-operator.cozystack.io" in the namespace "a"`))
	for name, c := range map[string]struct {
		leaseAge time.Duration
		listErr  error
		want     protectionv1alpha1.Health
		note     string
	}{
		"current":          {time.Second, nil, protectionv1alpha1.Healthy, "^$"},
		"controller down":  {2 * time.Minute, nil, protectionv1alpha1.HealthUnknown, "may be out of date"},
		"clock behind":     {-time.Hour, nil, protectionv1alpha1.HealthUnknown, "may be out of date"},
		"older controller": {time.Second, &meta.NoKindMatchError{}, protectionv1alpha1.HealthUnknown, "^$"},
		"older Role":       {time.Second, forbidden, protectionv1alpha1.HealthUnknown, "^$"},
	} {
		a := fleettest.NewTenant("a")
		a.Others = stored(t, fleettest.NewTenant("a"), c.leaseAge)
		cluster := fleettest.Builder(a).WithInterceptorFuncs(interceptor.Funcs{
			List: func(ctx context.Context, next client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
				if _, ok := list.(*etcdv1alpha2.EtcdClusterList); ok {
					return forbidden
				}
				if _, ok := list.(*protectionv1alpha1.EtcdProtectionList); ok && c.listErr != nil {
					return c.listErr
				}
				return next.List(ctx, list, opts...)
			},
		}).Build()
		var out strings.Builder
		env := &command.Env{Terminal: terminal.New(strings.NewReader(""), &out, &out)}
		e, err := assessOne(t.Context(), env, fleettest.Source(cluster), client.ObjectKeyFromObject(a.Cluster), &command.Omissions{})
		require.NoError(t, err, name)
		require.Equal(t, c.want, e.Health, name)
		require.Regexp(t, c.note, out.String(), name)
	}
}

func TestATenantGetsTheCurrentHealthAndTheStoredControlPlanes(t *testing.T) {
	forbidden := apierrors.NewForbidden(schema.GroupResource{Resource: "datastores"}, "",
		errors.New(`User "u" cannot list resource "datastores" in API group "kamaji.clastix.io" at the cluster scope`))
	a := fleettest.NewTenant("a")
	a.Others = stored(t, fleettest.NewTenant("a"), time.Second)
	outdated := &a.Others[0].(*protectionv1alpha1.EtcdProtection).Status
	down := protectionv1alpha1.Problem{Reason: string(protectionv1alpha1.ControlPlaneDown)}
	outdated.Protection = protectionv1alpha1.NoBackup
	outdated.Attention = []protectionv1alpha1.Problem{down, {Reason: string(protectionv1alpha1.NoBackup)}}
	cluster := fleettest.Builder(a).WithInterceptorFuncs(interceptor.Funcs{
		List: func(ctx context.Context, next client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if _, ok := list.(*kamajiv1alpha1.DataStoreList); ok {
				return forbidden
			}
			return next.List(ctx, list, opts...)
		},
	}).Build()
	e, err := assessOne(t.Context(), &command.Env{}, fleettest.Source(cluster), client.ObjectKeyFromObject(a.Cluster), &command.Omissions{})
	require.NoError(t, err)
	require.Equal(t, protectionv1alpha1.Protected, e.Protection)
	require.Equal(t, protectionv1alpha1.ControlPlaneDown, e.Health)
	require.Equal(t, []protectionv1alpha1.Problem{down}, e.Attention)
}

func TestTheFleetIncludesAnEtcdWithoutAnEtcdProtection(t *testing.T) {
	forbidden := apierrors.NewForbidden(schema.GroupResource{Resource: "etcdclusters"}, "",
		errors.New(`User "u" cannot list resource "etcdclusters" in API group "etcd-operator.cozystack.io" at the cluster scope`))
	for _, mayList := range []bool{true, false} {
		a := fleettest.NewTenant("a")
		a.Others = stored(t, fleettest.NewTenant("a"), time.Second)
		a.Others[1].SetAnnotations(map[string]string{protectionv1alpha1.AnnotationOutdated: ""})
		cluster := fleettest.Builder(a, fleettest.NewTenant("terminating")).WithInterceptorFuncs(interceptor.Funcs{
			List: func(ctx context.Context, next client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
				if _, ok := list.(*etcdv1alpha2.EtcdClusterList); ok && !mayList {
					return forbidden
				}
				return next.List(ctx, list, opts...)
			},
		}).Build()
		var out strings.Builder
		env := &command.Env{Terminal: terminal.New(strings.NewReader(""), &out, &out)}
		etcds, err := assessAll(t.Context(), env, fleettest.Source(cluster), &command.Omissions{})
		if mayList {
			require.NoError(t, err)
			require.Len(t, etcds, 2)
		} else {
			require.ErrorIs(t, err, fleet.ErrIncomplete)
			require.Len(t, etcds, 1)
		}
		require.Equal(t, protectionv1alpha1.Healthy, etcds[0].Health)
	}
}

func TestAnEtcdWhosePlanLacksItsS3KeyIsNotProtected(t *testing.T) {
	const cause = "an administrator must create Secret system/bucket-a"
	assess := func(edit func(*fleettest.Tenant, *backupsv1alpha1.BackupJob)) *fleet.Etcd {
		a := fleettest.NewTenant("a")
		job := &backupsv1alpha1.BackupJob{Namespace: "a", Name: "tonight"}
		job.CreationTimestamp.Time = fleettest.Now.Add(-time.Minute)
		job.Spec.ApplicationRef = a.Plan.Spec.ApplicationRef
		job.Spec.BackupClassName = a.Plan.Spec.BackupClassName
		job.Status.Phase = backupsv1alpha1.BackupJobFailed
		job.Status.Conditions = []metav1.Condition{{
			Type: backupsv1alpha1.ConditionReady, Reason: backupsv1alpha1.ReasonCredentialsSecretInvalid, Message: cause,
		}}
		edit(a, job)
		a.Others = append(a.Others, job)
		cluster := fleettest.Builder().WithObjects(stored(t, a, time.Second)...).Build()
		etcds, err := fleettest.Source(cluster).Stored(t.Context(), "")
		require.NoError(t, err)
		require.Len(t, etcds, 1)
		return etcds[0]
	}

	e := assess(func(*fleettest.Tenant, *backupsv1alpha1.BackupJob) {})
	require.Equal(t, protectionv1alpha1.PlanNotReady, e.Protection)
	require.Contains(t, e.Attention[0].Message, cause)

	e = assess(func(a *fleettest.Tenant, _ *backupsv1alpha1.BackupJob) { a.Backup, a.Plan = nil, nil })
	require.Equal(t, protectionv1alpha1.NoBackup, e.Protection)
	require.Contains(t, e.Attention[0].Message, cause)

	e = assess(func(_ *fleettest.Tenant, job *backupsv1alpha1.BackupJob) { job.Spec.BackupClassName = "other" })
	require.Equal(t, protectionv1alpha1.Protected, e.Protection, "the Plan has other credentials")

	e = assess(func(a *fleettest.Tenant, _ *backupsv1alpha1.BackupJob) { a.Backup.Spec.TakenAt.Time = fleettest.Now })
	require.Equal(t, protectionv1alpha1.Protected, e.Protection, "a Backup was taken since")
}

func TestAFailedBackupShowsInTheOverviewAndTheEtcdProtection(t *testing.T) {
	a := fleettest.NewTenant("a")
	job := &backupsv1alpha1.BackupJob{Namespace: "a", Name: "tonight"}
	job.CreationTimestamp.Time = fleettest.Now.Add(-time.Minute)
	job.Spec.ApplicationRef = a.Plan.Spec.ApplicationRef
	job.Status.Phase = backupsv1alpha1.BackupJobFailed
	a.Others = append(a.Others, job)
	fromProtection := func() []*fleet.Etcd {
		cluster := fleettest.Builder().WithObjects(stored(t, a, time.Second)...).Build()
		etcds, err := fleettest.Source(cluster).Stored(t.Context(), "")
		require.NoError(t, err)
		require.Len(t, etcds, 1)
		return etcds
	}
	overviewOf := func(etcds []*fleet.Etcd) string {
		var out strings.Builder
		printAll(terminal.New(strings.NewReader(""), &out, &out), etcds, fleettest.Now)
		return out.String()
	}

	etcds := fromProtection()
	require.Contains(t, overviewOf(etcds), "a/etcd: The last backup failed. See: kubectl cozy-etcd why backupjob/tonight -n a")
	require.Equal(t, protectionv1alpha1.Protected, etcds[0].Protection)
	require.False(t, etcds[0].NeedsAttention(), "Ready, the alerts and the exit code follow from this")

	a.Backup.Spec.TakenAt.Time = fleettest.Now
	require.NotContains(t, overviewOf(fromProtection()), "failed")
}
