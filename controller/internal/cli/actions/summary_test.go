package actions

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const undeleteShop = "undelete ns/shop --control-plane prod --name r"

var beforeDeletion = time.Date(2026, 11, 19, 14, 2, 0, 123456789, time.UTC)

// scriptedRestore is a restore whose jobs end at once, with a given report and final message.
type scriptedRestore struct {
	findings   report.Report
	message    string
	redirected bool
	// reportOwners are the ownerReferences of the report's ConfigMap.
	reportOwners []metav1.OwnerReference
	// dryRunRevision, if set, is the recovery target in the report of the dry run.
	dryRunRevision int64
	// answer is typed at the prompt of a terminal. If it is empty, the restore is confirmed.
	answer string
}

func plainUndelete() scriptedRestore {
	scope := &report.Scope{ControlPlane: "ns/prod", KeepsRunning: true}
	scope.Created = 4
	scope.Groups = []checkpoint.Group{
		{Resource: "namespaces", Created: 1},
		{Resource: "pods", Namespace: "shop", Created: 2},
	}
	return scriptedRestore{
		findings: report.Report{
			Backup:        "earlier",
			Recovery:      &report.Recovery{Time: beforeDeletion, Revision: 77},
			Scope:         scope,
			Compatibility: report.Compatibility{Compatible: true},
			Result: []checkpoint.Note{
				{Code: checkpoint.CodeOutcome, Text: "it is back"},
				{Code: checkpoint.CodeRecoveryTarget, Text: "Recovery target: 2026-11-19T14:01:58.5Z, revision 77"},
			},
		},
		message: "it is back. Recovery target: 2026-11-19T14:01:58.5Z, revision 77",
	}
}

func (s *scriptedRestore) endWithWarnings(warnings ...string) {
	for _, warning := range warnings {
		s.message += ". Warning: " + warning
		s.findings.Notes = append(s.findings.Notes, checkpoint.Note{Code: checkpoint.CodeWarning, Text: warning})
	}
}

// run answers the prompt, and returns all output.
func (s scriptedRestore) run(t *testing.T, args string) string {
	t.Helper()
	output, _ := s.runForExit(t, args)
	return output
}

func (s scriptedRestore) runForExit(t *testing.T, args string) (output string, code int) {
	t.Helper()
	endAtOnce := func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
		job := o.(*backupsv1alpha1.RestoreJob)
		job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
		job.Status.Message = s.message
		if checks := s.findings.Compatibility; !checks.Compatible {
			job.Status.Phase = backupsv1alpha1.RestoreJobFailed
			job.Status.Message = checks.Message
			job.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: checks.Reason}}
		}
		findings := s.findings
		if s.dryRunRevision > 0 && strings.Contains(string(job.Spec.Options.Raw), "dryRun") {
			findings.Recovery = &report.Recovery{Revision: s.dryRunRevision}
		}
		data, err := findings.Data()
		require.NoError(t, err)
		stored := &corev1.ConfigMap{ObjectMeta: named(report.ConfigMapName(job.Name)), Data: data}
		if s.reportOwners != nil && !strings.Contains(string(job.Spec.Options.Raw), "dryRun") {
			stored.OwnerReferences = s.reportOwners
		}
		require.NoError(t, c.Create(ctx, stored, opts...))
		return c.Create(ctx, job, opts...)
	}
	tenant := fleettest.NewTenant("ns")
	tenant.Log(backupsv1alpha1.ReasonChangeLogCurrent, 0)
	cluster := fleettest.Builder(tenant).WithInterceptorFuncs(interceptor.Funcs{Create: endAtOnce}).Build()

	stdin := strings.NewReader(cmp.Or(s.answer, "ns/etcd\n"))
	return executeWith(t, cluster, stdin, args, func(env *command.Env) {
		env.Interactive = s.answer != ""
		env.OnScreen = !s.redirected
		env.Now = func() time.Time { return beforeDeletion.Add(time.Minute) }
	})
}

func TestATerminalShowsASummaryOfAnUndelete(t *testing.T) {
	require.Equal(t, `Checking what would change…

This undeletes ns/shop in control plane prod on ns/etcd.
As of:     2026-11-19 14:02:00 UTC (60s ago)
Returns:   4 objects: pods (2), namespaces (1), 1 other
Lost:      nothing, because no existing object is updated or deleted
Downtime:  none
Created RestoreJob r.
RestoreJob r succeeded: it is back
`, plainUndelete().run(t, undeleteShop+" --yes"))
}

func TestATerminalAdvisesAgainstAnIncompleteUndelete(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Scope.Incomplete = true
	restore.findings.Scope.Suggestions = []checkpoint.Suggestion{{
		Selection:    checkpoint.Selection{Undelete: checkpoint.Object{Type: "namespaces", Name: "shop"}},
		RecoveryTime: text.ExactTime(beforeDeletion),
	}}

	beforePrompt, _, _ := strings.Cut(restore.run(t, undeleteShop), "to continue:")

	require.Contains(t, beforePrompt, "\nMissing:   some deleted objects do not return")
	require.Contains(t, beforePrompt, titleAtPrompt)

	withoutPrompt := restore.run(t, undeleteShop+" --yes --wait=false")
	require.Contains(t, withoutPrompt, titleInPlace)
}

func TestFlagsAndRedirectionShowTheFullReport(t *testing.T) {
	restore := plainUndelete()
	for _, flag := range []string{"--details", "--dry-run", "-o json"} {
		require.Contains(t, restore.run(t, undeleteShop+" "+flag), restore.findings.Text(), flag)
	}

	restore.redirected = true
	output := restore.run(t, undeleteShop)
	require.Regexp(t, "^Dry run of Backup", output)
	require.Contains(t, output, restore.findings.Text())
	require.Contains(t, output, restore.message)
}

func TestATerminalShowsEachWarningOnce(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Warnings = []string{"a disk is gone"}
	restore.endWithWarnings("a disk is gone", "an address has changed")

	beforePrompt, afterPrompt, _ := strings.Cut(restore.run(t, undeleteShop), "to continue:")

	require.Contains(t, beforePrompt, "\nWarning:   a disk is gone.\n")
	require.NotContains(t, afterPrompt, "a disk is gone")
	require.Contains(t, afterPrompt, "\nWarning:   an address has changed.\n")
}

func TestRedirectedOutputShowsEachWarningOnce(t *testing.T) {
	restore := plainUndelete()
	restore.redirected = true
	restore.findings.Warnings = []string{"a disk is gone"}
	restore.endWithWarnings("a disk is gone", "an address has changed")

	output := restore.run(t, undeleteShop)

	require.Equal(t, 1, strings.Count(output, "a disk is gone"), output)
	require.Contains(t, output, "revision 77\nWarning:   an address has changed.\n")
}

func TestAnUndeleteThatNeedsAPauseIsRepeatedWithOneMoreFlag(t *testing.T) {
	restore := plainUndelete()
	restore.redirected = true
	restore.findings.Compatibility = report.Compatibility{Reason: backupsv1alpha1.ReasonPauseNeeded, Message: "too big"}

	output := restore.run(t, "undelete cm/a -N shop --control-plane prod --yes")

	require.Contains(t, output, "too big")
	require.Contains(t, output, "undelete cm/a --control-plane=prod --object-namespace=shop --yes --pause-control-plane -n ns")
	require.NotContains(t, output, "Snapshot:")
}

func TestOnlyTimesToCopyKeepTheirFraction(t *testing.T) {
	option := checkpoint.Moment{RecoveryTime: text.ExactTime(beforeDeletion)}.Option()
	restore := plainUndelete()
	restore.findings.Warnings = []string{"it began at 2026-11-19T14:02:00.9Z", "use " + option}

	output := restore.run(t, undeleteShop)

	require.Contains(t, output, "it began at 2026-11-19 14:02:00 UTC.")
	require.Contains(t, output, option)
}

func TestTheResultNamesATargetThatDiffersFromTheSummary(t *testing.T) {
	restore := plainUndelete()
	restore.dryRunRevision = 7

	require.Contains(t, restore.run(t, undeleteShop), "Recovery target: 2026-11-19 14:01:58 UTC, revision 77")
}

func TestThePlainMessageIsPrintedUnlessTheReportHasTheJobsResult(t *testing.T) {
	for name, result := range map[string][]checkpoint.Note{
		"an earlier release": nil,
		"an earlier job":     {{Code: checkpoint.CodeOutcome, Text: "something else is back"}},
	} {
		restore := plainUndelete()
		restore.endWithWarnings("a disk is gone")
		restore.findings.Result = result
		if result != nil {
			restore.reportOwners = []metav1.OwnerReference{{Kind: "RestoreJob", UID: "earlier", Controller: new(true)}}
		}

		require.Contains(t, restore.run(t, undeleteShop), "revision 77. Warning: a disk is gone\n", name)
	}
}

func TestTheSummaryOfAnUndeleteAnnouncesAPause(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Scope.KeepsRunning = false
	restore.findings.Scope.WriteSeconds = 1
	restore.findings.Downtime = report.Downtime{Restores: 1, MedianSeconds: 40}

	output := restore.run(t, undeleteShop+" --pause-control-plane")

	require.Contains(t, output, "Downtime:  about 41s. The API servers are stopped meanwhile\n")
}

func TestTheFirstEstimateOfADowntimeIncludesTheShutdown(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Scope.KeepsRunning = false
	restore.findings.Scope.WriteSeconds = 1
	restore.findings.Scope.StartupSeconds = 20

	require.Contains(t, restore.run(t, "restore earlier --control-plane prod"), "Downtime:  about 26s\n")
}

func TestThePromptOffersARestoreWithoutDowntimeIfItWouldBeAccepted(t *testing.T) {
	const args = "restore earlier --control-plane prod --only-namespace shop"
	const offer = "can also run without downtime"
	restore := plainUndelete()
	restore.findings.Scope.KeepsRunning = false
	require.NotContains(t, restore.run(t, args), offer)

	restore.findings.Scope.PauseOptional = true
	for _, restore.redirected = range []bool{false, true} {
		require.Contains(t, restore.run(t, args), offer+`. For that, press Enter to cancel it.
  Running controllers then see a half-restored state for seconds, and may overwrite restored objects:
    kubectl cozy-etcd restore earlier --control-plane=prod --only-namespace=shop --pause-control-plane=false -n ns
Type the cluster's name`)
	}
	require.NotContains(t, restore.run(t, args+" --yes"), offer)
	require.NotContains(t, restore.run(t, args+" --pause-control-plane"), offer)

	restore.findings.Scope.KeepsRunning = true
	require.NotContains(t, restore.run(t, args), offer, "the control plane is at zero already")
}

func TestThePromptOfAReplaceOffersLiveIfTheUserHasNotChosen(t *testing.T) {
	const offer = "kubectl cozy-etcd restore earlier --to-revision=77 --method=Live -n ns\nType the cluster's name"
	const args = "restore earlier --to-revision 77"
	restore := scriptedRestore{findings: report.Report{Compatibility: report.Compatibility{Compatible: true}}}
	require.NotContains(t, restore.run(t, args), "Live")

	restore.findings.CanRestoreLive = true
	output := restore.run(t, args)
	require.Contains(t, output, offer)
	require.Contains(t, output, "The cluster is recreated", "Replace stays the default")
	for _, chosen := range []string{"--yes", "--method Replace", "--keep-old-volumes 72h"} {
		require.NotContains(t, restore.run(t, args+" "+chosen), "Live", chosen)
	}

	restore.findings.NoSafetySnapshot = &report.NoSafetySnapshot{Cause: "the live cluster has no quorum"}
	require.NotContains(t, restore.run(t, args), "Live")
}

func TestTheSummaryOfALiveRestoreNamesWhatIsDeleted(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Scope.Deleted = 3
	restore.findings.Scope.Groups[1].Deleted = 3

	output := restore.run(t, "restore earlier --control-plane prod")

	require.Contains(t, output, "Deletes:   3 objects: pods in shop (3)\nLost:      everything written")

	restore.findings.Scope.DeletedNames = []string{"pods/shop/a", "pods/shop/%s\x1b[2J"}
	output = restore.run(t, "restore earlier --control-plane prod")
	require.Contains(t, output, "(3)\n           pods/shop/a, pods/shop/%s\\x1b[2J and 1 more\nLost:")

	restore.redirected = true
	require.Contains(t, restore.run(t, "restore earlier --control-plane prod"), "\n  deletes pods/shop/a, ")
}

func TestTheSummaryOfAReplaceNamesWhatIsDeleted(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Scope = nil
	restore.findings.Created = &checkpoint.KeyCounts{}
	restore.findings.Deleted = &checkpoint.KeyCounts{Keys: 1, Names: []string{"/prod/configmaps/shop/good"}}

	for _, restore.redirected = range []bool{false, true} {
		require.Regexp(t, `Deletes:   1 key\n.* /prod/configmaps/shop/good\n`, restore.run(t, "restore earlier"))
	}
}

func TestThePromptAnnouncesNoStopOfAControlPlaneThatIsAtZero(t *testing.T) {
	restore := plainUndelete()
	for _, restore.redirected = range []bool{false, true} {
		for _, args := range []string{"restore earlier --control-plane prod", undeleteShop + " --pause-control-plane"} {
			output := restore.run(t, args)
			require.Contains(t, output, "Downtime:  none", args)
			require.NotContains(t, output, "stopped meanwhile", args)
		}
	}
}

func TestThePromptNamesTheControlPlanesThatALiveRestoreSkips(t *testing.T) {
	const args = "restore earlier --method Live"
	restore := plainUndelete()
	require.Contains(t, restore.run(t, args), "This restores all control planes on ns/etcd from")

	restore.findings.ControlPlanes.Skipped.Add("ns/new")
	require.Contains(t, restore.run(t, args), "This restores the control planes on ns/etcd, except ns/new, from")
}

func TestTheSafetySnapshotOfALiveRestoreHasLinesOfItsOwn(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Result = append(restore.findings.Result,
		checkpoint.Note{Code: checkpoint.CodeSafetySnapshot, Text: "It lacks a write"},
		checkpoint.Note{Code: checkpoint.CodeSafetyExpiry, Text: "It expires"})

	require.Regexp(t, "succeeded: it is back\nIt lacks a write.\nIt expires.\n$", restore.run(t, undeleteShop))
}

func TestTheRepeatedCommandOfAnUndeleteHasAnAbsoluteTime(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Compatibility = report.Compatibility{Reason: backupsv1alpha1.ReasonPauseNeeded, Message: "shop exists"}

	output := restore.run(t, undeleteShop+" --backup earlier --yes --to=-1m")

	require.Contains(t, output, "--to=2026-11-19T14:02:00Z --yes --pause-control-plane")
}

func TestTheSummaryOfAReplaceNamesItsRisks(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Scope = nil
	restore.findings.Live.Error = "no member answers"
	restore.findings.ControlPlanes.Affected.Add("ns/prod")
	restore.findings.ControlPlanes.Lost.Add("ns/new")

	output := restore.run(t, "restore earlier")

	require.Contains(t, output, "Affects:   control plane ns/prod\n")
	require.Regexp(t, "Warning: .* lose all their data.*: ns/new", output)
	require.Regexp(t, "Warning: .* cannot be undone", output)

	output = restore.run(t, "restore earlier --keep-old-volumes 72h")
	require.Regexp(t, "Warning: .* only the old volumes keep the current data", output)
}

func TestThePromptSaysThatThereIsNoSafetySnapshotAndWhatIsKept(t *testing.T) {
	for _, redirected := range []bool{false, true} {
		restore := plainUndelete()
		restore.redirected = redirected
		restore.findings.Scope = nil
		restore.findings.Live.Error = "no member answers"
		restore.findings.NoSafetySnapshot = &report.NoSafetySnapshot{Cause: "no quorum", KeptVolumes: 3, KeptSeconds: 259200}

		output := restore.run(t, "restore earlier")

		require.Regexp(t, "(?s)This restores.*No safety snapshot is taken: no quorum.* 3 old volumes for 72h", output)
		require.NotContains(t, output, "cannot be undone")
	}
}

func TestTheSummaryNamesALaterStateWithoutItsCommand(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Later = &report.LaterState{Time: beforeDeletion, Command: []string{"restore", "b", "--to=latest"}}

	output := restore.run(t, "restore earlier")

	require.Contains(t, output, "Later:     the change log has later changes")
	require.NotContains(t, output, "--to=latest")
}

func TestASummaryWithoutADryRunStillNamesTheLoss(t *testing.T) {
	output := plainUndelete().run(t, "restore earlier --skip-dry-run")

	require.Contains(t, output, "Lost:      everything written there since that time\nDowntime:  not estimated\n")
}

func TestATerminalShowsARefusalWithItsWarnings(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Warnings = []string{"a disk is gone"}
	restore.findings.Compatibility = report.Compatibility{
		Reason:  backupsv1alpha1.ReasonSelectionNotFound,
		Message: "shop exists",
	}

	output := restore.run(t, undeleteShop)

	require.Regexp(t, "(?s)a disk is gone.*shop exists.*Nothing was changed", output)
	require.NotContains(t, output, "Snapshot:")
}

func TestKeysOfOneControlPlaneShowItsPrefixOnce(t *testing.T) {
	keys := &checkpoint.KeyCounts{
		Keys:     3,
		Prefixes: []checkpoint.PrefixCount{{Prefix: "/a/pods", Keys: 2}, {Prefix: "/a/jobs", Keys: 1}},
	}
	require.Equal(t, "3 keys: pods (2), jobs (1), all below /a/", describeKeys(keys))

	keys.Keys++
	require.Equal(t, "4 keys: /a/pods (2), /a/jobs (1), 1 other", describeKeys(keys))

	keys.Prefixes = append(keys.Prefixes, checkpoint.PrefixCount{Prefix: "/b/pods", Keys: 1})
	require.Equal(t, "4 keys: /a/pods (2), /a/jobs (1), /b/pods (1)", describeKeys(keys))
}

func TestARepeatedUndeleteIsNoError(t *testing.T) {
	restore := plainUndelete()
	restore.findings.Compatibility = report.Compatibility{Reason: backupsv1alpha1.ReasonNotDeleted, Message: "shop exists"}

	output, code := restore.runForExit(t, undeleteShop)

	require.Equal(t, "Checking what would change…\n\nNothing was undeleted (NotDeleted): shop exists\n", output)
	require.Equal(t, command.ExitFailed, code)
}

func TestACancelledPromptIsNoError(t *testing.T) {
	restore := plainUndelete()
	restore.answer = "no\n"

	output, code := restore.runForExit(t, undeleteShop)

	require.Regexp(t, "Cancelled, .* Nothing was changed.\n$", output)
	require.Equal(t, command.ExitError, code)
}
