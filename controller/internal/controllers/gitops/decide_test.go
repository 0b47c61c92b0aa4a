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

func seen(edits ...func(*Observed)) Observed {
	s := Observed{Name: "etcd", Had: true, Cluster: &Cluster{Marked: true, Started: true, Wanted: 3, Ready: 3}}
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

func next(step Step) func(*Observed) { return func(s *Observed) { s.Cluster.Next = &step } }

func deleted(s *Observed)  { s.Deleting, s.Held, s.Deletes = true, true, true }
func restored(s *Observed) { s.Restore = "RestoreJob" }
func without(s *Observed)  { s.Cluster, s.Had = nil, false }
func declined(s *Observed) { s.Refused = "no" }
func missing(s *Observed)  { s.Cluster.Ready = 2 }
func abandoned(s *Observed) {
	s.Cluster.GaveUp, s.Cluster.Ready, s.Cluster.Started = "too late", 0, false
}

var failed = &Request{Name: "r", Failed: true, Noted: true}

var examples = []struct {
	name string
	seen Observed
	row  string
	verb statemachine.Verb
}{
	{"deleted, and kept after all", seen(deleted, func(s *Observed) { s.Deletes = false }), "KeepCluster", statemachine.Do},
	{"deleted during a restore", seen(deleted, restored), "AwaitRestoreToDelete", statemachine.Wait},
	{"deleted with its cluster", seen(deleted), "DeleteCluster", statemachine.Do},
	{"deleted while control planes use it", seen(deleted, func(s *Observed) { s.InUse = "1 control plane" }), "InUse", statemachine.Wait},
	{"its cluster is going", seen(deleted, func(s *Observed) { s.Cluster.Deleting = true }), "AwaitDeletion", statemachine.Wait},
	{"its cluster is gone", seen(deleted, without), "LetGo", statemachine.Do},
	{"deleted, and its cluster stays", seen(func(s *Observed) { s.Deleting = true }), "Gone", statemachine.Idle},

	{"an annotation with a slip", seen(func(s *Observed) { s.Unclear = "what?" }), "Unclear", statemachine.Fail},
	{"the cluster shall go with it", seen(func(s *Observed) { s.Deletes = true }), "Hold", statemachine.Do},
	{"it shall not any more", seen(func(s *Observed) { s.Held = true }), "Unhold", statemachine.Do},
	{"a restore with the cluster there", seen(restored), "AwaitRestore", statemachine.Wait},
	{"a restore without one", seen(without, restored), "AwaitRestore", statemachine.Wait},

	{"somebody deleted the cluster", seen(func(s *Observed) { s.Cluster = nil }), "ClusterDeleted", statemachine.Fail},
	{"a spec that nobody takes", seen(without, declined), "NotCreated", statemachine.Fail},
	{"the first commit", seen(without), "Create", statemachine.Do},

	{"the former cluster is still going", seen(func(s *Observed) { s.Cluster.Deleting = true }), "AwaitFormerCluster", statemachine.Wait},
	{"a cluster that was there before", seen(func(s *Observed) { s.Cluster.Marked = false }), "Mark", statemachine.Do},
	{"a smaller volume", seen(func(s *Observed) { s.Shrinks = "no" }), "VolumeShrinks", statemachine.Fail},
	{"an immutable field", seen(declined), "NotChanged", statemachine.Fail},
	{"a first member that did not come up", seen(abandoned), "GaveUp", statemachine.Fail},
	{"one that came up after all", seen(abandoned, func(s *Observed) { s.Cluster.Ready = 3 }), "Current", statemachine.Succeed},
	{"a version that nobody has, and the status does not say so", seen(next(Step{Written: true, Shared: true, Request: &Request{Name: "r", Failed: true}})), "Note", statemachine.Wait},
	{"a version that nobody has", seen(next(Step{Written: true, Shared: true, Request: failed})), "Withdraw", statemachine.Do},
	{"one that a member has already", seen(next(Step{Written: true, Request: failed})), "RequestFailed", statemachine.Fail},
	{"one that was withdrawn", seen(next(Step{Shared: true, Request: failed})), "RequestFailed", statemachine.Fail},
	{"a member is still to come", seen(missing), "AwaitMembers", statemachine.Wait},
	{"a member is still to be removed", seen(func(s *Observed) { s.Cluster.Present = 4 }), "AwaitMembers", statemachine.Wait},
	{"the operator has not adopted the spec", seen(func(s *Observed) { s.Cluster.StaleTarget = "version" }), "AwaitMembers", statemachine.Wait},
	{"a new version, and a member is still to come", seen(missing, next(Step{Last: true})), "AwaitMembers", statemachine.Wait},
	{"a new version on its way, and a member is restarting", seen(missing, next(Step{Last: true, Written: true})), "AwaitRequest", statemachine.Wait},
	{"more memory for members that do not come up without", seen(missing, next(Step{})), "Write", statemachine.Do},
	{"more memory", seen(next(Step{})), "Write", statemachine.Do},
	{"more members", seen(next(Step{Asks: true})), "Ask", statemachine.Do},
	{"more members on their way", seen(missing, next(Step{Asks: true, Request: &Request{Name: "r"}})), "AwaitRequest", statemachine.Wait},
	{"a number of members that was denied", seen(next(Step{Asks: true, Request: &Request{Name: "r", Failed: true}})), "RequestFailed", statemachine.Fail},
	{"more memory on its way", seen(next(Step{Written: true, Request: &Request{Name: "r"}})), "AwaitRequest", statemachine.Wait},
	{"more memory when a person says so", seen(next(Step{Written: true, Mode: "Manual"})), "AwaitRequest", statemachine.Wait},
	{"more memory that nobody has asked for yet", seen(next(Step{Written: true})), "AwaitRequest", statemachine.Wait},
	{"another class, and no place for the data", seen(next(Step{Asks: true, Lacks: "none"})), "NoBackupClass", statemachine.Fail},
	{"another class where nothing is proposed", seen(next(Step{Asks: true, Mode: "Off"})), "AwaitRequest", statemachine.Wait},
	{"another class that is proposed", seen(next(Step{Asks: true, Request: &Request{Name: "r", Waits: true, Recreates: true}})), "AwaitConfirmation", statemachine.Fail},
	{"one that was denied", seen(next(Step{Asks: true, Request: &Request{Name: "r", Waits: true, Recreates: true, Failed: true}})), "RequestFailed", statemachine.Fail},
	{"one that was taken back", seen(func(s *Observed) { s.Cluster.Obsolete = "r" }), "Retract", statemachine.Do},
	{"one that is being brought", seen(restored, func(s *Observed) { s.Recreating = "r" }), "AwaitRecreation", statemachine.Fail},
	{"one whose former cluster is gone", seen(without, restored, func(s *Observed) { s.Recreating, s.Replaced = "r", true }), "AwaitRecreation", statemachine.Wait},
	{"all are there", seen(), "Current", statemachine.Succeed},
}

func TestDecide(t *testing.T) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			d := Table.Decide(e.seen)
			require.Equal(t, e.row, d.Rule, "%s: %s", d.Reason, d.Message)
			require.Equal(t, e.verb, d.Verb)
			if d.Verb != statemachine.Idle {
				require.NotEmpty(t, d.Message)
				require.NotContains(t, d.Message, "%!")
				require.Equal(t, d.Verb == statemachine.Fail && !strings.HasPrefix(d.Rule, "Await"), d.Detail == gitopsv1alpha1.Failed)
				require.Equal(t, d.Verb == statemachine.Succeed, d.Detail == gitopsv1alpha1.Current)
			}
		})
	}
}

func TestStatesPageListsTheTable(t *testing.T) {
	page := tabletest.Page(t, Table)
	for _, e := range examples {
		if d := Table.Decide(e.seen); !d.SkipStatus && d.Verb != statemachine.Idle {
			require.Contains(t, page, "| "+d.Reason+" |")
		}
	}
}
