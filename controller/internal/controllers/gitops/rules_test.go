package gitops

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

func TestMain(m *testing.M) {
	tabletest.Flip(Table)
	os.Exit(m.Run())
}

func healthy(edits ...func(*Observed)) Observed {
	s := Observed{Name: "etcd", HadData: true, Cluster: &Cluster{MetadataSynced: true, Started: true, Desired: 3, Ready: 3}}
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

func withNextStep(step Step) func(*Observed) { return func(s *Observed) { s.Cluster.Next = &step } }

func deleted(s *Observed) {
	s.Deleting = true
	s.HasFinalizer = true
	s.DeleteCluster = true
}

func restoring(s *Observed) { s.Restore = "RestoreJob" }

func withoutCluster(s *Observed) {
	s.Cluster = nil
	s.HadData = false
}

func specRefused(s *Observed)   { s.Refused = "no" }
func memberMissing(s *Observed) { s.Cluster.Ready = 2 }

func bootstrapTimedOut(s *Observed) {
	s.Cluster.BootstrapError = "too late"
	s.Cluster.Ready = 0
	s.Cluster.Started = false
}

var recordedFailure = &Request{Name: "r", Failed: true, Recorded: true}

var examples = []struct {
	name     string
	observed Observed
	rule     string
	verb     statemachine.Verb
	warning  bool
	// failedRequest is the request that the decision adds to the history.
	failedRequest string
}{
	{
		name:     "deleted after the policy changed to Keep",
		observed: healthy(deleted, func(s *Observed) { s.DeleteCluster = false }),
		rule:     "KeepCluster",
		verb:     statemachine.Do,
	},
	{
		name:     "deleted during a restore",
		observed: healthy(deleted, restoring),
		rule:     "AwaitRestoreToDelete",
		verb:     statemachine.Wait,
	},
	{
		name:     "deleted with its cluster",
		observed: healthy(deleted),
		rule:     "DeleteCluster",
		verb:     statemachine.Do,
	},
	{
		name:     "deleted while control planes use it",
		observed: healthy(deleted, func(s *Observed) { s.InUse = "1 control plane" }),
		rule:     "InUse",
		verb:     statemachine.Wait,
	},
	{
		name:     "deleted by a release that contains the cluster, which control planes use",
		observed: healthy(deleted, func(s *Observed) { s.ClusterInRelease, s.InUse = true, "1 control plane" }),
		rule:     "LeaveToRelease",
		verb:     statemachine.Do,
	},
	{
		name:     "deleted while its release cannot be read",
		observed: healthy(deleted, func(s *Observed) { s.ReleaseError = "timeout" }),
		rule:     "ReleaseUnreadable",
		verb:     statemachine.Wait,
	},
	{
		name:     "its cluster is being deleted",
		observed: healthy(deleted, func(s *Observed) { s.Cluster.Deleting = true }),
		rule:     "AwaitDeletion",
		verb:     statemachine.Wait,
	},
	{
		name:     "its cluster was deleted",
		observed: healthy(deleted, withoutCluster),
		rule:     "RemoveFinalizer",
		verb:     statemachine.Do,
	},
	{
		name:     "deleted with policy Keep",
		observed: healthy(func(s *Observed) { s.Deleting = true }),
		rule:     "Deleted",
		verb:     statemachine.Idle,
	},

	{
		name:     "an invalid annotation",
		observed: healthy(func(s *Observed) { s.Unreadable = "what?" }),
		rule:     "Unreadable",
		verb:     statemachine.Fail,
	},
	{
		name:     "policy Delete",
		observed: healthy(func(s *Observed) { s.DeleteCluster = true }),
		rule:     "AddFinalizer",
		verb:     statemachine.Do,
	},
	{
		name:     "policy changed to Keep",
		observed: healthy(func(s *Observed) { s.HasFinalizer = true }),
		rule:     "RemoveUnusedFinalizer",
		verb:     statemachine.Do,
	},
	{
		name:     "a restore with a cluster",
		observed: healthy(restoring),
		rule:     "AwaitRestore",
		verb:     statemachine.Wait,
	},
	{
		name:     "a restore that waits for Flux",
		observed: healthy(restoring, func(s *Observed) { s.RestoreAwaitsFlux = true }),
		rule:     "AwaitRestore",
		verb:     statemachine.Fail,
	},
	{
		name:     "a restore without a cluster",
		observed: healthy(withoutCluster, restoring),
		rule:     "AwaitRestore",
		verb:     statemachine.Wait,
	},

	{
		name:     "the cluster was deleted manually",
		observed: healthy(func(s *Observed) { s.Cluster = nil }),
		rule:     "ClusterDeleted",
		verb:     statemachine.Fail,
	},
	{
		name:     "an invalid first spec",
		observed: healthy(withoutCluster, specRefused),
		rule:     "NotCreated",
		verb:     statemachine.Fail,
	},
	{
		name:     "the first commit",
		observed: healthy(withoutCluster),
		rule:     "Create",
		verb:     statemachine.Do,
	},

	{
		name:     "the previous cluster is terminating",
		observed: healthy(func(s *Observed) { s.Cluster.Deleting = true }),
		rule:     "AwaitPreviousCluster",
		verb:     statemachine.Wait,
	},
	{
		name:     "an existing cluster",
		observed: healthy(func(s *Observed) { s.Cluster.MetadataSynced = false }),
		rule:     "SyncMetadata",
		verb:     statemachine.Do,
	},
	{
		name:     "a smaller volume",
		observed: healthy(func(s *Observed) { s.Shrinks = "no" }),
		rule:     "VolumeShrinks",
		verb:     statemachine.Fail,
	},
	{
		name:     "an immutable field",
		observed: healthy(specRefused),
		rule:     "NotChanged",
		verb:     statemachine.Fail,
	},
	{
		name:     "the first member did not start",
		observed: healthy(bootstrapTimedOut),
		rule:     "BootstrapFailed",
		verb:     statemachine.Fail,
	},
	{
		name:     "the first member started late",
		observed: healthy(bootstrapTimedOut, func(s *Observed) { s.Cluster.Ready = 3 }),
		rule:     "Current",
		verb:     statemachine.Succeed,
	},
	{
		name: "a failure that is not recorded yet",
		observed: healthy(withNextStep(Step{
			Written: true,
			Uniform: true,
			Request: &Request{Name: "r", Failed: true},
		})),
		rule:          "RecordFailure",
		verb:          statemachine.Wait,
		failedRequest: "r",
	},
	{
		name:     "a failure that changed no member",
		observed: healthy(withNextStep(Step{Written: true, Uniform: true, Request: recordedFailure})),
		rule:     "RollBack",
		verb:     statemachine.Do,
		warning:  true,
	},
	{
		name:     "a failure that changed a member",
		observed: healthy(withNextStep(Step{Written: true, Request: recordedFailure})),
		rule:     "RequestFailed",
		verb:     statemachine.Fail,
	},
	{
		name:     "a failure that was rolled back",
		observed: healthy(withNextStep(Step{Uniform: true, Request: recordedFailure})),
		rule:     "RequestFailed",
		verb:     statemachine.Fail,
	},
	{
		name:     "a member is missing",
		observed: healthy(memberMissing),
		rule:     "AwaitMembers",
		verb:     statemachine.Wait,
	},
	{
		name:     "a member is still to be removed",
		observed: healthy(func(s *Observed) { s.Cluster.Present = 4 }),
		rule:     "AwaitMembers",
		verb:     statemachine.Wait,
	},
	{
		name:     "the operator has not adopted the spec",
		observed: healthy(func(s *Observed) { s.Cluster.StaleTarget = "version" }),
		rule:     "AwaitMembers",
		verb:     statemachine.Wait,
	},
	{
		name:     "a new version while a member is missing",
		observed: healthy(memberMissing, withNextStep(Step{Upgrade: true})),
		rule:     "AwaitMembers",
		verb:     statemachine.Wait,
	},
	{
		name:     "a member restarts during an upgrade",
		observed: healthy(memberMissing, withNextStep(Step{Upgrade: true, Written: true})),
		rule:     "AwaitRequest",
		verb:     statemachine.Wait,
	},
	{
		name:     "more memory while a member is down",
		observed: healthy(memberMissing, withNextStep(Step{})),
		rule:     "WritePart",
		verb:     statemachine.Do,
	},
	{
		name:     "more memory",
		observed: healthy(withNextStep(Step{})),
		rule:     "WritePart",
		verb:     statemachine.Do,
	},
	{
		name:     "more members",
		observed: healthy(withNextStep(Step{NeedsRequest: true})),
		rule:     "CreateRequest",
		verb:     statemachine.Do,
	},
	{
		name:     "scaling in progress",
		observed: healthy(memberMissing, withNextStep(Step{NeedsRequest: true, Request: &Request{Name: "r"}})),
		rule:     "AwaitRequest",
		verb:     statemachine.Wait,
	},
	{
		name:     "scaling denied",
		observed: healthy(withNextStep(Step{NeedsRequest: true, Request: &Request{Name: "r", Failed: true}})),
		rule:     "RequestFailed",
		verb:     statemachine.Fail,
	},
	{
		name:     "a rollout in progress",
		observed: healthy(withNextStep(Step{Written: true, Request: &Request{Name: "r"}})),
		rule:     "AwaitRequest",
		verb:     statemachine.Wait,
	},
	{
		name:     "a rollout that needs manual approval",
		observed: healthy(withNextStep(Step{Written: true, Policy: "Manual"})),
		rule:     "AwaitRequest",
		verb:     statemachine.Wait,
	},
	{
		name:     "a rollout without a request yet",
		observed: healthy(withNextStep(Step{Written: true})),
		rule:     "AwaitRequest",
		verb:     statemachine.Wait,
	},
	{
		name:     "a migration without a BackupClass",
		observed: healthy(withNextStep(Step{NeedsRequest: true, NoBackupClass: "none"})),
		rule:     "NoBackupClass",
		verb:     statemachine.Fail,
	},
	{
		name:     "a migration with changes turned off",
		observed: healthy(withNextStep(Step{NeedsRequest: true, Policy: "Off"})),
		rule:     "AwaitRequest",
		verb:     statemachine.Wait,
	},
	{
		name: "a proposed migration",
		observed: healthy(withNextStep(Step{
			NeedsRequest: true,
			Request:      &Request{Name: "r", AwaitsApproval: true, Recreates: true},
		})),
		rule: "AwaitConfirmation",
		verb: statemachine.Fail,
	},
	{
		name: "a denied migration",
		observed: healthy(withNextStep(Step{
			NeedsRequest: true,
			Request:      &Request{Name: "r", AwaitsApproval: true, Recreates: true, Failed: true},
		})),
		rule: "RequestFailed",
		verb: statemachine.Fail,
	},
	{
		name:     "a reverted migration",
		observed: healthy(func(s *Observed) { s.Cluster.Obsolete = "r" }),
		rule:     "DeleteObsoleteRequest",
		verb:     statemachine.Do,
	},
	{
		name:     "a migration in progress",
		observed: healthy(restoring, func(s *Observed) { s.Recreating = "r" }),
		rule:     "AwaitRecreation",
		verb:     statemachine.Fail,
	},
	{
		name: "a migration after the old cluster was deleted",
		observed: healthy(withoutCluster, restoring, func(s *Observed) {
			s.Recreating = "r"
			s.Replaced = true
		}),
		rule: "AwaitRecreation",
		verb: statemachine.Wait,
	},
	{
		name:     "everything is rolled out",
		observed: healthy(),
		rule:     "Current",
		verb:     statemachine.Succeed,
	},
}

func TestDecide(t *testing.T) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			d := Table.Decide(e.observed)
			require.Equal(t, e.rule, d.Rule, "%s: %s", d.Reason, d.Message)
			require.Equal(t, e.verb, d.Verb)
			if d.Verb != statemachine.Idle {
				require.NotEmpty(t, d.Message)
				require.NotContains(t, d.Message, "%!")
				switch {
				case d.Verb == statemachine.Succeed:
					require.Equal(t, gitopsv1alpha1.Current, d.Detail.summary)
				case d.Verb == statemachine.Fail && !strings.HasPrefix(d.Rule, "Await"):
					require.Equal(t, gitopsv1alpha1.Failed, d.Detail.summary)
				default:
					require.NotEqual(t, gitopsv1alpha1.Current, d.Detail.summary)
					require.NotEqual(t, gitopsv1alpha1.Failed, d.Detail.summary)
				}
			}
		})
	}
}

func TestDecideSetsTheEffectsOfAFailedRequest(t *testing.T) {
	for _, e := range examples {
		d := Table.Decide(e.observed)
		require.Equal(t, e.warning, d.Detail.warning, e.name)
		require.Equal(t, e.failedRequest, d.Detail.failedRequest, e.name)
	}
}

func TestStatesPageListsTheRules(t *testing.T) {
	page := tabletest.Page(t, Table)
	for _, e := range examples {
		if d := Table.Decide(e.observed); !d.SkipStatus && d.Verb != statemachine.Idle {
			require.Contains(t, page, "| "+d.Reason+" |")
		}
	}
}
