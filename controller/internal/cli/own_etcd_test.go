package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// fakeTenant is the namespace "a" of a fake cluster, as a user with Cozystack's tenant roles sees it. No controller runs.
type fakeTenant struct {
	t *testing.T
	// admin may read and write everything.
	admin client.WithWatch
	// server lists the Backups for status, which does not use the client for that.
	server string
	// isAdministrator lifts the tenant's limits.
	isAdministrator bool
}

// application returns a protected Kubernetes application with its own etcd, and with the Backup APPLICATION-1.
func application(name string) *fleettest.Tenant {
	own := fleettest.NewOwnEtcd("a", name)
	reference := builder.Backup("a", name+"-1").Of(backupsv1alpha1.KubernetesApplicationKind, name).
		TakenAt(own.Backup.Spec.TakenAt.Time).Ready().Build()

	ofApplication := &protectionv1alpha1.KubernetesProtection{Namespace: "a", Name: name}
	ofApplication.Status.ControllerNamespace = "system"
	ofApplication.Status.Health = protectionv1alpha1.Healthy
	ofApplication.Status.Protection = protectionv1alpha1.Protected
	ofEtcd := &protectionv1alpha1.EtcdProtection{Namespace: "a", Name: own.Cluster.Name}
	ofEtcd.Status.ControllerNamespace = "system"
	ofEtcd.Status.Health = protectionv1alpha1.Healthy
	ofEtcd.Status.Check = fleettest.Serving(own.Cluster)

	own.Others = append(own.Others, reference, ofApplication, ofEtcd)
	return own
}

func newFakeTenant(t *testing.T, etcds ...*fleettest.Tenant) *fakeTenant {
	lease := &coordinationv1.Lease{Namespace: "system", Name: protectionv1alpha1.LeaseName}
	lease.Spec.RenewTime = new(metav1.NewMicroTime(fleettest.Now))
	lease.Spec.LeaseDurationSeconds = new(int32(60))
	admin := fleettest.Builder(etcds...).WithObjects(lease,
		classFor("s3", backupsv1alpha1.EtcdApplicationKind, backupsv1alpha1.KubernetesApplicationKind),
		classFor("only-etcds", backupsv1alpha1.EtcdApplicationKind)).Build()

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		backups := &backupsv1alpha1.BackupList{}
		assert.NoError(t, admin.List(r.Context(), backups))
		assert.NoError(t, json.NewEncoder(w).Encode(backups))
	}))
	t.Cleanup(server.Close)
	return &fakeTenant{t: t, admin: admin, server: server.URL}
}

func classFor(name string, kinds ...string) *backupsv1alpha1.BackupClass {
	class := &backupsv1alpha1.BackupClass{Name: name}
	for _, kind := range kinds {
		class.Spec.Strategies = append(class.Spec.Strategies, backupsv1alpha1.BackupClassStrategy{
			Application: backupsv1alpha1.ApplicationSelector{Kind: kind}, StrategyRef: backupstrategy.StrategyRef("s3"),
		})
	}
	return class
}

// authorize denies the reads that a tenant's roles do not allow.
func (f *fakeTenant) authorize(object runtime.Object, namespace, name string) error {
	kind, err := f.admin.GroupVersionKindFor(object)
	if err != nil || f.isAdministrator {
		return err
	}
	readable := regexp.MustCompile(`^(backups|etcd-operator)\.cozystack\.io$|\.cozy-etcd\.io$`).MatchString(kind.Group)
	if readable && namespace == "a" || strings.HasPrefix(kind.Kind, "BackupClass") || name == protectionv1alpha1.LeaseName {
		return nil
	}
	return apierrors.NewForbidden(schema.GroupResource{Group: kind.Group, Resource: kind.Kind}, name,
		fmt.Errorf(`User "tenant" cannot list resource %q in API group %q at the cluster scope`, kind.Kind, kind.Group))
}

func (f *fakeTenant) run(args string) (output string, code int) {
	restricted := interceptor.NewClient(f.admin, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if err := f.authorize(o, key.Namespace, key.Name); err != nil {
				return err
			}
			return c.Get(ctx, key, o, opts...)
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if err := f.authorize(list, (&client.ListOptions{}).ApplyOptions(opts).Namespace, ""); err != nil {
				return err
			}
			return c.List(ctx, list, opts...)
		},
	})
	var out strings.Builder
	env := offline(&out)
	env.Client = func() (client.WithWatch, error) { return restricted, nil }
	env.Now = func() time.Time { return fleettest.Now }
	code = Run(f.t.Context(), env, strings.Fields(args+" -n a --kubeconfig "+os.DevNull+" --server "+f.server))
	return out.String(), code
}

// restoredBackups returns the Backup of each RestoreJob.
func (f *fakeTenant) restoredBackups() (names []string) {
	jobs := &backupsv1alpha1.RestoreJobList{}
	require.NoError(f.t, f.admin.List(f.t.Context(), jobs))
	for _, job := range jobs.Items {
		names = append(names, job.Spec.BackupRef.Name)
	}
	return names
}

// withLog makes the etcd's Backup a base.
func withLog(own *fleettest.Tenant) *fleettest.Tenant {
	others := own.Others
	own.Log(backupsv1alpha1.ReasonChangeLogCurrent, 0)
	own.Others = others
	return own
}

const restoreNow = "restore --yes --skip-dry-run --wait=false "

func TestARestoreMeansTheApplicationThatOwnsTheOnlyEtcd(t *testing.T) {
	for args, backup := range map[string]string{
		"--to 1h":                                 "prod-1",
		"--to 1h --only-namespace shop":           "prod-1",
		"--undelete namespaces/shop --to 1h":      "prod-1",
		"--to 1h --etcd kubernetes-prod-etcd":     "kubernetes-prod-etcd-1",
		"--to 1h --method Replace":                "kubernetes-prod-etcd-1",
		"--to 1h --keep-old-volumes 2h":           "kubernetes-prod-etcd-1",
		"--to 1h --control-plane kubernetes-prod": "kubernetes-prod-etcd-1",
		"kubernetes-prod-etcd-1 --to 1h":          "kubernetes-prod-etcd-1",
	} {
		f := newFakeTenant(t, withLog(application("prod")))
		output, code := f.run(restoreNow + args)
		assert.Equal(t, command.ExitOK, code, "%s: %s", args, output)
		assert.Equal(t, []string{backup}, f.restoredBackups(), args)
	}

	output, _ := newFakeTenant(t, application("prod")).run("undelete namespace/shop --dry-run --timeout 1ms")
	assert.Contains(t, output, "Dry run of Backup prod-1:")
}

func TestAnApplicationOnAnAncestorsEtcdLeavesNoDefault(t *testing.T) {
	own := withLog(application("prod"))
	own.Others = append(own.Others,
		builder.Backup("a", "old-1").Of(backupsv1alpha1.KubernetesApplicationKind, "old").Ready().Build())
	f := newFakeTenant(t, own)

	output, code := f.run(restoreNow + "--to 1h")
	assert.Equal(t, command.ExitUsage, code)
	assert.Contains(t, output, "several Kubernetes applications: old, prod. Select one with --kubernetes")
	require.Empty(t, f.restoredBackups())

	output, _ = f.run(restoreNow + "--to 1h --kubernetes prod")
	assert.Equal(t, []string{"prod-1"}, f.restoredBackups(), output)
}

func TestARestoreNamesTheFlagThatUsesTheBackupsOfTheOwnEtcd(t *testing.T) {
	f := newFakeTenant(t, withLog(application("prod")))
	require.NoError(t, f.admin.Delete(t.Context(), &backupsv1alpha1.Backup{Namespace: "a", Name: "prod-1"}))

	output, _ := f.run(restoreNow + "--to 1h")
	require.Contains(t, output, "set --control-plane=kubernetes-prod")
	output, _ = f.run(restoreNow + "--to 1h --control-plane=kubernetes-prod")
	assert.Equal(t, []string{"kubernetes-prod-etcd-1"}, f.restoredBackups(), output)
}

func TestAnEtcdThatOnlyHasSuchANameStaysTheDefault(t *testing.T) {
	own := withLog(application("prod"))
	own.Cluster.Labels = nil
	f := newFakeTenant(t, own)
	output, _ := f.run(restoreNow + "--to 1h")
	require.Equal(t, []string{"kubernetes-prod-etcd-1"}, f.restoredBackups(), output)
}

func TestABackupMeansTheApplicationUnlessItsClassServesOnlyEtcds(t *testing.T) {
	for args, want := range map[string]string{
		"":                            "Kubernetes/prod s3",
		"--class only-etcds":          "Etcd/kubernetes-prod-etcd only-etcds",
		"--etcd kubernetes-prod-etcd": "Etcd/kubernetes-prod-etcd s3",
	} {
		f := newFakeTenant(t, application("prod"))
		output, code := f.run("backup --name now " + args)
		require.Equal(t, command.ExitOK, code, output)
		job := &backupsv1alpha1.BackupJob{}
		require.NoError(t, f.admin.Get(t.Context(), client.ObjectKey{Namespace: "a", Name: "now"}, job))
		assert.Equal(t, want, job.Spec.ApplicationRef.Kind+"/"+job.Spec.ApplicationRef.Name+" "+job.Spec.BackupClassName, args)
	}
}

func TestTheControlPlaneDecidesAmongSeveralEtcds(t *testing.T) {
	f := newFakeTenant(t, withLog(application("prod")), withLog(application("dev")))
	for _, args := range []string{"status", "backup", restoreNow + "--to 1h", restoreNow + "--to 1h --control-plane prod"} {
		output, code := f.run(args)
		assert.Equal(t, command.ExitUsage, code, output)
		assert.Contains(t, output, "Select one with --etcd, or a Kubernetes application with --kubernetes: dev, prod", args)
	}

	output, _ := f.run(restoreNow + "--to 1h --control-plane a/kubernetes-dev")
	require.Equal(t, []string{"kubernetes-dev-etcd-1"}, f.restoredBackups(), output)
}

func TestTheCurrentDataStoreOutweighsTheBackupsOfAnEarlierEtcd(t *testing.T) {
	earlier := fleettest.NewOwnEtcd("a", "earlier")
	current := hostOf("a", "shop")
	earlier.Backup.Spec.DriverMetadata = current.Backup.Spec.DriverMetadata
	current.Backup = nil

	etcd, err := command.FindEtcdOf(t.Context(), fleettest.Builder(earlier, current).Build(), "a", "", "prod")
	require.NoError(t, err)
	require.Equal(t, "etcd", etcd)
}

func TestWithoutAQuorumTheCommandsPrintTheRepairOfTheEtcd(t *testing.T) {
	for _, clusterIsLost := range []bool{false, true} {
		own := withLog(application("prod"))
		stored := &own.Others[2].(*protectionv1alpha1.EtcdProtection).Status
		stored.Health = protectionv1alpha1.Unavailable
		if clusterIsLost {
			own.Cluster = nil
			stored.Health = protectionv1alpha1.Missing
		}
		repair := []string{"restore", own.Backup.Name, "--to", "latest", "--method", "Replace"}
		stored.Attention = []protectionv1alpha1.Problem{{Area: protectionv1alpha1.AreaService, Message: "It is down.", Command: repair}}
		printed := "It is down. Run: kubectl cozy-etcd " + strings.Join(repair, " ") + " -n a"
		f := newFakeTenant(t, own)

		for _, args := range []string{restoreNow + "--to 1h", restoreNow + "prod-1", "undelete namespace/shop --timeout 1ms"} {
			output, code := f.run(args)
			assert.Equal(t, command.ExitFailed, code, output)
			assert.Contains(t, output, printed, args)
		}
		require.Empty(t, f.restoredBackups())
		output, _ := f.run("backup")
		assert.Contains(t, output, printed)

		output, _ = f.run(restoreNow + strings.Join(repair[1:], " "))
		require.Equal(t, []string{own.Backup.Name}, f.restoredBackups(), output)
	}
}

func TestTheStatusOfAnApplicationHasTheProblemsOfItsOwnEtcd(t *testing.T) {
	output, code := newFakeTenant(t, application("prod")).run("status")
	require.Equal(t, command.ExitOK, code, output)
	require.Regexp(t, `(?s)^Kubernetes: +a/prod.*kubernetes-prod-etcd, Healthy. See: kubectl cozy-etcd status --etcd=kubernetes-prod-etcd`, output)

	// The KubernetesProtection does not have this problem.
	own := application("prod")
	own.Plan.Spec.Schedule.Cron = "often"
	output, code = newFakeTenant(t, own).run("status")
	require.Equal(t, command.ExitFailed, code, output)
	require.Contains(t, output, "- etcd kubernetes-prod-etcd: Plan prod starts no runs")
}

func TestAdviceForAnOwnEtcdStillSelectsTheEtcd(t *testing.T) {
	own := application("prod")
	own.Backup = nil
	output, _ := newFakeTenant(t, own).run("status --etcd kubernetes-prod-etcd")
	require.Contains(t, output, "Run: kubectl cozy-etcd backup --wait --etcd=kubernetes-prod-etcd -n a")
}

func TestAdviceNamesThePlanThatTheUserOwns(t *testing.T) {
	own := application("prod")
	own.Backup.Spec.DriverMetadata[backupsv1alpha1.MetadataLineage] = "earlier"
	own.Cluster.CreationTimestamp.Time = fleettest.Now
	f := newFakeTenant(t, own)

	output, _ := f.run("status")
	assert.Contains(t, output, "cozy-etcd.io/release-lineages of Plan prod. ")
	output, _ = f.run("why plan/prod-etcd")
	assert.Contains(t, output, "It is a copy of Plan prod. Make any change there")
}

// withOnlyCozystacksBackup returns an application that has neither a Plan nor a Backup of this project.
func withOnlyCozystacksBackup() *fleettest.Tenant {
	own := application("prod")
	own.Plan, own.Backup = nil, nil
	own.Others[0] = builder.Backup("a", "theirs").ByCozystack("prod").TakenAt(fleettest.Now.Add(-time.Hour)).Build()
	stored := &own.Others[1].(*protectionv1alpha1.KubernetesProtection).Status
	stored.Protection = protectionv1alpha1.NoBackup
	stored.Attention = []protectionv1alpha1.Problem{{Reason: string(stored.Protection), Message: "It has no usable Backup."}}
	return own
}

func TestBackupsListsThoseOfTheEtcdOfTheApplicationAndOfCozystack(t *testing.T) {
	own := application("prod")
	own.Others = append(own.Others, builder.Backup("a", "theirs").ByCozystack("prod").TakenAt(fleettest.Now).Build())
	output, code := newFakeTenant(t, own).run("backups")
	require.Equal(t, command.ExitOK, code, output)
	require.Regexp(t, `(?s)kubernetes-prod-etcd-1 +Manual.* prod-1 +Manual.* theirs +Cozystack.*only Cozystack restores it`, output)
}

func TestStatusNamesCozystacksBackupsButDoesNotCountThem(t *testing.T) {
	f := newFakeTenant(t, withOnlyCozystacksBackup())
	for args, want := range map[string]string{
		"status":                             `(?s)Protection: +NoBackup.*Cozystack's Backup: +theirs, 60m ago.*It has only Cozystack's Backups`,
		"status --etcd kubernetes-prod-etcd": `(?s)Protection: +NoBackup.*Cozystack has backed up its application prod, most recently as Backup theirs`,
	} {
		output, _ := f.run(args)
		assert.Regexp(t, want, output)
		assert.NotContains(t, output, "usable Backup")
	}
}

func TestCozystacksBackupIsRefusedWithItsRestoreJob(t *testing.T) {
	f := newFakeTenant(t, withOnlyCozystacksBackup())
	for _, args := range []string{
		restoreNow + "theirs", restoreNow + "--to 1h", "undelete namespace/shop --backup theirs", "verify theirs --timeout 1ms",
		"ls theirs", "ls theirs --at 1h", "get theirs configmap/settings", "diff theirs theirs", "inspect theirs",
		"export theirs --control-plane kubernetes-prod --file " + t.TempDir() + "/prod.db",
	} {
		output, code := f.run(args)
		assert.NotEqual(t, command.ExitOK, code, args)
		printed := regexp.MustCompile(`echo '(.*)' \| kubectl create -f - -n a `).FindStringSubmatch(output)
		if !assert.NotNil(t, printed, "%s: %s", args, output) {
			continue
		}
		job := &backupsv1alpha1.RestoreJob{}
		require.NoError(t, json.Unmarshal([]byte(printed[1]), job))
		assert.Equal(t, backupsv1alpha1.GroupVersion.WithKind("RestoreJob"), job.GroupVersionKind())
		assert.Equal(t, "theirs", job.Spec.BackupRef.Name)
	}
	require.Empty(t, f.restoredBackups())
}
