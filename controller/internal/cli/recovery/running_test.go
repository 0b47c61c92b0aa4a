package recovery

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

func TestAControlPlaneReturnsToItsOwnRunningEtcd(t *testing.T) {
	for _, logged := range []bool{withLog, withoutLog} {
		withStandby(t, func(t *testing.T, c *fakeStandby) {
			last := c.deleteTrial(logged)
			c.keepRunning("a")
			running := c.holds(prod)
			c.beforeCreate = func(client.Object) { t.Error("something was created unasked") }
			args := c.advised(c.runCommand("a", childArgs), planning.BringBack)

			for range 2 {
				r := c.runCommand("a", args)
				t.Log(r.output)
				require.Zero(t, r.code)
				require.NotContains(t, r.output, "left out")
			}

			require.Equal(t, last, c.holds(trial))
			require.Equal(t, running, c.holds(prod))
			require.Empty(t, c.restored)
			require.Empty(t, c.names(&backupsv1alpha1.PlanList{}))
			require.Len(t, c.names(&backupsv1alpha1.RestoreJobList{}), 1)
		})
	}
}

func TestNoReplacementIsPrintedIfOnlyAControlPlaneIsLost(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.deleteTrial(withLog)
		c.keepRunning("a")

		r := c.runCommand("a", childArgs)

		require.Contains(t, r.output, "To bring back a/trial, run")
		require.NotContains(t, r.output, "To replace the data of a/etcd, run")
	})
}

func TestARunningEtcdIsStillReplacedOnRequest(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.deleteTrial(withLog)
		c.keepRunning("a")

		c.mustRun(0, recoverAllArgs, "--overwrite", "--include-control-planes=a/trial")

		require.Equal(t, []string{"a"}, c.overwritten)
	})
}

func TestAControlPlaneReturnsToARecoveredEtcdWithItsLaterWrites(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.mustRun(0, recoverAllArgs)
		c.prefixes["a"][schemaFor(prod)] = prefixData{data: 99, created: 2}
		c.mustRun(0, recoverAllArgs)
		c.deleteControlPlane(prod)

		c.mustRun(0, recoverAllArgs, "--include-control-planes=a/prod")

		require.Equal(t, 99, c.holds(prod).data)
	})
}

func TestAMovedControlPlaneStaysWithItsRunningEtcdWhenANeighbourReturns(t *testing.T) {
	withStandby(t, func(_ *testing.T, c *fakeStandby) {
		neighbour := nameIn(childTenant, "main")
		c.install(parentTenant, withoutLog)
		c.create(parentTenant, childsFirst)
		c.install(childTenant, withoutLog)
		c.create(childTenant, neighbour)
		c.move(parentTenant, childsFirst)
		c.mustRun(0, recoverAllArgs)
		c.deleteControlPlane(neighbour)

		c.mustRun(0, recoverAllArgs, "--include-control-planes="+neighbour.String())

		c.requireNewest(childTenant, childsFirst)
		c.requireNewest(childTenant, neighbour)
	})
}

func TestAnEmptyReplacementOnALostEtcdIsAskedAbout(t *testing.T) {
	for _, logged := range []bool{withLog, withoutLog} {
		for _, choice := range []state.Purpose{state.UsePredecessor, state.UseSuccessor} {
			withStandby(t, func(t *testing.T, c *fakeStandby) {
				want := c.deleteTrial(logged)
				c.create("a", trial)
				if choice == state.UseSuccessor {
					want = c.newest("a").planes[trial]
				}

				r := c.mustRun(command.ExitFailed, recoverAllArgs, "--include-control-planes=a/trial")
				require.Empty(t, c.restored)
				c.mustRun(0, c.advised(r, choice))
				jobs := c.names(&backupsv1alpha1.RestoreJobList{})
				c.mustRun(0, c.advised(r, choice))
				c.mustRun(0, recoverAllArgs)

				require.Equal(t, want, c.holds(trial))
				c.requireNewest("a", prod)
				require.Equal(t, jobs, c.names(&backupsv1alpha1.RestoreJobList{}))
			})
		}
	}
}

func TestTheFirstCommandGivesAReturnedControlPlaneItsNewestData(t *testing.T) {
	for _, logged := range []bool{withLog, withoutLog} {
		withStandby(t, func(_ *testing.T, c *fakeStandby) {
			keys := c.deleteTrial(logged).uid
			c.arrive("a", trial, keys)
			c.etcds["a"].newUIDs = map[client.ObjectKey]string{trial: "returned"}
			c.write("a", trial)
			c.backUp("a")

			r := c.mustRun(command.ExitFailed, recoverAllArgs)
			c.mustRun(0, r.advice[0].Flags.Args())

			c.requireNewest("a", trial)
		})
	}
}

func TestAChildThatOnceHadItsOwnEtcdHasOneRow(t *testing.T) {
	for choice, etcd := range map[state.Purpose]string{state.UseLastEtcd: parentTenant, state.UseEarlierEtcd: childTenant} {
		withStandby(t, func(t *testing.T, c *fakeStandby) {
			c.patchMirror(`{"spec":{"readOnly":false}}`)
			c.useFormerEtcd(childsFirst)
			c.install(parentTenant, withoutLog)
			c.create(parentTenant, childsFirst)
			c.remove(parentTenant, childsFirst)

			asked := c.recoverChild(command.ExitFailed, childArgs)
			t.Log(asked.output)
			require.Equal(t, 1, strings.Count(asked.output, " first "))
			require.Empty(t, c.names(&backupsv1alpha1.BackupList{}))

			for _, args := range [][]string{c.advised(asked, choice), childArgs} {
				r := c.runCommand(childTenant, args)
				require.Zero(t, r.code, r.output)
				c.requireNewest(etcd, childsFirst)
			}
		})
	}
}

func TestAReturnDoesNotWarnOfAPredecessorsSecrets(t *testing.T) {
	p := newPlatform(t)
	p.storePlain("a", 1)
	p.succeedWith(report.Report{
		Result: []checkpoint.Note{{Code: checkpoint.CodeOutcome, Text: "restored"}},
		Notes: []checkpoint.Note{
			{Code: checkpoint.CodePredecessorRestored, Text: "a/prod gets the Secrets of a predecessor"},
			{Code: checkpoint.CodeWarning, Text: "a disk is gone"},
		},
	})

	require.Contains(t, p.recoverAll(0, options{Details: true}), "restored. Warning: a disk is gone")
}
