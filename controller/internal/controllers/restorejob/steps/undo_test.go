package steps

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestTheUndoHasTheScopeOfItsRestore(t *testing.T) {
	prod := func(selection checkpoint.Selection) checkpoint.Options {
		return checkpoint.Options{ControlPlane: "a/prod", Prefix: "/a_prod/", Selection: selection}
	}
	twoNamespaces := checkpoint.Selection{OnlyNamespaces: []string{"shop", "blog"}, AddOnly: true}
	const start = "done. To undo the restore, run: kubectl cozy-etcd restore safety "

	for name, c := range map[string]struct {
		options checkpoint.Options
		changes checkpoint.Scope
		want    string
	}{
		"Replace":  {want: start + "--method=Replace -n a"},
		"a prefix": {options: checkpoint.Options{Prefix: "/app/"}, want: start + "--prefix=/app/ -n a"},
		"two namespaces": {
			options: prod(twoNamespaces),
			want:    start + "--control-plane=a/prod --only-namespace=shop,blog -n a",
		},
		"a type": {
			options: prod(checkpoint.Selection{OnlyResources: []string{"cm"}}),
			changes: checkpoint.Scope{Created: 1},
			want:    start + "--control-plane=a/prod --only-resource=cm -n a",
		},
		"a type with its new definition": {
			options: prod(checkpoint.Selection{OnlyResources: []string{"crd", "wd"}}),
			changes: checkpoint.Scope{Groups: []checkpoint.Group{
				{Resource: "widgets.example.com", Namespace: "shop", Created: 2},
				{Resource: "widgets.example.com", Namespace: "blog", Created: 1},
				{Resource: "customresourcedefinitions.apiextensions.k8s.io", Created: 1},
			}},
			want: start + "--control-plane=a/prod --only-resource=crd,widgets.example.com -n a",
		},
		"a namespace that did not exist": {
			options: prod(twoNamespaces),
			changes: checkpoint.Scope{Groups: []checkpoint.Group{{Resource: "namespaces", Created: 1}}},
			want:    "done. " + adviceNewSelection,
		},
		"added objects in and outside of a namespace": {
			options: prod(checkpoint.Selection{OnlyNamespaces: []string{"shop"}, OnlyResources: []string{"cm", "clusterroles"}, AddOnly: true}),
			changes: checkpoint.Scope{Groups: []checkpoint.Group{{Resource: "clusterroles", Created: 1}}},
			want:    "done. " + adviceAddedObjects,
		},
		"a prefix that had no keys": {
			options: checkpoint.Options{Prefix: "/app/"},
			changes: checkpoint.Scope{Created: 1, WasEmpty: true},
			want:    "done. " + adviceNewPrefix,
		},
		"an undelete": {
			options: prod(checkpoint.Selection{Undelete: checkpoint.Object{Type: "ns", Name: "shop"}}),
			want:    "done. " + adviceUndelete,
		},
		"no safety snapshot": {options: checkpoint.Options{SkipSafetySnapshot: true}, want: "done. " + adviceNoSafety},
		"a dry run":          {options: checkpoint.Options{DryRun: true}, want: "done"},
	} {
		rc := &Context{
			Tools:      &Tools{},
			Job:        &backupsv1alpha1.RestoreJob{Namespace: "a"},
			Checkpoint: &checkpoint.Checkpoint{Options: c.options, Findings: &checkpoint.Findings{Scope: &c.changes}},
		}
		rc.Uncached.Reader = fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(builder.Backup("a", "safety").Build()).Build()
		if !c.options.SkipSafetySnapshot {
			rc.Checkpoint.Safety = &checkpoint.SafetySnapshot{}
			rc.State.Safety.Backup = "safety"
		}
		require.Equal(t, c.want, rc.findUndo(t.Context()).AppendTo("done", "a", 1000), name)
	}
}

// The lock has no period of Cozystack's restore, so the change log seems to lead to a complete state.
func TestNoUndoLeadsBackIntoCozystacksUnfinishedRestore(t *testing.T) {
	const controlPlane = `[{"namespace":"a","name":"prod","uid":"1","halfRestored":%t}]`
	for _, halfRestored := range []bool{false, true} {
		base := builder.Backup("a", "base").Ready().
			WithDriverMetadata(backupsv1alpha1.MetadataControlPlanes, fmt.Sprintf(controlPlane, false)).Build()
		inLog := changelogstate.Base{LogID: "log", Revision: 10, Start: time.Unix(1000, 0)}
		base.Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: inLog.Annotation()}
		safety := builder.Backup("a", "safety").
			WithDriverMetadata(backupsv1alpha1.MetadataControlPlanes, fmt.Sprintf(controlPlane, halfRestored)).Build()
		c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(base, safety).Build()

		rc := &Context{
			Tools: &Tools{Common: depstest.New(c, &events.FakeRecorder{}, func() time.Time { return time.Unix(2000, 0) })},
			Job:   &backupsv1alpha1.RestoreJob{Namespace: "a"},
			Lock:  &lock.Lock{},
			Checkpoint: &checkpoint.Checkpoint{
				Options:     checkpoint.Options{ControlPlane: "a/prod", Prefix: "/a_prod/"},
				Application: "etcd",
				Findings:    &checkpoint.Findings{},
				Safety:      &checkpoint.SafetySnapshot{},
			},
		}
		rc.Checkpoint.Findings.ControlPlaneUID = "1"
		rc.Checkpoint.UndoRevision = 20
		rc.Checkpoints = &checkpoint.Store{Namespace: "system"}
		rc.State.Safety.Backup = safety.Name

		logs, _, err := changelogstate.Get(t.Context(), c, "system", "a", "etcd")
		require.NoError(t, err)
		logs, err = changelogstate.Save(t.Context(), c, logs)
		require.NoError(t, err)
		open := &changelogstate.Log{}
		open.Head.LogID = inLog.LogID
		open.Head.Revision = rc.Checkpoint.UndoRevision
		_, err = changelogstate.SetLogs(t.Context(), c, rc.Uncached, logs, changelogstate.Logs{Open: open})
		require.NoError(t, err)

		if undo := rc.findUndo(t.Context()); halfRestored {
			require.Equal(t, adviceHalfRestored, undo.Advice)
		} else {
			require.Equal(t, base.Name, undo.Backup)
		}
	}
}

func TestATargetSaysIfItsTimeIsThatOfAnEarlierRevision(t *testing.T) {
	cp := &checkpoint.Checkpoint{}
	cp.Source.Log = &location.LogPoint{Revision: 456, Recorded: 444, Time: time.Unix(0, 0)}
	require.NotContains(t, DescribeTarget(cp), "444", "the end of a log has a time of its own")
	cp.RecoveryRevision = 456
	require.Contains(t, DescribeTarget(cp), "revision 456 (the time is that of revision 444")
}
