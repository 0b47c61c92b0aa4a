package isolation

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
)

func TestTheSecondControlPlaneLimitsEachToItsOwnKeys(t *testing.T) {
	for _, version := range []string{"3.5.37", "3.6.18"} {
		t.Run(version, func(t *testing.T) {
			ctx := t.Context()
			f := newFixture(t, version)
			f.addControlPlane(plane("a"))
			a := f.login("user-a")
			reported, requeue := f.reconcile()
			require.Nil(t, reported)
			require.Zero(t, requeue)
			f.must(a.Get(ctx, "/b/secret"))

			f.addControlPlane(plane("b"))
			f.requireIsolates()

			f.must(a.Put(ctx, "/a/secret", "value"))
			f.must(a.Status(ctx, f.endpoint))
			_, err := a.Get(ctx, "/b/secret")
			require.ErrorIs(t, err, rpctypes.ErrPermissionDenied)
			for _, administrator := range []string{"root", "etcd-server"} {
				f.must(f.login(administrator).Get(ctx, "/", clientv3.WithPrefix()))
				_, err := a.Authenticate(ctx, administrator, "")
				require.ErrorContains(t, err, "no password user")
			}

			settled := f.authStatus().AuthRevision
			f.requireIsolates()
			require.Equal(t, settled, f.authStatus().AuthRevision, "each change of users costs the change log a base")
		})
	}
}

func TestAnInterruptedEnablingIsFinished(t *testing.T) {
	f := newSharedFixture(t)
	f.must(f.root.RoleAdd(t.Context(), "root"))
	f.addUser("root")
	f.requireIsolates()
}

func TestAuthenticationIsNeverSwitchedOff(t *testing.T) {
	f := newSharedFixture(t)
	f.requireIsolates()
	f.editCluster(func(c *etcdv1alpha2.EtcdCluster) { c.Annotations = nil })
	f.requireIsolates()

	b := &kamajiv1alpha1.TenantControlPlane{Namespace: key.Namespace, Name: "b"}
	require.NoError(t, f.api.Delete(t.Context(), b))
	reported, _ := f.reconcile()
	require.Nil(t, reported)
	require.True(t, f.authStatus().Enabled)
}

func TestAuthenticationIsEnabledAgainWhileTheAnnotationAsksForIt(t *testing.T) {
	f := newSharedFixture(t)
	f.requireIsolates()
	f.must(f.root.AuthDisable(t.Context()))
	f.requireIsolates()

	f.editCluster(func(c *etcdv1alpha2.EtcdCluster) { c.Annotations = nil })
	f.must(f.root.AuthDisable(t.Context()))
	f.requireRefuses("dataStore.isolate")
}

func TestNothingChangesIfAClientWouldBeLockedOutOrGainAccess(t *testing.T) {
	third := func(edit func(*controlPlane)) func(*fixture) {
		return func(f *fixture) {
			p := plane("c")
			edit(&p)
			f.addControlPlane(p)
		}
	}
	const wrongRoles = "has a user whose roles do not cover exactly its --etcd-prefix"
	for name, c := range map[string]struct {
		prepare func(*fixture)
		cause   string
	}{
		"an overridden prefix": {third(func(p *controlPlane) { p.prefix = "/other" }), "owner/c " + wrongRoles},
		"a neighbor's prefix":  {third(func(p *controlPlane) { p.prefix = "/a" }), "owner/c " + wrongRoles},
		"no role":              {third(func(p *controlPlane) { p.noRole = true }), "owner/c " + wrongRoles},
		"no user":              {third(func(p *controlPlane) { p.noUser = true }), "owner/c has no user in etcd yet"},
		"a neighbor's user":    {third(func(p *controlPlane) { p.user, p.noUser = "user-a", true }), "no etcd user of its own"},
		"a future administrator": {
			third(func(p *controlPlane) { p.user = "etcd-server" }), "owner/c has no etcd user of its own",
		},
		"a wider role":  {func(f *fixture) { f.permit("a", "/b/") }, "owner/a " + wrongRoles},
		"the role root": {func(f *fixture) { f.must(f.root.UserGrantRole(f.Context(), "user-a", "root")) }, wrongRoles},
		"a control plane on another DataStore": {func(f *fixture) {
			f.addDataStore("second", "root")
			third(func(p *controlPlane) { p.store, p.prefix = "second", "/other" })(f)
		}, "owner/c " + wrongRoles},
		"Kamaji's certificate": {func(f *fixture) { f.addDataStore("second", "kamaji") }, `DataStore second names user "kamaji"`},
		"the operator's certificate": {func(f *fixture) {
			require.NoError(f, f.api.Update(f.Context(), f.secret("client", valid("operator"))))
		}, `certificate is "operator"`},
		"a password": {func(f *fixture) {
			f.editCluster(func(c *etcdv1alpha2.EtcdCluster) {
				c.Spec.Auth = &etcdv1alpha2.AuthSpec{Enabled: true, RootCredentialsSecretRef: &corev1.LocalObjectReference{Name: "root"}}
			})
		}, "spec.auth"},
		"a pending downgrade": {func(f *fixture) {
			f.editCluster(func(c *etcdv1alpha2.EtcdCluster) { c.Spec.Version = "3.6.11" })
		}, "Set version to 3.6.18 or later"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newSharedFixture(t)
			c.prepare(f)
			f.requireRefuses(c.cause)
		})
	}
}

func TestAnOverriddenPrefixIsIsolatedOnceItsRoleIsCorrected(t *testing.T) {
	f := newSharedFixture(t)
	c := plane("c")
	c.prefix = "other/"
	f.addControlPlane(c)
	f.requireRefuses(`The prefix is "/other/"`)

	f.permit("c", "/other/")
	f.must(f.root.RoleRevokePermission(t.Context(), "c", "/c/", "/c0"))
	f.requireIsolates()
}

func TestAControlPlaneWithoutAPIServersIsNoObstacle(t *testing.T) {
	f := newSharedFixture(t)
	stopped := plane("c")
	stopped.replicas, stopped.noUser, stopped.noRole = 0, true, true
	f.addControlPlane(stopped)
	f.requireIsolates()
}

func TestAnOutdatedMemberDelaysTheIsolation(t *testing.T) {
	f := newFixture(t, "3.6.11")
	f.addControlPlane(plane("a"))
	f.addControlPlane(plane("b"))
	f.requireRefuses("member etcd-0 still runs 3.6.11")
}

func TestAVersionWithTheAuthorizationBypassIsReportedUntilAllMembersAreUpdated(t *testing.T) {
	f := newSharedFixture(t)
	setVersions := func(inSpec, running string) {
		f.editCluster(func(c *etcdv1alpha2.EtcdCluster) { c.Spec.Version = inSpec })
		member := &etcdv1alpha2.EtcdMember{Namespace: key.Namespace, Name: "etcd-0"}
		require.NoError(t, f.api.Get(t.Context(), client.ObjectKeyFromObject(member), member))
		member.Status.Version = running
		require.NoError(t, f.api.Update(t.Context(), member))
	}

	setVersions("3.6.17", "3.6.17")
	reported, _ := f.reconcile()
	require.True(t, f.authStatus().Enabled, "authentication still keeps out a client that does not use the bypass")
	require.Contains(t, reported.Message, "Set version to 3.6.18 or later")

	setVersions("3.6.18", "3.6.17")
	reported, _ = f.reconcile()
	require.Contains(t, reported.Message, "member etcd-0 still runs 3.6.17")

	setVersions("3.6.18", "3.6.18")
	f.requireIsolates()
}

// holdLock starts a BackupJob that holds the etcd's lock.
func (f *fixture) holdLock() *backupsv1alpha1.BackupJob {
	job := &backupsv1alpha1.BackupJob{Namespace: key.Namespace, Name: "nightly", UID: "job"}
	require.NoError(f, f.api.Create(f.Context(), job))
	held, err := f.reconciler.Locks.Get(f.Context(), key.Namespace, key.Name)
	require.NoError(f, err)
	held.Acquire(lock.Claim{Kind: "BackupJob", Name: job.Name, UID: job.UID})
	require.NoError(f, f.reconciler.Locks.Save(f.Context(), held))
	return job
}

func TestTheIsolationWaitsForAnOperation(t *testing.T) {
	f := newSharedFixture(t)
	job := f.holdLock()
	_, requeue := f.requireRefuses("nightly")
	require.Equal(t, retryInterval, requeue)

	require.NoError(t, f.api.Delete(t.Context(), job))
	f.requireIsolates()
}

func TestAUserThatKamajiRecreatesGetsItsRoleEvenDuringAnOperation(t *testing.T) {
	f := newSharedFixture(t)
	f.requireIsolates()
	f.holdLock()
	restored := plane("c")
	restored.noUser = true
	f.addControlPlane(restored)
	reported, requeue := f.reconcile()
	require.Equal(t, protectionv1alpha1.AuthenticationOn, reported.Authentication)
	require.Contains(t, reported.Message, "owner/c has no user in etcd yet")
	require.Equal(t, retryInterval, requeue)

	f.addUser("user-c")
	f.requireIsolates()
	f.must(f.login("user-c").Put(t.Context(), "/c/key", "value"))
}

func TestTheOnlyControlPlaneGetsItsRoleAndKeepsItsOthers(t *testing.T) {
	f := newFixture(t, "3.6.18")
	restored := plane("a")
	restored.noUser, restored.replicas = true, 0
	f.addControlPlane(restored)
	_, requeue := f.reconcile()
	require.Equal(t, retryInterval, requeue)

	f.addUser("user-a")
	f.must(f.root.RoleAdd(t.Context(), "other"))
	f.must(f.root.UserGrantRole(t.Context(), "user-a", "other"))
	f.reconcile()
	require.Equal(t, []string{"a", "other"}, f.rolesOf("user-a"))
	require.False(t, f.authStatus().Enabled)
}

func TestAUserThatIsNamedAfterTheUIDGetsItsRole(t *testing.T) {
	f := newFixture(t, "3.6.18")
	recovered := plane("uid")
	recovered.user, recovered.schema, recovered.noUser, recovered.replicas = "", "old", true, 0
	f.addControlPlane(recovered)
	_, requeue := f.reconcile()
	require.Equal(t, retryInterval, requeue)

	f.addUser("uid")
	f.reconcile()
	require.Equal(t, []string{"old"}, f.rolesOf("uid"))
}

func TestAControlPlaneWithoutASchemaDoesNotGetItsPredecessorsRole(t *testing.T) {
	f := newFixture(t, "3.6.18")
	f.must(f.root.RoleAdd(t.Context(), "owner_uid"))
	f.addControlPlane(controlPlane{namespace: key.Namespace, name: "uid", store: "store", noUser: true, noRole: true})
	f.addUser("uid")
	f.reconcile()
	require.Empty(t, f.rolesOf("uid"))
}

// Until August 2024, Kamaji ended the range of a role with a backslash and a zero.
func TestTheRoleOfAnOldKamajiIsCorrectedAsTheManualSays(t *testing.T) {
	f := newSharedFixture(t)
	f.must(f.root.RoleRevokePermission(t.Context(), "a", "/a/", "/a0"))
	f.must(f.root.RoleGrantPermission(t.Context(), "a", "/a/", `\0`, clientv3.PermissionType(clientv3.PermReadWrite)))
	f.requireRefuses("isolation.md#correct-a-role")

	f.etcdctl("role", "grant-permission", "a", "readwrite", "/a/", "--prefix")
	f.etcdctl("role", "revoke-permission", "a", "/a/", `\0`)
	f.requireIsolates()
}

func TestAUserNeverGetsTheRoleOfANeighborOrOfRoot(t *testing.T) {
	for _, schema := range []string{"a", "root"} {
		f := newSharedFixture(t)
		f.requireIsolates()
		c := plane("c")
		c.schema, c.noRole = schema, true
		f.addControlPlane(c)
		f.reconcile()
		require.Empty(t, f.rolesOf("user-c"), schema)
	}
}

func TestOnlyAnEventNamesAControlPlaneInAnotherNamespace(t *testing.T) {
	f := newSharedFixture(t)
	child := plane("shop")
	child.namespace, child.prefix = "child", "/elsewhere"
	f.addControlPlane(child)

	message, _ := f.requireRefuses("a control plane in another namespace")
	require.NotRegexp(t, "child|shop|elsewhere", message)
	require.Len(t, f.events.Events, 1)
	require.Regexp(t, "NotIsolated .*child/shop.*elsewhere", <-f.events.Events)
}

func TestAnEtcdThatDoesNotAnswerIsNotReportedAsIsolated(t *testing.T) {
	f := newSharedFixture(t)
	f.requireIsolates()
	f.server.Stop()
	reported, requeue := f.reconcile()
	require.Equal(t, protectionv1alpha1.AuthenticationUnknown, reported.Authentication)
	require.Equal(t, retryInterval, requeue)
}

func TestTheIsolationWaitsForARestoreOnlyUntilItsMembersAreVerified(t *testing.T) {
	f := newSharedFixture(t)
	job := &backupsv1alpha1.RestoreJob{Namespace: key.Namespace, Name: "back", UID: "job"}
	require.NoError(t, f.api.Create(t.Context(), job))
	held, err := f.reconciler.Locks.Get(t.Context(), key.Namespace, key.Name)
	require.NoError(t, err)
	held.Acquire(lock.RestoreClaim(job))
	require.NoError(t, f.reconciler.Locks.Save(t.Context(), held))
	succeed := func(at time.Time) {
		f.editCluster(func(c *etcdv1alpha2.EtcdCluster) {
			c.Annotations[backupsv1alpha1.AnnotationRestored] = `[{"job":"back","at":"` + at.UTC().Format(time.RFC3339) + `"}]`
		})
	}

	succeed(time.Now().Add(-time.Hour))
	f.requireRefuses("back")

	succeed(time.Now())
	f.requireIsolates()
}
