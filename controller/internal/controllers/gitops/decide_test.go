package gitops

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine/tabletest"
)

func TestMain(m *testing.M) {
	tabletest.Flip(Table)
	os.Exit(m.Run())
}

func seen(edits ...func(*Seen)) Seen {
	s := Seen{Name: "etcd", Had: true, Cluster: &Cluster{Marked: true, Started: true, Wanted: 3, Ready: 3}}
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

func next(step Step) func(*Seen) { return func(s *Seen) { s.Cluster.Next = &step } }

func deleted(s *Seen)   { s.Deleting, s.Held, s.Deletes = true, true, true }
func restored(s *Seen)  { s.Restore = "RestoreJob" }
func without(s *Seen)   { s.Cluster, s.Had = nil, false }
func declined(s *Seen)  { s.Refused = "no" }
func missing(s *Seen)   { s.Cluster.Ready = 2 }
func abandoned(s *Seen) { s.Cluster.GaveUp, s.Cluster.Ready, s.Cluster.Started = "too late", 0, false }

var failed = &Request{Name: "r", Failed: true, Noted: true}

var examples = []struct {
	name string
	seen Seen
	row  string
	verb engine.Verb
}{
	{"deleted, and kept after all", seen(deleted, func(s *Seen) { s.Deletes = false }), "KeepCluster", engine.Do},
	{"deleted during a restore", seen(deleted, restored), "AwaitRestoreToDelete", engine.Wait},
	{"deleted with its cluster", seen(deleted), "DeleteCluster", engine.Do},
	{"deleted while control planes use it", seen(deleted, func(s *Seen) { s.InUse = "1 control plane" }), "InUse", engine.Wait},
	{"its cluster is going", seen(deleted, func(s *Seen) { s.Cluster.Deleting = true }), "AwaitDeletion", engine.Wait},
	{"its cluster is gone", seen(deleted, without), "LetGo", engine.Do},
	{"deleted, and its cluster stays", seen(func(s *Seen) { s.Deleting = true }), "Gone", engine.Rest},

	{"an annotation with a slip", seen(func(s *Seen) { s.Unclear = "what?" }), "Unclear", engine.Fail},
	{"the cluster shall go with it", seen(func(s *Seen) { s.Deletes = true }), "Hold", engine.Do},
	{"it shall not any more", seen(func(s *Seen) { s.Held = true }), "Unhold", engine.Do},
	{"a restore with the cluster there", seen(restored), "AwaitRestore", engine.Wait},
	{"a restore without one", seen(without, restored), "AwaitRestore", engine.Wait},

	{"somebody deleted the cluster", seen(func(s *Seen) { s.Cluster = nil }), "ClusterDeleted", engine.Fail},
	{"a spec that nobody takes", seen(without, declined), "NotCreated", engine.Fail},
	{"the first commit", seen(without), "Create", engine.Do},

	{"the former cluster is still going", seen(func(s *Seen) { s.Cluster.Deleting = true }), "AwaitFormerCluster", engine.Wait},
	{"a cluster that was there before", seen(func(s *Seen) { s.Cluster.Marked = false }), "Mark", engine.Do},
	{"a smaller volume", seen(func(s *Seen) { s.Shrinks = "no" }), "VolumeShrinks", engine.Fail},
	{"an immutable field", seen(declined), "NotChanged", engine.Fail},
	{"a first member that did not come up", seen(abandoned), "GaveUp", engine.Fail},
	{"one that came up after all", seen(abandoned, func(s *Seen) { s.Cluster.Ready = 3 }), "Current", engine.Succeed},
	{"a version that nobody has, and the status does not say so", seen(next(Step{Written: true, Shared: true, Request: &Request{Name: "r", Failed: true}})), "Note", engine.Wait},
	{"a version that nobody has", seen(next(Step{Written: true, Shared: true, Request: failed})), "Withdraw", engine.Do},
	{"one that a member has already", seen(next(Step{Written: true, Request: failed})), "RequestFailed", engine.Fail},
	{"one that was withdrawn", seen(next(Step{Shared: true, Request: failed})), "RequestFailed", engine.Fail},
	{"a member is still to come", seen(missing), "AwaitMembers", engine.Wait},
	{"a member is still to be removed", seen(func(s *Seen) { s.Cluster.Present = 4 }), "AwaitMembers", engine.Wait},
	{"the operator has not adopted the spec", seen(func(s *Seen) { s.Cluster.StaleTarget = "version" }), "AwaitMembers", engine.Wait},
	{"a new version, and a member is still to come", seen(missing, next(Step{Last: true})), "AwaitMembers", engine.Wait},
	{"a new version on its way, and a member is restarting", seen(missing, next(Step{Last: true, Written: true})), "AwaitRequest", engine.Wait},
	{"more memory for members that do not come up without", seen(missing, next(Step{})), "Write", engine.Do},
	{"more memory", seen(next(Step{})), "Write", engine.Do},
	{"more members", seen(next(Step{Asks: true})), "Ask", engine.Do},
	{"more members on their way", seen(missing, next(Step{Asks: true, Request: &Request{Name: "r"}})), "AwaitRequest", engine.Wait},
	{"a number of members that was denied", seen(next(Step{Asks: true, Request: &Request{Name: "r", Failed: true}})), "RequestFailed", engine.Fail},
	{"more memory on its way", seen(next(Step{Written: true, Request: &Request{Name: "r"}})), "AwaitRequest", engine.Wait},
	{"more memory when a person says so", seen(next(Step{Written: true, Mode: "Manual"})), "AwaitRequest", engine.Wait},
	{"more memory that nobody has asked for yet", seen(next(Step{Written: true})), "AwaitRequest", engine.Wait},
	{"another class, and no place for the data", seen(next(Step{Asks: true, Lacks: "none"})), "NoBackupClass", engine.Fail},
	{"another class where nothing is proposed", seen(next(Step{Asks: true, Mode: "Off"})), "AwaitRequest", engine.Wait},
	{"another class that is proposed", seen(next(Step{Asks: true, Request: &Request{Name: "r", Waits: true, Recreates: true}})), "AwaitConfirmation", engine.Fail},
	{"one that was denied", seen(next(Step{Asks: true, Request: &Request{Name: "r", Waits: true, Recreates: true, Failed: true}})), "RequestFailed", engine.Fail},
	{"one that was taken back", seen(func(s *Seen) { s.Cluster.Obsolete = "r" }), "Retract", engine.Do},
	{"one that is being brought", seen(restored, func(s *Seen) { s.Recreating = "r" }), "AwaitRecreation", engine.Fail},
	{"one whose former cluster is gone", seen(without, restored, func(s *Seen) { s.Recreating, s.Replaced = "r", true }), "AwaitRecreation", engine.Wait},
	{"all are there", seen(), "Current", engine.Succeed},
}

func TestDecide(t *testing.T) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			d := Table.Decide(e.seen)
			require.Equal(t, e.row, d.Row, "%s: %s", d.Reason, d.Message)
			require.Equal(t, e.verb, d.Verb)
			if d.Verb != engine.Rest {
				require.NotEmpty(t, d.Message)
				require.NotContains(t, d.Message, "%!")
				require.Equal(t, d.Verb == engine.Fail && !strings.HasPrefix(d.Row, "Await"), d.Detail == gitopsv1alpha1.Failed)
				require.Equal(t, d.Verb == engine.Succeed, d.Detail == gitopsv1alpha1.Current)
			}
		})
	}
}

func TestStatesPageListsTheTable(t *testing.T) {
	page := tabletest.Page(t, Table)
	for _, e := range examples {
		if d := Table.Decide(e.seen); !d.Quiet && d.Verb != engine.Rest {
			require.Contains(t, page, "| "+d.Reason+" |")
		}
	}
}
