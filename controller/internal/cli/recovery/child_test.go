package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

const parentTenant = "tenant-a"

var (
	childsFirst  = nameIn("tenant-a-dev", "first")
	childsSecond = nameIn("tenant-a-dev", "second")
	childArgs    = []string{"--full", "--yes", "--mirror=offsite"}
)

func (c *fakeStandby) recoverChild(code int, args []string) result {
	c.t.Helper()
	r := c.runCommand(childsFirst.Namespace, args)
	require.Equal(c.t, code, r.code, r.output)
	require.Empty(c.t, c.restored, "the parent's etcd is not replaced")
	return r
}

func (c *fakeStandby) recoverChildUntilRestore() {
	c.beforeCreate = func(o client.Object) {
		if _, isRestore := o.(*backupsv1alpha1.RestoreJob); isRestore {
			c.interrupt()
		}
	}
	c.recoverChild(command.ExitInterrupted, childArgs)
}

// writeAndDelete returns the last state of a child's control plane.
func (c *fakeStandby) writeAndDelete(name client.ObjectKey) fakePlane {
	c.write(parentTenant, name)
	last := c.newest(parentTenant).planes[name]
	c.remove(parentTenant, name)
	return last
}

func TestADeletedChildReturnsWithItsLastState(t *testing.T) {
	for name, logged := range map[string]bool{"with a log": withLog, "without a log": withoutLog} {
		t.Run(name, func(t *testing.T) {
			withStandby(t, func(t *testing.T, c *fakeStandby) {
				former := nameIn(childsFirst.Namespace, "former")
				c.install(parentTenant, logged)
				c.create(parentTenant, former)
				c.remove(parentTenant, former)
				c.create(parentTenant, childsFirst)
				c.create(parentTenant, childsSecond)
				first := c.writeAndDelete(childsFirst)
				second := c.writeAndDelete(childsSecond)

				r := c.recoverChild(0, childArgs)
				require.Equal(t, first, c.holds(childsFirst))
				require.Equal(t, second, c.holds(childsSecond))
				require.Contains(t, r.output, "Plan: recover 2 control planes")
				require.Regexp(t, "former .* left out", r.output)
				require.Empty(t, c.names(&backupsv1alpha1.PlanList{}), "the parent's Plans are not the child's")

				c.backUp(parentTenant)
				c.recoverChild(0, childArgs)
				require.Len(t, c.names(&backupsv1alpha1.RestoreJobList{}), 2)
			})
		})
	}
}

func TestAChildsRunningControlPlaneIsOverwrittenOnlyOnRequest(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install(parentTenant, withLog)
		c.create(parentTenant, childsFirst)
		last := c.writeAndDelete(childsFirst)
		c.recoverChildUntilRestore()
		c.patchControlPlane(childsFirst, `{"spec":{"controlPlane":{"deployment":{"replicas":1}}}}`)

		r := c.recoverChild(command.ExitFailed, childArgs)
		require.Zero(t, c.holds(childsFirst).data)
		c.recoverChild(0, c.advised(r, planning.RestoreControlPlane))
		require.Equal(t, last, c.holds(childsFirst))
	})
}

func TestAChildsEmptyReplacementIsNotTakenForIt(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install(parentTenant, withLog)
		c.create(parentTenant, childsFirst)
		last := c.writeAndDelete(childsFirst)
		c.create(parentTenant, childsFirst)
		c.remove(parentTenant, childsFirst)

		r := c.recoverChild(command.ExitFailed, childArgs)
		require.Regexp(t, "tenant-a-dev +first .* needs a decision", r.output)
		require.NotRegexp(t, "not recovered|left out", r.output)
		c.recoverChild(0, c.advised(r, state.UsePredecessor))
		require.Equal(t, last, c.holds(childsFirst))
	})
}

func TestAChildsChosenStateStaysAccepted(t *testing.T) {
	for _, choice := range []state.Purpose{state.UsePredecessor, state.UseSuccessor} {
		withStandby(t, func(t *testing.T, c *fakeStandby) {
			c.install(parentTenant, withLog)
			for range 2 {
				c.create(parentTenant, childsFirst)
				c.writeAndDelete(childsFirst)
			}
			refused := c.recoverChild(command.ExitFailed, childArgs)
			c.recoverChild(0, c.advised(refused, choice))

			c.recoverChild(0, childArgs)

			require.Len(t, c.names(&backupsv1alpha1.RestoreJobList{}), 1, choice)
		})
	}
}

func TestAChildsApplicationReturnsAfterItsData(t *testing.T) {
	p := newPlatform(t)
	child := storedTenant("tenant-a-dev", "tenant-a", `{"host":"dev"}`)
	p.namespaces = []tenancy.Namespace{
		storedTenant("tenant-a", "tenant-a", `{"etcd":true}`), child, storedTenant("tenant-a-other", "tenant-a", "{}"),
	}
	document := withApplication(etcdApplication("{}"), child.Name, `{"dataStore":"tenant-a","dataStoreSchema":"1f0c"}`)
	p.store("tenant-a", "last", "l1", 1, document)
	p.apply(`{apiVersion: v1, kind: Namespace,
		metadata: {name: tenant-a, labels: {namespace.cozystack.io/etcd: tenant-a}}}`)
	p.startEtcd("tenant-a")
	p.onRestore = func(*backupsv1alpha1.RestoreJob) { p.created = append(p.created, "RestoreJob") }

	out := &outcome{}
	s := p.session(options{Full: true, Yes: true}, "", out)
	s.client = p
	s.Inventory.Namespace = child.Name
	s.Timeout = time.Millisecond // Nothing adopts the control plane.
	require.Error(t, s.run(t.Context()))

	require.Regexp(t, `^Tenant tenant-a/dev .*"host":"dev".*\nTenantControlPlane .*"replicas":0.*\nRestoreJob\n`+
		`KamajiControlPlane .*\nKubernetes tenant-a-dev/prod {"version":"v1.34"}$`, strings.Join(p.created, "\n"), &out.stderr)

	// This fake's restore leaves the annotation, by which a Backup knows that the data are missing.
	placeholder := &kamajiv1alpha1.TenantControlPlane{}
	require.NoError(t, p.Get(t.Context(), nameIn(child.Name, "kubernetes-prod"), placeholder))
	require.Equal(t, "recover", placeholder.Annotations[backupsv1alpha1.AnnotationAsleepFor])
}

func TestAReturnedChildIsBackedUp(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.patchMirror(`{"spec":{"readOnly":false}}`)
		c.install(parentTenant, withLog)
		c.create(parentTenant, childsFirst)
		last := c.writeAndDelete(childsFirst)
		c.add(&backupsv1alpha1.Plan{ObjectMeta: metaOf(parentTenant, "daily"), Spec: dailyPlan("primary").Spec})
		var backedUp []fakePlane
		c.beforeCreate = func(o client.Object) {
			if _, isBackup := o.(*backupsv1alpha1.BackupJob); isBackup {
				backedUp = append(backedUp, c.holds(childsFirst))
			}
		}

		c.recoverChild(0, childArgs)

		require.Equal(t, []fakePlane{last}, backedUp)
	})
}

// The controller takes a Backup as soon as a control plane has keys, which is before a child has its data.
func TestABackupDuringAChildsRecoveryDoesNotChangeItsState(t *testing.T) {
	for name, startsOver := range map[string]bool{"continued": false, "deleted again": true} {
		t.Run(name, func(t *testing.T) {
			withStandby(t, func(t *testing.T, c *fakeStandby) {
				c.install(parentTenant, withLog)
				c.create(parentTenant, nameIn(parentTenant, "sibling"))
				c.create(parentTenant, childsFirst)
				last := c.writeAndDelete(childsFirst)
				c.recoverChildUntilRestore()
				stopped := &kamajiv1alpha1.TenantControlPlane{}
				require.NoError(t, c.Get(t.Context(), childsFirst, stopped))
				c.etcds[parentTenant].planes[childsFirst] = fakePlane{uid: string(stopped.UID), halfRestored: true}
				c.backUp(parentTenant)
				if startsOver {
					c.deleteControlPlane(childsFirst)
				}

				c.recoverChild(0, childArgs)

				require.Equal(t, last, c.holds(childsFirst))
			})
		})
	}
}

func TestTheChoiceForOneOfAChildsControlPlanesRewindsNoOther(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install(parentTenant, withLog)
		c.create(parentTenant, childsSecond)
		c.create(parentTenant, childsFirst)
		first := c.writeAndDelete(childsFirst)
		c.create(parentTenant, childsFirst)
		second := c.writeAndDelete(childsSecond)
		c.remove(parentTenant, childsFirst)

		r := c.recoverChild(command.ExitFailed, childArgs)
		c.recoverChild(0, c.advised(r, state.UsePredecessor))

		require.Equal(t, first, c.holds(childsFirst))
		require.Equal(t, second, c.holds(childsSecond))
	})
}

func TestAChildReturnsFromTheLastCopyThatDescribesItsNamespace(t *testing.T) {
	for name, describe := range map[string]func([]tenancy.Namespace) []tenancy.Namespace{
		"it is gone": func(all []tenancy.Namespace) []tenancy.Namespace { return all[:1] },
		"it is being deleted": func(all []tenancy.Namespace) []tenancy.Namespace {
			all[1].Deleting = true
			all[1].Omitted = 1
			return all
		},
	} {
		t.Run(name, func(t *testing.T) {
			withStandby(t, func(t *testing.T, c *fakeStandby) {
				c.install(parentTenant, withoutLog)
				c.create(parentTenant, childsFirst)
				c.write(parentTenant, childsFirst)
				c.describe = describe
				c.backUp(parentTenant)
				last := c.writeAndDelete(childsFirst)

				c.recoverChild(0, childArgs)

				require.Equal(t, last, c.holds(childsFirst))
			})
		})
	}
}

func TestAChildWithAnEtcdOfItsOwnIsAskedAboutItsAncestorsEtcd(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.patchMirror(`{"spec":{"readOnly":false}}`)
		c.install(parentTenant, withoutLog)
		c.install(childsFirst.Namespace, withoutLog)
		c.create(parentTenant, childsFirst)

		r := c.runCommand(childsFirst.Namespace, childArgs)
		require.Equal(t, command.ExitFailed, r.code, r.output)
		require.Regexp(t, "tenant-a-dev +first .* needs a decision", r.output)

		r = c.runCommand(childsFirst.Namespace, c.advised(r, planning.LeaveOut))
		require.Zero(t, r.code, r.output)
		require.Regexp(t, "tenant-a-dev +first .* left out", r.output)
	})
}

func TestAChildsControlPlaneThatOnlyTheLogHasIsAskedAbout(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install(parentTenant, withLog)
		c.create(parentTenant, childsFirst)
		c.arrive(parentTenant, childsSecond, "new")
		first := c.writeAndDelete(childsFirst)
		c.remove(parentTenant, childsSecond)

		r := c.recoverChild(command.ExitFailed, childArgs)
		require.Contains(t, r.output, schemaFor(childsSecond)+": only the change log has it")
		require.Equal(t, first, c.holds(childsFirst))

		c.recoverChild(0, c.advised(r, planning.LeaveOut))
	})
}

func TestAChildsOnlyControlPlaneCanBeLeftOut(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.deleteChildUnmirrored()
		refused := c.recoverChild(command.ExitFailed, childArgs)

		r := c.recoverChild(0, c.advised(refused, planning.LeaveOut))

		require.Regexp(t, "first .* left out", r.output)
	})
}
