package recovery

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

var (
	prod    = nameIn("a", "prod")
	sibling = nameIn("a", "sibling")
)

// mustRun runs the command for all namespaces, and requires the exit code.
func (c *fakeStandby) mustRun(code int, args []string, more ...string) result {
	c.t.Helper()
	r := c.runCommand("", slices.Concat(args, more))
	require.Equal(c.t, code, r.code, r.output)
	return r
}

// advised returns the arguments of the command that a run has advised for a purpose.
func (c *fakeStandby) advised(r result, purpose state.Purpose) []string {
	c.t.Helper()
	index := slices.IndexFunc(r.advice, func(a planning.Advice) bool { return a.Purpose == purpose })
	require.NotEqual(c.t, -1, index, "no advice to %s\n%s", purpose, r.output)
	return r.advice[index].Flags.Args()
}

func (c *fakeStandby) requireNewest(etcd string, name client.ObjectKey) {
	c.t.Helper()
	require.Equal(c.t, c.newest(etcd).planes[name], c.holds(name))
}

// startProd starts an etcd with a control plane whose last write is only in the change log.
func (c *fakeStandby) startProd() {
	c.install("a", withLog)
	c.create("a", prod)
	c.write("a", prod)
}

func TestADecisionAboutOneEtcdChangesNoOther(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.install("b", withoutLog)
		c.create("b", nameIn("b", "kept"))
		c.create("b", nameIn("b", "deleted"))
		c.remove("b", nameIn("b", "deleted"))
		c.backUp("b")

		r := c.mustRun(command.ExitFailed, recoverAllArgs, "--dry-run")
		accept := c.advised(r, planning.LeaveOut)
		c.mustRun(0, accept, "--dry-run=false")
		c.requireNewest("a", prod)
		require.Contains(t, r.output, "To leave out b/deleted, run:\n  kubectl cozy-etcd recover "+
			"--all-namespaces --dry-run --exclude-control-planes=b/deleted --full --mirror=offsite --yes\n")
		c.mustRun(command.ExitUsage, recoverAllArgs, "--state=b/typo=snapshot")
	})
}

func TestARehearsalGetsNoDefaultPlansUntilTheRecovery(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		optedOut := func() bool {
			namespace := &corev1.Namespace{}
			require.NoError(t, c.Get(t.Context(), client.ObjectKey{Name: "a"}, namespace))
			return backupsv1alpha1.AllowsUnprotected(namespace)
		}
		c.startProd()
		c.mustRun(0, rehearseArgs)
		require.True(t, optedOut())
		c.write("a", prod)

		refused := c.mustRun(command.ExitFailed, recoverAllArgs)
		require.True(t, optedOut())
		c.mustRun(0, c.advised(refused, planning.ReplaceData))
		require.False(t, optedOut())
	})
}

func TestARehearsalsDataAreNotTakenForTheRecovery(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		rehearsed := state.FormatSecond(c.now())
		c.mustRun(0, rehearseArgs)
		c.write("a", prod)
		newest := state.FormatSecond(c.now())

		r := c.mustRun(command.ExitFailed, recoverAllArgs)
		require.Contains(t, r.output, "was recovered to "+rehearsed+", but the source now has data of "+newest)
		require.True(t, c.mirrorIsReadOnly())
		require.Empty(t, c.uncopied)

		c.mustRun(0, c.advised(r, planning.ReplaceData))
		c.requireNewest("a", prod)
	})
}

func TestTheUserCanKeepWhatWasRecovered(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.mustRun(0, recoverAllArgs)
		recovered := c.holds(prod)
		c.write("a", prod)

		r := c.mustRun(command.ExitFailed, recoverAllArgs)
		c.mustRun(0, c.advised(r, state.KeepCurrent))
		require.Contains(t, c.mustRun(0, recoverAllArgs).output, "passes over newer data")
		require.Equal(t, recovered, c.holds(prod))
	})
}

func TestARecoveryOfAnEarlierReleaseIsFinished(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		// Its jobs have the same names, but no annotation.
		c.beforeCreate = func(o client.Object) {
			switch o.(type) {
			case *backupsv1alpha1.RestoreJob:
				o.SetAnnotations(nil)
			case *unstructured.Unstructured:
				c.interrupt()
			}
		}
		r := c.mustRun(command.ExitInterrupted, recoverAllArgs, "--to=snapshot")
		require.Contains(t, r.output, "passes over newer data")

		c.mustRun(0, recoverAllArgs)
		require.Len(t, c.names(&backupsv1alpha1.RestoreJobList{}), 1)

		c.write("a", prod)
		c.mustRun(command.ExitFailed, recoverAllArgs)
	})
}

func TestAControlPlaneThatWasDeletedAfterItsRecoveryDoesNotReturnEmpty(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.create("a", sibling)
		c.mustRun(0, recoverAllArgs)
		c.deleteControlPlane(prod)

		r := c.mustRun(command.ExitFailed, recoverAllArgs)
		require.Empty(t, c.etcdOf(prod), "it is not created")

		c.mustRun(0, c.advised(r, planning.RestoreControlPlane))
		c.requireNewest("a", prod)
		require.Empty(t, c.overwritten, "its sibling keeps its data")
		c.mustRun(0, recoverAllArgs)
	})
}

func TestAnEtcdThatWasNeverUsedReturnsEmpty(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.install("unused", withLog)
		c.install("unused", withoutLog)

		c.mustRun(0, recoverAllArgs)
		require.False(t, c.mirrorIsReadOnly())
	})
}

func TestALineageWhoseDataAreOnlyInItsLogIsNotOverlooked(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.install("a", withLog)
		c.arrive("a", sibling, "new")

		r := c.mustRun(command.ExitFailed, recoverAllArgs)
		require.NotEqual(t, c.advised(r, state.UseLineage), c.advised(r, state.UseEarlier))
		r = c.mustRun(command.ExitFailed, c.advised(r, state.UseLineage))
		require.Contains(t, r.output, "a/a_sibling: only the change log has it")
		c.mustRun(0, c.advised(r, planning.LeaveOut))
	})
}

func TestAMovedControlPlaneReturnsWithItsLastEtcd(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		moved := nameIn("a-dev", "kube")
		c.install("a", withoutLog)
		c.create("a", moved)
		c.install("a-dev", withoutLog)
		c.move("a", moved)

		c.mustRun(0, recoverAllArgs)
		require.Equal(t, "a-dev", c.etcdOf(moved))
	})
}

func TestAControlPlaneInAnotherNamespaceNeedsItsKeysToo(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		foreign := nameIn("other", "kube")
		c.install("a", withoutLog)
		c.create("a", foreign)
		c.add(&corev1.Namespace{ObjectMeta: metaOf("", foreign.Namespace)})
		require.Contains(t, c.mustRun(command.ExitFailed, recoverAllArgs).output, cozystack.LabelNamespaceEtcd+"=a")

		c.createFromGit("a", foreign)
		require.Contains(t, c.mustRun(command.ExitFailed, recoverAllArgs).output, "has other keys")
		require.True(t, c.mirrorIsReadOnly())
	})
}

func TestAWritableMirrorGetsNoPartialRecovery(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install("a", withoutLog)
		c.create("a", nameIn("other", "kube"))
		c.add(&corev1.Namespace{ObjectMeta: metaOf("", "other")})
		c.patchMirror(`{"spec":{"readOnly":null}}`)

		require.Contains(t, c.mustRun(command.ExitFailed, recoverAllArgs).output, "set its spec.readOnly first")
		require.Empty(t, c.names(&backupsv1alpha1.PlanList{}))
	})
}

func TestAnEtcdIsBackedUpWhileOthersWait(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.install("b", withoutLog)
		c.install("c", withoutLog)
		// This Pod keeps the first etcd's control plane from becoming ready.
		c.add(&corev1.Pod{ObjectMeta: metaOf(prod.Namespace, prod.Name)})
		var backedUp []string
		c.beforeCreate = func(o client.Object) {
			if _, isRestore := o.(*backupsv1alpha1.RestoreJob); isRestore && o.GetNamespace() == "c" {
				synctest.Wait()
				backedUp = c.names(&backupsv1alpha1.PlanList{})
			}
		}

		c.mustRun(command.ExitFailed, recoverAllArgs)
		require.Equal(t, []string{"b/to-primary"}, backedUp)
	})
}

func TestPlanningReadsNoSegmentBeforeTheBase(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		memory := c.bucket.Store.(*storetest.Memory)
		earlier := slices.DeleteFunc(memory.Keys(), func(key string) bool { return !strings.Contains(key, ".seg") })
		require.NotEmpty(t, earlier)
		c.backUp("a")
		c.write("a", prod)
		memory.Fail = func(verb, key string) error {
			if verb == "GET" && slices.Contains(earlier, key) {
				t.Errorf("read %s", key)
			}
			return nil
		}

		c.mustRun(0, recoverAllArgs)
		c.mustRun(0, recoverAllArgs)
	})
}

func TestAnUntrustedLogDoesNotBlockARepeatedRecoveryOfTheSnapshot(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.signingKeys = nil

		c.mustRun(0, c.advised(c.mustRun(command.ExitFailed, recoverAllArgs), state.WithoutLog))
		require.Contains(t, c.mustRun(0, recoverAllArgs).output, "only the source's snapshots were checked")
	})
}

func TestLeavingOutAFormerEtcdKeepsTheOtherControlPlanesOfItsNamespace(t *testing.T) {
	withStandby(t, func(_ *testing.T, c *fakeStandby) {
		onParent := nameIn("a-dev", "kube")
		c.install("a-dev", withoutLog)
		c.hour += 7 * 24
		c.install("a", withoutLog)
		c.create("a", onParent)

		r := c.mustRun(command.ExitFailed, recoverAllArgs, "--dry-run")
		c.mustRun(0, c.advised(r, planning.LeaveOut), "--dry-run=false")
		c.requireNewest("a", onParent)
	})
}

func TestARehearsedControlPlaneThatIsExcludedMustBeDeleted(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.create("a", nameIn("a-dev", "kube"))
		c.mustRun(0, rehearseArgs)
		c.write("a", prod)

		r := c.mustRun(command.ExitFailed, recoverAllArgs, "--overwrite", "--exclude=a-dev")
		require.Contains(t, r.output,
			"kubectl delete --ignore-not-found tenantcontrolplane/kube "+
				"secret/kube-ca secret/kube-sa-certificate -n a-dev")
	})
}

// listCounter counts the lists that are not limited to a namespace or by labels.
type listCounter struct {
	client.Reader
	lists atomic.Int64
}

func (c *listCounter) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if len(opts) == 0 {
		c.lists.Add(1)
	}
	return c.Reader.List(ctx, list, opts...)
}

func TestAPlanAfterARehearsalListsTheClusterOnce(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install("a", withoutLog)
		c.install("b", withoutLog)
		c.mustRun(0, rehearseArgs)
		c.create("a", prod)
		c.create("b", nameIn("b", "prod"))

		counter := &listCounter{Reader: c}
		s := c.session(options{Full: true, AllNamespaces: true}, "", &outcome{})
		s.Reader = deps.Uncached{Reader: counter}
		_, err := s.Plan(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, 2, counter.lists.Load(), "DataStores and TenantControlPlanes")
	})
}
