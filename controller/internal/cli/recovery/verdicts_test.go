package recovery

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

var trial = nameIn("a", "trial")

// deleteTrial deletes a running control plane beside prod, and then writes to prod. It returns the deleted state.
func (c *fakeStandby) deleteTrial(logged bool) fakePlane {
	c.install("a", logged)
	c.create("a", prod)
	c.create("a", trial)
	c.write("a", trial)
	last := c.newest("a").planes[trial]
	const publishesCA = true
	c.removeRunning("a", trial, publishesCA)
	c.write("a", prod)
	return last
}

func TestADeletedControlPlaneStaysOutAlthoughItsAPIServerWroteAgain(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.deleteTrial(withLog)

		r := c.mustRun(command.ExitFailed, recoverAllArgs)
		require.Empty(t, c.restored)
		c.mustRun(0, c.advised(r, planning.LeaveOut))
		c.mustRun(0, recoverAllArgs)

		c.requireNewest("a", prod)
		require.Empty(t, c.etcdOf(trial))
		require.False(t, c.mirrorIsReadOnly())
	})
}

func TestEachControlPlaneGetsItsOwnLastState(t *testing.T) {
	for name, logged := range map[string]bool{"with a log": withLog, "without a log": withoutLog} {
		t.Run(name, func(t *testing.T) {
			withStandby(t, func(t *testing.T, c *fakeStandby) {
				last := c.deleteTrial(logged)
				c.backUp("a")

				r := c.mustRun(command.ExitFailed, recoverAllArgs)
				c.mustRun(0, c.advised(r, planning.BringBack))
				c.mustRun(0, recoverAllArgs)

				c.requireNewest("a", prod)
				require.Equal(t, last, c.holds(trial))
				require.Len(t, c.names(&backupsv1alpha1.RestoreJobList{}), 2)
			})
		})
	}
}

func TestADeletedControlPlaneIsPlannedBeforeItsEtcdIsInstalled(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.deleteTrial(withLog)
		c.withoutEtcds = true

		r := c.mustRun(command.ExitFailed, recoverAllArgs, "--include-control-planes=a/trial")

		require.Contains(t, r.output, "install")
		require.Empty(t, c.restored)
	})
}

func TestAControlPlaneWaitsForUnreadableCopiesThatMayShowItsMove(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		moved := nameIn(childTenant, "prod")
		c.install(parentTenant, withoutLog)
		c.create(parentTenant, moved)
		c.install(childTenant, withoutLog)
		previousKey := c.identity
		c.rotateKey()
		c.create(childTenant, moved)
		c.identity = previousKey

		r := c.mustRun(command.ExitFailed, recoverAllArgs)

		require.Contains(t, r.output, "it may have moved to etcd "+childTenant)
		require.Empty(t, c.etcdOf(moved))
	})
}

func TestAnInterruptedReturnIsNotForgotten(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		last := c.deleteTrial(withLog)
		c.beforeCreate = func(o client.Object) {
			if o.GetName() == trial.Name {
				c.interrupt()
			}
		}
		c.mustRun(command.ExitInterrupted, recoverAllArgs, "--include-control-planes=a/trial")

		r := c.mustRun(command.ExitFailed, recoverAllArgs)
		require.True(t, c.mirrorIsReadOnly())
		c.mustRun(0, c.advised(r, planning.RestoreControlPlane))
		require.Equal(t, last, c.holds(trial))
	})
}

func TestAReturnWithoutApplyIsFinishedByThePrintedCommand(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		last := c.deleteTrial(withLog)

		r := c.mustRun(command.ExitFailed, []string{"-A", "--yes", "--mirror=offsite", "--include-control-planes=a/trial"})
		require.Contains(t, r.manifests, "replicas: 0")
		c.createFromGit("a", trial)
		c.mustRun(0, c.advised(r, planning.FinishReturn))

		require.Equal(t, last, c.holds(trial))
	})
}

func TestAControlPlaneCanBeLeftOutAndBroughtBackLater(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.create("a", sibling)

		c.mustRun(0, recoverAllArgs, "--exclude-control-planes=a/sibling")
		c.mustRun(0, recoverAllArgs)
		require.Empty(t, c.etcdOf(sibling))

		c.mustRun(0, recoverAllArgs, "--include-control-planes=a/sibling")
		c.requireNewest("a", sibling)
	})
}

func TestARecoveryWhoseNoteHasNoDecisionsIsFinished(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.deleteTrial(withLog)
		// An earlier release has accepted the deletion with --to, and noted only the end of the source.
		c.beforeCreate = func(o client.Object) {
			switch o.(type) {
			case *backupsv1alpha1.RestoreJob:
				note := `{"sourceEnd":"` + state.FormatSecond(c.newest("a").at) + `","newest":true}`
				o.SetAnnotations(map[string]string{state.AnnotationRecovery: note})
			case *unstructured.Unstructured:
				c.interrupt()
			}
		}
		c.mustRun(command.ExitInterrupted, recoverAllArgs, "--to=latest")

		c.mustRun(0, recoverAllArgs, "--to=latest")

		c.requireNewest("a", prod)
		require.Empty(t, c.etcdOf(trial))
		require.Len(t, c.names(&backupsv1alpha1.RestoreJobList{}), 1)
	})
}

func TestTwentyTenantsFitInto120Columns(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install("tenant-former", withoutLog)
		c.create("tenant-former", nameIn("tenant-former", "kubernetes-prod"))
		c.hour += 7 * 24
		for i := range 19 {
			etcd := fmt.Sprintf("tenant-shop%02d", i)
			c.install(etcd, withoutLog)
			c.create(etcd, nameIn(etcd, "kubernetes-prod"))
		}
		for _, etcd := range []string{"tenant-shop03", "tenant-shop11"} {
			c.create(etcd, nameIn(etcd, "kubernetes-trial"))
			c.remove(etcd, nameIn(etcd, "kubernetes-trial"))
		}
		for i := range 19 {
			c.backUp(fmt.Sprintf("tenant-shop%02d", i))
		}

		r := c.mustRun(command.ExitFailed, recoverAllArgs)
		t.Log(r.output)
		_, result, _ := strings.Cut(r.output, "RESULT")
		require.Equal(t, 3, strings.Count(result, "needs a decision"))
		require.Len(t, r.advice, 2)
		table, _, _ := strings.Cut(result, "\n\n")
		require.Equal(t, 22, strings.Count(table, "\n"), "one row for each control plane")
		require.Regexp(t, `serves, not protected(\n.*waits for a decision){2}(\n.*needs a decision){3}$`, table)
		withoutCommands, _, _ := strings.Cut(result, "\nTo ")
		for line := range strings.Lines(withoutCommands) {
			require.LessOrEqual(t, len(line), 120, line)
		}
		c.mustRun(0, c.advised(r, planning.LeaveOut))
	})
}

func TestADeletionThatOnlyASafetySnapshotShowsIsAskedAbout(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		last := c.deleteTrial(withLog)
		c.editManifest = func(m *backupstrategy.Manifest) { m.SafetyFor = "a-restore" }
		c.backUp("a")
		c.editManifest = nil
		c.write("a", prod)

		r := c.mustRun(command.ExitFailed, recoverAllArgs)
		c.mustRun(0, c.advised(r, planning.BringBack))

		require.Equal(t, last, c.holds(trial))
	})
}

func TestASnapshotWithoutAListDeletesNoControlPlane(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install("a", withoutLog)
		c.create("a", prod)
		c.write("a", prod)
		c.editManifest = func(m *backupstrategy.Manifest) { m.ControlPlanes = nil }
		c.backUp("a")
		c.editManifest = nil

		r := c.mustRun(0, recoverAllArgs)

		require.Contains(t, r.output, "does not record its control planes")
		c.requireNewest("a", prod)
	})
}

func TestAnUpgradeThatOnlyTheManifestShowsIsReported(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	document := withControlPlane(none, "a", "kube", `{"dataStore":"a","kubernetes":{"version":"v1.33.1"}}`)
	f.store("a", "last", "l1", 1, document, func(m *backupstrategy.Manifest) {
		m.ControlPlanes[0].KubernetesVersion = "v1.34.0"
	})

	out := f.run(command.ExitFailed, options{DryRun: true}, "")

	require.Contains(t, out.stderr.String(), "it was upgraded to Kubernetes v1.34.0")
}

func TestAControlPlaneThatRunsOnTheEtcdCannotBeLeftOut(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.create("a", sibling)
		c.keepRunning("a")

		r := c.mustRun(command.ExitFailed, recoverAllArgs, "--overwrite", "--exclude-control-planes=a/sibling")

		require.Contains(t, r.output, "a/sibling is excluded, but runs on it")
		require.Contains(t, r.output, "tenantcontrolplane/sibling")
		require.Empty(t, c.restored)
	})
}

func TestARunningControlPlaneOfAnExcludedNamespaceGetsAWarning(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.create("a", nameIn("a-dev", "kube"))
		c.keepRunning("a")

		r := c.mustRun(0, recoverAllArgs, "--overwrite", "--exclude=a-dev", "--dry-run")

		require.Contains(t, r.output, "a-dev/kube is in an excluded namespace, but runs on this etcd")
	})
}

func TestTheLaterDataOfAnAcceptedDeletionAreNamed(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.deleteTrial(withLog)
		c.arrive("a", trial, "recreated")

		r := c.mustRun(0, recoverAllArgs, "--to=latest")

		require.Contains(t, r.output, "a/trial is left out, but its key prefix was in use again")
	})
}

func TestARehearsalLeavesNothingOutOfTheRecovery(t *testing.T) {
	withStandby(t, func(_ *testing.T, c *fakeStandby) {
		c.deleteTrial(withLog)
		c.mustRun(0, rehearseArgs, "--exclude-control-planes=a/prod,a/trial")

		r := c.mustRun(command.ExitFailed, recoverAllArgs)
		c.mustRun(0, c.advised(r, planning.LeaveOut))

		c.requireNewest("a", prod)
	})
}

func TestAControlPlaneWhoseMoveOnlyALogShowsDoesNotStartWithOldData(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		moved := nameIn(childTenant, "prod")
		c.install(parentTenant, withLog)
		c.create(parentTenant, moved)
		c.install(childTenant, withLog)
		c.arrive(childTenant, moved, "moved")

		r := c.mustRun(command.ExitFailed, recoverAllArgs)

		require.Contains(t, r.output, "it may have moved to etcd "+childTenant)
		require.Empty(t, c.etcdOf(moved))
		require.True(t, c.mirrorIsReadOnly())

		c.mustRun(0, c.advised(r, planning.LeaveOut))
		c.requireNewest(parentTenant, moved)
	})
}

func TestAControlPlaneThatASnapshotWithoutAListLacksDoesNotStart(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.install("a", withoutLog)
		c.create("a", prod)
		c.remove("a", prod)
		c.editManifest = func(m *backupstrategy.Manifest) { m.ControlPlanes = nil }
		c.backUp("a")

		r := c.mustRun(command.ExitFailed, recoverAllArgs)

		require.Contains(t, r.output, "a/prod: it was deleted after the snapshot of")
		require.Empty(t, c.etcdOf(prod))
	})
}

func TestACopyFromDuringADeletionKeepsItsLaterPlans(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		c.startProd()
		c.describe = func(all []tenancy.Namespace) []tenancy.Namespace {
			all[0].Deleting = true
			all[0].Plans[0].Name = "later"
			return all
		}
		c.backUp("a")
		c.describe = nil

		c.mustRun(0, recoverAllArgs)

		require.ElementsMatch(t, []string{"a/later", "a/to-primary"}, c.names(&backupsv1alpha1.PlanList{}))
	})
}

func TestACopyFromAfterAControlPlanesDeletionDoesNotHideItsPlan(t *testing.T) {
	withStandby(t, func(t *testing.T, c *fakeStandby) {
		name := nameIn("a", "kubernetes-prod")
		plan := dailyPlan("primary")
		plan.Name = "of-application"
		plan.Spec.ApplicationRef.Kind = cozystack.KindKubernetes
		plan.Spec.ApplicationRef.Name = "prod"
		c.install("a", withoutLog)
		c.describe = func(all []tenancy.Namespace) []tenancy.Namespace {
			all[0].Plans = append(all[0].Plans, plan)
			return all
		}
		c.create("a", name)
		c.describe = nil
		listed := c.newest("a").listing("a")
		c.remove("a", name)
		c.editManifest = func(m *backupstrategy.Manifest) { m.ControlPlanes = listed }
		c.backUp("a")
		c.editManifest = nil

		c.mustRun(0, recoverAllArgs)

		require.Contains(t, c.names(&backupsv1alpha1.PlanList{}), "a/of-application")
	})
}
