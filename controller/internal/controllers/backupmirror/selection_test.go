package backupmirror

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestSelection(t *testing.T) {
	type (
		backup = backupsv1alpha1.Backup
		spec   = mirrorv1alpha1.BackupMirrorSpec
	)
	class := &backupsv1alpha1.BackupClass{Name: "gold"}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{{
		Application: backupsv1alpha1.ApplicationSelector{Kind: "Etcd"}, StrategyRef: backupstrategy.StrategyRef("s3"),
	}}
	namespace := &corev1.Namespace{Name: "a", Labels: map[string]string{"tier": "1"}}
	fakeCache := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(class, namespace).Build()
	r := &Reconciler{
		Client: fakeCache,
		Cached: deps.Cached{Reader: fakeCache},
		Now:    func() time.Time { return now }}
	tier := func(value string) spec {
		return spec{NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"tier": value}}}
	}
	pending := mirroring.Record{Mirror: "m", State: mirrorv1alpha1.StatePending, Since: now, HoldUntil: now.Add(7 * day)}
	waited := mirroring.Record{Mirror: "m", State: mirrorv1alpha1.StateLimited, Since: now.Add(-day), HoldUntil: now}
	copied := mirroring.Record{Mirror: "m", State: mirrorv1alpha1.StateCopied, Stored: mirror.Stored{Name: nameOf("l", 0)}}
	tooOld := mirroring.Record{Mirror: "m", State: mirrorv1alpha1.StateExpired, MaxAge: "30d"}
	failed := func(b *backup) { b.Status.Phase = backupsv1alpha1.BackupFailed }
	gold := spec{BackupClassNames: []string{"gold"}}
	for name, c := range map[string]struct {
		spec      spec
		edit      func(*backup)
		old, want mirroring.Record
	}{
		"everything by default":        {want: pending},
		"a selected namespace":         {spec: tier("1"), want: pending},
		"another namespace":            {spec: tier("2"), old: pending},
		"the class, by its strategy":   {spec: gold, want: pending},
		"another strategy":             {spec: gold, edit: func(b *backup) { b.Spec.StrategyRef.Name = "other" }},
		"another recorded class":       {spec: gold, edit: func(b *backup) { b.Annotations[backupsv1alpha1.AnnotationBackupClass] = "tin" }},
		"another kind of application":  {edit: func(b *backup) { b.Spec.StrategyRef.Kind = "Velero" }},
		"read-only":                    {spec: spec{ReadOnly: true}, old: pending},
		"imported":                     {edit: func(b *backup) { b.Labels[backupsv1alpha1.LabelImported] = "true" }},
		"damaged before its copy":      {edit: failed, old: pending},
		"damaged after its copy":       {edit: failed, old: copied, want: copied},
		"copied, no longer selected":   {spec: tier("2"), old: copied, want: copied},
		"the wait does not start over": {spec: spec{PrimaryRetentionWait: "1d"}, old: waited, want: waited},
		"an invalid selector":          {spec: tier("not a label"), old: waited, want: waited},
		"an invalid wait":              {spec: spec{PrimaryRetentionWait: "1 month"}, old: waited, want: waited},
		"expired":                      {spec: spec{Retention: &mirrorv1alpha1.Retention{MaxAge: "30d"}}, old: tooOld, want: tooOld},
		"expired, then kept longer":    {spec: spec{Retention: &mirrorv1alpha1.Retention{MaxAge: "1y"}}, old: tooOld, want: pending},
	} {
		b := &backup{Namespace: "a", Labels: map[string]string{}, Annotations: map[string]string{}}
		b.Spec.ApplicationRef.Kind = "Etcd"
		b.Spec.StrategyRef = backupstrategy.StrategyRef("s3")
		b.Status.Phase = backupsv1alpha1.BackupReady
		if c.edit != nil {
			c.edit(b)
		}
		mirrors := []mirrorv1alpha1.BackupMirror{{Name: "m", Spec: c.spec}}
		got, err := r.reselect(t.Context(), b, []mirroring.Record{c.old}, mirrors)
		require.NoError(t, err, name)
		if c.want.State == "" {
			require.Empty(t, got, name)
		} else {
			require.Equal(t, []mirroring.Record{c.want}, got, name)
		}
	}
}

// The mirror's key is mistyped, or its objects are hidden. Only the download for the new copy shows that the primary object is gone too.
func TestABackupKeepsACopyThatCannotBeWrittenAgain(t *testing.T) {
	copied := mirroring.Record{Mirror: "m", State: mirrorv1alpha1.StateCopied, MissingKeys: 1, Stored: mirror.Stored{
		Name: nameOf("l", 0), Manifest: mirror.Object{Version: "locked"},
	}}
	for _, state := range []string{mirrorv1alpha1.StatePending, mirrorv1alpha1.StateDamaged, mirrorv1alpha1.StateLimited} {
		b := builder.Backup("a", "b").Ready().Build()
		mirroring.SetRecords(b, []mirroring.Record{copied}, func(string) bool { return true })
		m := &mirrorv1alpha1.BackupMirror{Name: "m"}
		fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(b, m).Build()
		r := &Reconciler{Common: depstest.New(fakeAPI, nil, func() time.Time { return now })}
		key := client.ObjectKeyFromObject(b)

		require.NoError(t, r.setRecord(t.Context(), b, mirroring.Record{Mirror: "m", State: state}))
		require.NoError(t, fakeAPI.Get(t.Context(), key, b))
		require.Equal(t, state, b.Labels[mirrorv1alpha1.LabelMirror])
		require.Empty(t, mirroring.CopiesOf(b))

		b.Status.Phase = backupsv1alpha1.BackupFailed
		require.NoError(t, fakeAPI.Update(t.Context(), b))
		require.NoError(t, r.Select(t.Context(), key))
		require.NoError(t, fakeAPI.Get(t.Context(), key, b))
		require.Equal(t, []mirroring.Record{copied}, mirroring.CopiesOf(b), state)
	}
}
