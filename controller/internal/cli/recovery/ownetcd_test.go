package recovery

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

var ownProd = nameIn("a", "kubernetes-prod")

// withOwnEtcd runs a test with an application whose last write is only in the change log of its own etcd.
func withOwnEtcd(t *testing.T, test func(*testing.T, *fakeStandby)) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.etcdName = cozystack.OwnEtcdName("prod")
		c.withoutEtcds = true
		c.install("a", withLog)
		c.create("a", ownProd)
		c.write("a", ownProd)
		test(t, c)
	})
}

// rebuildJobs returns the RestoreJobs of the command.
func (f *fixture) rebuildJobs() []string {
	return slices.DeleteFunc(f.names(&backupsv1alpha1.RestoreJobList{}), func(name string) bool {
		return !strings.Contains(name, "/"+state.JobPrefix)
	})
}

// loseApplication deletes the recovered application with its etcd.
func (c *fakeStandby) loseApplication() {
	c.deleteControlPlane(ownProd)
	c.drop(&etcdv1alpha2.EtcdCluster{ObjectMeta: metaOf("a", c.etcdName)})
	c.drop(&kamajiv1alpha1.DataStore{ObjectMeta: metaOf("", "a")})
}

func TestAnApplicationReturnsWithItsOwnEtcd(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		plan := c.mustRun(0, recoverAllArgs, "--dry-run").output
		require.Contains(t, plan, "restore and create, with its application")
		require.Empty(t, c.names(&corev1.SecretList{}))

		require.Contains(t, c.mustRun(0, recoverAllArgs).output, "serves, Protected")
		c.requireNewest("a", ownProd)
		require.False(t, c.mirrorIsReadOnly())

		require.Contains(t, c.mustRun(0, recoverAllArgs).output, "already restored")
		require.Len(t, c.rebuildJobs(), 1)
	})
}

func TestAnOwnEtcdReturnsToAnEarlierTime(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		earlier := c.newest("a")
		c.write("a", ownProd)
		c.remove("a", ownProd)

		c.mustRun(0, recoverAllArgs, "--to="+state.FormatSecond(earlier.at.Add(time.Minute)))
		require.Equal(t, earlier.planes[ownProd], c.holds(ownProd))
	})
}

func TestWithoutFullAnOwnEtcdNeedsItsNamespace(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		args := []string{"-A", "--yes", "--mirror=offsite"}
		require.Contains(t, c.mustRun(command.ExitFailed, args).output, "create its Tenant, but not the application")

		c.add(&corev1.Namespace{Name: "a"})
		require.Empty(t, c.mustRun(0, args).manifests)
		c.requireNewest("a", ownProd)
		require.Empty(t, c.names(&backupsv1alpha1.PlanList{}))
	})
}

func TestAnInterruptedRebuildIsFollowed(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		c.rebuildPhase = backupsv1alpha1.RestoreJobRunning
		c.beforeCreate = func(o client.Object) {
			if _, isRestore := o.(*backupsv1alpha1.RestoreJob); isRestore {
				time.AfterFunc(time.Second, c.interrupt)
			}
		}
		c.mustRun(command.ExitInterrupted, recoverAllArgs)

		require.Contains(t, c.mustRun(0, recoverAllArgs, "--dry-run").output, "of an earlier run")
		require.Contains(t, c.names(&corev1.SecretList{}), "system/offsite-identity", "the job still needs the private key")
	})
}

func TestAFailedRebuildIsRepeated(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		c.rebuildPhase = backupsv1alpha1.RestoreJobFailed
		c.mustRun(command.ExitFailed, recoverAllArgs)
		require.True(t, c.mirrorIsReadOnly())

		c.rebuildPhase = ""
		c.mustRun(0, recoverAllArgs)
		c.requireNewest("a", ownProd)
	})
}

func TestARehearsedApplicationIsRestoredInPlaceOnce(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		c.mustRun(0, rehearseArgs)
		c.write("a", ownProd)

		refused := c.mustRun(command.ExitFailed, recoverAllArgs)
		c.mustRun(0, c.advised(refused, planning.ReplaceData))
		c.requireNewest("a", ownProd)

		c.mustRun(0, recoverAllArgs)
		require.Len(t, c.rebuildJobs(), 2)
	})
}

func TestAnApplicationWithAnotherCAIsNotOverwritten(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		c.add(&corev1.Namespace{Name: "a"})
		c.createApplication(ownProd, &identity.Identity{})

		require.Contains(t, c.mustRun(command.ExitFailed, recoverAllArgs, "--overwrite").output, "created too early")
		require.Empty(t, c.rebuildJobs())
	})
}

func TestADeletedApplicationReturnsOnlyOnRequest(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		last := c.newest("a").planes[ownProd]
		c.remove("a", ownProd)

		asked := c.mustRun(command.ExitFailed, recoverAllArgs)
		require.Contains(t, c.mustRun(0, c.advised(asked, planning.LeaveOut)).output, "it is excluded")
		require.Contains(t, c.mustRun(0, recoverAllArgs, "--to=latest").output, "To bring it back")
		require.Empty(t, c.rebuildJobs())

		c.mustRun(0, c.advised(asked, planning.BringBack))
		require.Equal(t, last, c.holds(ownProd))
		c.mustRun(0, recoverAllArgs)
		require.Len(t, c.rebuildJobs(), 1)
	})
}

func TestAnApplicationDeletedLongAgoIsLeftOut(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		c.remove("a", ownProd)
		c.hour += 8 * 24
		other := nameIn("b", ownProd.Name)
		c.install("b", withoutLog)
		c.create("b", other)

		require.Regexp(t, "a +kubernetes-prod .* left out", c.mustRun(0, recoverAllArgs).output)
		c.requireNewest("b", other)
		require.Empty(t, c.etcdOf(ownProd))
		require.False(t, c.mirrorIsReadOnly())
	})
}

func TestAnApplicationDeletedSinceItsRecoveryNeedsADecision(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		c.mustRun(0, rehearseArgs)
		c.loseApplication()

		require.Contains(t, c.mustRun(command.ExitFailed, rehearseArgs).output, "has brought it back before")
	})
}

func TestADeletionThatThisClusterSawNeedsADecision(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		c.add(&corev1.Namespace{Name: "a"})
		uid := types.UID(c.newest("a").planes[ownProd].uid)
		seen := &identity.Identity{Namespace: "a", Application: "prod", UID: uid, Deletion: &identity.Deletion{BeganAt: c.now()}}
		require.NoError(t, identity.Write(t.Context(), c, seen))

		require.Contains(t, c.mustRun(command.ExitFailed, recoverAllArgs).output, "this cluster saw its deletion")
	})
}

func TestAnApplicationReturnsAsItWasWhenItsDeletionBegan(t *testing.T) {
	withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
		last := c.newest("a").planes[ownProd]
		seen := &identity.Identity{
			Namespace: "a", Application: "prod", UID: types.UID(last.uid), Deletion: &identity.Deletion{BeganAt: c.now().Add(time.Minute)},
		}
		c.add(&corev1.Namespace{Name: "a"})
		require.NoError(t, identity.Write(t.Context(), c, seen))
		c.write("a", ownProd) // Cozystack's hook deletes the claims.
		c.remove("a", ownProd)

		asked := c.mustRun(command.ExitFailed, recoverAllArgs)
		c.mustRun(0, c.advised(asked, planning.BringBack))
		require.Equal(t, last.data, c.holds(ownProd).data)
	})
}

func TestASecondDisasterTakesTheLineageThatReceivedTheData(t *testing.T) {
	for name, received := range map[string]bool{"restored": true, "recreated empty": false} {
		t.Run(name, func(t *testing.T) {
			withOwnEtcd(t, func(t *testing.T, c *fakeStandby) {
				if received {
					c.annotations = map[string]string{backupsv1alpha1.AnnotationRestoredFrom: c.newest("a").planes[ownProd].uid}
				}
				c.install("a", withLog)
				c.create("a", ownProd)

				if !received {
					require.Contains(t, c.mustRun(command.ExitFailed, recoverAllArgs).output, "several lineages")
					return
				}
				c.mustRun(0, recoverAllArgs)
				c.requireNewest("a", ownProd)
			})
		})
	}
}

// storeOwn stores the copy of an application's own etcd. Its control plane's UID is the application's name.
func (p *platform) storeOwn(namespace, application string, hours int) {
	p.etcdName = cozystack.OwnEtcdName(application)
	defer func() { p.etcdName = "etcd" }()
	document := withControlPlane(none, namespace, cozystack.ReleaseName(application), `{"dataStore":"own"}`)
	p.store(namespace, application, "of-"+application, hours, document, func(m *backupstrategy.Manifest) {
		m.ControlPlanes[0].UID = application
		m.Etcd.ClusterUID = "etcd-of-" + application
	})
}

func TestOwnEtcdsAndASharedEtcdReturnInOneNamespace(t *testing.T) {
	p := newPlatform(t)
	home := storedTenant("tenant-a", "tenant-a", `{"etcd":true}`)
	home.Pools = []cozystack.Pool{
		{Name: "web-md0", Values: []byte(`{"cluster":"web"}`)},
		{Name: "db-md0", Values: []byte(`{"cluster":"db"}`)},
	}
	home.Secrets = []cozystack.Secret{{Name: "kubernetes-web-talos-ca"}, {Name: "planted"}}
	p.namespaces = []tenancy.Namespace{home}
	p.store("tenant-a", "shared", "l1", 1, withApplication(etcdApplication("{}"), "tenant-a", `{"dataStore":"tenant-a"}`))
	p.namespaces = append(p.namespaces, storedTenant("tenant-a-former", "tenant-a", "{}"))
	p.storeOwn("tenant-a", "web", 1)
	p.storeOwn("tenant-a", "db", 1)
	var targets []string
	p.onRestore = func(job *backupsv1alpha1.RestoreJob) {
		if target := job.Spec.TargetApplicationRef; target != nil {
			targets = append(targets, target.Kind+" "+target.Name)
		}
	}

	p.recoverAll(command.ExitFailed, options{}) // No control plane starts here.

	require.Equal(t, []string{"Kubernetes db", "Kubernetes web"}, targets)
	require.Len(t, p.rebuildJobs(), 3)
	require.Contains(t, p.created, `Kubernetes tenant-a/prod {"version":"v1.34"}`)
	require.NotRegexp(t, "web|db|former", strings.Join(p.created, "\n"), "the RestoreJobs create the applications")

	saved, err := identity.Read(t.Context(), deps.Uncached{Reader: p}, "tenant-a", "web")
	require.NoError(t, err)
	encoded, err := json.Marshal(saved)
	require.NoError(t, err)
	require.JSONEq(t, `{"application":"web","uid":"web","dataStore":"","schema":"","values":{"version":"v1.34"},
		"secrets":[{"name":"kubernetes-web-ca","data":{"key":"b2xk"}},{"name":"kubernetes-web-sa-certificate","data":{"key":"b2xk"}},
		{"name":"kubernetes-web-talos-ca","data":null}],"pools":[{"name":"web-md0","values":{"cluster":"web"}}],"deletion":{}}`,
		string(encoded), "it has no time from which anything could expire")
}

func TestAnOwnEtcdWhoseCopiesEndEarlyNeedsADecision(t *testing.T) {
	p := newPlatform(t)
	home := storedTenant("tenant-a", "", "{}")
	home.Plans = []tenancy.Plan{dailyPlan("primary")}
	p.namespaces = []tenancy.Namespace{home}
	p.storeOwn("tenant-a", "former", 0)
	p.storeOwn("tenant-a", "web", 3*24)
	out := &outcome{}
	s := p.session(options{Full: true, Yes: true}, "", out)
	s.client = p
	s.Timeout = time.Millisecond
	s.Inventory.Namespace = "tenant-a"

	require.Equal(t, command.ExitFailed, command.ExitCode(s.run(t.Context())))
	require.Contains(t, out.stderr.String(), "tenant-a/kubernetes-former: it may have been deleted on purpose")
	require.Contains(t, out.stderr.String(), "--include-control-planes=tenant-a/kubernetes-former")
	require.Len(t, p.rebuildJobs(), 1)
}

func TestADeletedTenantsChildrenWithEtcdsAreNamed(t *testing.T) {
	p := newPlatform(t)
	for _, namespace := range []string{"tenant-a-dev", "tenant-ab"} {
		p.namespaces = []tenancy.Namespace{storedTenant(namespace, "", "{}")}
		p.storeOwn(namespace, "web", 1)
	}
	out := &outcome{}
	s := p.session(options{Full: true, DryRun: true}, "", out)
	s.Inventory.Namespace = "tenant-a"

	require.Equal(t, command.ExitNotFound, command.ExitCode(s.run(t.Context())))
	require.Contains(t, out.stderr.String(), "repeat the command with -n tenant-a-dev")
	require.NotContains(t, out.stderr.String(), "tenant-ab")
}

func TestIncludingOneApplicationLeavesARunningOneAlone(t *testing.T) {
	p := newPlatform(t)
	p.namespaces = []tenancy.Namespace{storedTenant("tenant-a", "", "{}")}
	p.storeOwn("tenant-a", "deleted", 1)
	p.storeOwn("tenant-a", "web", 1)
	p.apply(`{apiVersion: v1, kind: Namespace, metadata: {name: tenant-a}}`,
		`{apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, status: {clusterID: "1f"},
		metadata: {namespace: tenant-a, name: kubernetes-web-etcd, uid: etcd-of-web}}`)
	p.keys["tenant-a"] = 7
	include := restoreflags.Options{restoreflags.IncludeControlPlanes: []string{"tenant-a/kubernetes-deleted"}}

	require.Contains(t, p.run(0, options{Yes: true, RestoreOptions: include}, "").stderr.String(), "kubernetes-web: it keeps running")
	require.Len(t, p.rebuildJobs(), 1)
}

func TestAnOwnEtcdWithoutKeysAsksForItsApplication(t *testing.T) {
	p := newPlatform(t)
	p.etcdName = cozystack.OwnEtcdName("prod")
	document := withControlPlane(none, "a", ownProd.Name, "{}")
	document.Items = nil
	p.store("a", "last", "l1", 1, document)

	require.Contains(t, p.recoverAll(command.ExitFailed, options{}), "Otherwise create that application")
}

func TestAnotherEtcdsRecoveryDoesNotStartTheComputePlane(t *testing.T) {
	p := newPlatform(t)
	p.namespaces = []tenancy.Namespace{storedTenant("tenant-a", "", `{"computeplane":true}`)}
	p.storeOwn("tenant-a", "web", 1)
	p.etcdName = "computeplane-cluster-etcd"
	document := withControlPlane(none, "tenant-a", planning.ComputePlaneName, "{}")
	document.HelmRelease = releaseOf("", planning.ComputePlaneName, "{}")
	p.store("tenant-a", "compute", "l1", 1, document)

	require.Contains(t, p.recoverAll(command.ExitFailed, options{}), "set computeplane: true in Tenant a")
	tenant := planning.TenantApplication("tenant-a")
	require.NoError(t, p.Get(t.Context(), client.ObjectKeyFromObject(tenant), tenant))
	require.Equal(t, map[string]any{"computeplane": false, "etcd": false}, tenant.Object["spec"])
}

func TestAPrintedApplicationKeepsItsSharedEtcdAndPrefix(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "last", "l1", 1, withApplication(none, "a", `{"dataStore":"a"}`), func(m *backupstrategy.Manifest) {
		m.ControlPlanes[0].DataStoreSchema = "1f0c"
	})

	manifests := f.run(0, options{Yes: true, ShowSecrets: true}, "").stdout.String()
	require.Regexp(t, `(?s)\nkind: KamajiControlPlane\n.*dataStoreName: a\n  dataStoreSchema: 1f0c\n.*\n---\n.*\nkind: Kubernetes\n`, manifests)
}
