package recovery

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

func (c *fakeStandby) patchControlPlane(name client.ObjectKey, patch string) {
	tcp := &kamajiv1alpha1.TenantControlPlane{ObjectMeta: metaOf(name.Namespace, name.Name)}
	require.NoError(c.t, c.Patch(c.t.Context(), tcp, client.RawPatch(types.MergePatchType, []byte(patch))))
}

func TestARecoveredSiblingDoesNotCountAsDeleted(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install(parentTenant, withoutLog)
		c.create(parentTenant, childsSecond)
		c.installEtcds()
		c.createFromGit(parentTenant, childsSecond)
		c.arrive(parentTenant, childsSecond, "standby-1")
		c.create(parentTenant, childsFirst)
		c.remove(parentTenant, childsFirst)
		c.prefixes[parentTenant][schemaFor(childsSecond)] = prefixData{data: 99, created: afterRestore}

		r := c.recoverChild(0, childArgs)

		require.Empty(t, r.omissions, "the sibling is not reported as left out")
		require.Equal(t, 99, c.holds(childsSecond).data, "the sibling keeps its data")
		require.Equal(t, parentTenant, c.etcdOf(childsFirst))
	})
}

func TestARepeatedOverwriteKeepsARecoveredEtcd(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.mustRun(0, recoverAllArgs, "--overwrite")
		c.write("a", prod)

		c.mustRun(command.ExitFailed, recoverAllArgs, "--overwrite")
		require.Empty(t, c.overwritten)
	})
}

func TestAConfirmationReplacesAnEtcdOnlyOnce(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		args := slices.Concat(recoverAllArgs, []string{"--overwrite-etcd=a/etcd"})
		for range 3 {
			c.mustRun(0, args)
			c.requireNewest("a", prod)
			c.write("a", prod)

			repeated := c.mustRun(command.ExitFailed, args)
			require.Empty(t, c.overwritten)
			args = c.advised(repeated, planning.ReplaceData)
		}
	})
}

func TestAdviceDoesNotRepeatAUsedConfirmation(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.mustRun(0, recoverAllArgs)
		c.deleteControlPlane(prod)

		r := c.mustRun(command.ExitFailed, recoverAllArgs, "--overwrite-etcd=a/etcd")
		require.NotContains(t, c.advised(r, planning.RestoreControlPlane), "--overwrite-etcd=a/etcd")
	})
}

func TestNoDeletionIsAdvisedAfterARecovery(t *testing.T) {
	for name, change := range map[string]func(*fakeStandby){
		"rotated keys": func(c *fakeStandby) {
			require.NoError(c.t, c.Update(c.t.Context(), &corev1.Secret{ObjectMeta: metaOf("a", "prod-ca")}))
		},
		"another DataStore": func(c *fakeStandby) {
			c.installed("b")
			c.patchControlPlane(prod, `{"spec":{"dataStore":"b"}}`)
		},
		"a new control plane": func(c *fakeStandby) {
			c.createFromGit("a", sibling)
			c.write("a", prod)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withStandby(t, func(t *testing.T, c *fakeStandby) {
				c.startProd()
				c.mustRun(0, rehearseArgs)
				c.mustRun(0, recoverAllArgs)
				change(c)
				require.NotContains(t, c.runCommand("", recoverAllArgs).output, "kubectl delete")
			})
		})
	}
}

func TestAControlPlaneStartsOnlyAfterItsLiveRestore(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install(parentTenant, withLog)
		c.create(parentTenant, childsFirst)
		c.writeAndDelete(childsFirst)
		c.beforeCreate = func(o client.Object) {
			if _, isRestore := o.(*backupsv1alpha1.RestoreJob); isRestore {
				c.interrupt()
			}
		}
		replicas := func() *int32 {
			tcp := &kamajiv1alpha1.TenantControlPlane{}
			require.NoError(t, c.Get(t.Context(), childsFirst, tcp))
			return tcp.Spec.ControlPlane.Deployment.Replicas
		}

		c.recoverChild(command.ExitInterrupted, childArgs)
		require.Equal(t, new(int32), replicas())
		c.recoverChild(0, childArgs)
		require.Nil(t, replicas())
	})
}

func TestTheUsersOwnRestoreIsNotRewound(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.mustRun(0, recoverAllArgs)
		c.prefixes["a"][schemaFor(prod)] = prefixData{data: 99, created: afterRestore}
		history, err := json.Marshal([]clusterspec.HistoryEntry{{Job: "own", At: metav1.Now()}})
		require.NoError(t, err)
		cluster := c.cluster("a")
		cluster.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationRestored: string(history)})
		require.NoError(t, c.Update(t.Context(), cluster))

		r := c.mustRun(command.ExitFailed, recoverAllArgs, "--include-control-planes=a/prod")
		require.Empty(t, r.advice)
		require.Equal(t, 99, c.holds(prod).data)
	})
}

func TestAChildIsRestoredOnceToARelativeTime(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install(parentTenant, withLog)
		c.create(parentTenant, childsFirst)
		c.write(parentTenant, childsFirst)
		c.writeAndDelete(childsFirst)

		args := slices.Concat(childArgs, []string{"--to=150m ago", "--include-control-planes=first"})
		c.recoverChild(0, args)
		c.recoverChild(0, args)
		c.recoverChild(0, childArgs)
		require.Len(t, c.names(&backupsv1alpha1.RestoreJobList{}), 1)
	})
}

func TestOneTenantGetsItsPlansAlthoughAControlPlaneIsMissing(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install("a", withoutLog)
		c.create("a", nameIn("other", "kube"))
		c.add(&corev1.Namespace{ObjectMeta: metaOf("", "other")})
		c.patchMirror(`{"spec":{"readOnly":null}}`)

		c.runCommand("a", childArgs)
		require.NotEmpty(t, c.names(&backupsv1alpha1.PlanList{}))
	})
}
