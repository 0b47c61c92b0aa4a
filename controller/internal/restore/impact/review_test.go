package impact

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// fixture is a Backup of control plane a/kube and of the prefix /app, and the current state of a/kube.
type fixture struct {
	cp    checkpoint.Checkpoint
	facts database.Facts
	now   []kamajiv1alpha1.TenantControlPlane
}

func newFixture(prefix string, changes ...func(*fixture)) *fixture {
	s := &fixture{facts: database.Facts{Roots: map[string]int64{"a_kube": 9, "app": 1}, Kubernetes: []string{"a_kube"}}}
	s.cp.Prefix = prefix
	s.cp.TakenAt = metav1.NewTime(taken)
	s.cp.Origin = checkpoint.Origin{
		SameLineage:   true,
		ControlPlanes: []checkpoint.OriginControlPlane{{Name: "a/kube", UID: "1", Schema: "a_kube", DataStore: "ds", Version: "v1.33.1"}},
	}
	s.now = append(s.now, tenantControlPlane("a", "kube", taken.Add(-time.Hour), func(p *kamajiv1alpha1.TenantControlPlane) {
		p.UID = "1"
		p.Spec.DataStore = "ds"
		p.Status.Storage.DataStoreName = "ds"
		p.Spec.Kubernetes.Version = "v1.33.1"
	}))
	for _, change := range changes {
		change(s)
	}
	return s
}

func (s *fixture) survey() Survey {
	return NewSurvey(restoreJob(""), &s.cp, report.NewFindings(s.facts, report.Live{}), []string{"ds"}, s.now)
}

func TestWhichControlPlanesARestoreMayTouch(t *testing.T) {
	const (
		replace, all, named = "", checkpoint.RootPrefix, "/a_kube/"
		notNamed, moved     = backupsv1alpha1.ReasonControlPlaneNotNamed, backupsv1alpha1.ReasonControlPlaneMoved
	)
	type changes = []func(*fixture)
	otherUID := func(s *fixture) { s.now[0].UID = "2" }
	younger := func(s *fixture) { s.now[0].CreationTimestamp = metav1.NewTime(taken.Add(time.Second)) }
	withoutOrigin := func(s *fixture) { s.cp.Origin.ControlPlanes = nil }
	withoutUID := func(s *fixture) { s.cp.Origin.ControlPlanes[0].UID = "" }
	notListed := func(s *fixture) { s.cp.Origin.ControlPlanes = []checkpoint.OriginControlPlane{} }
	deleted := func(s *fixture) { s.now = nil }
	included := func(s *fixture) { s.cp.IncludeControlPlanes = []string{"kube"} }
	alone := func(s *fixture) { delete(s.facts.Roots, "app") }
	leaving := func(s *fixture) { s.now[0].Spec.DataStore = "other" }
	left := func(s *fixture) {
		s.now[0].Spec.DataStore = "other"
		s.now[0].Status.Storage.DataStoreName = "other"
	}
	arriving := func(s *fixture) { s.now[0].Status.Storage.DataStoreName = "other" }
	copying := func(s *fixture) { s.now[0].Status.Kubernetes.Version.Status = kamajiv1alpha1.VersionMigrating }
	override := func(s *fixture) {
		s.now[0].Spec.DataStoreOverrides = []kamajiv1alpha1.DataStoreOverride{{DataStore: "ds"}}
	}
	half := func(s *fixture) { s.cp.Origin.ControlPlanes[0].HalfRestored = true }
	for _, c := range []struct {
		name, prefix    string
		changes         changes
		skipped         bool
		reason, warning string
	}{
		{name: "unchanged", prefix: all},
		{name: "unchanged, Replace", prefix: replace},
		{name: "the UID counts, not the clock", prefix: all, changes: changes{younger}},
		{name: "recreated", prefix: all, changes: changes{otherUID}, skipped: true, warning: "predecessor of a/kube"},
		{name: "recreated, nothing else to restore", prefix: all, changes: changes{otherUID, alone}, skipped: true, reason: notNamed},
		{name: "recreated and named", prefix: named, changes: changes{otherUID}, warning: "restored into a/kube"},
		{name: "recreated and included", prefix: all, changes: changes{otherUID, included}, warning: "restored into a/kube"},
		{name: "recreated, another prefix is named", prefix: "/app/", changes: changes{otherUID}},
		{name: "recreated, Replace", prefix: replace, changes: changes{otherUID}, reason: notNamed},
		{name: "recreated and included, Replace", prefix: replace, changes: changes{otherUID, included}, warning: "restored into a/kube"},
		{name: "disaster recovery", prefix: replace, warning: "restored into a/kube",
			changes: changes{otherUID, func(s *fixture) { s.cp.Origin.SameLineage = false }}},
		{name: "older Backup, older control plane", prefix: all, changes: changes{withoutOrigin}},
		{name: "older Backup, younger control plane", prefix: all, changes: changes{withoutOrigin, younger}, skipped: true,
			warning: "predecessor"},
		{name: "imported older Backup", prefix: all, changes: changes{withoutUID, younger}, skipped: true, warning: "predecessor"},
		{name: "not on this etcd at the backup", prefix: all, changes: changes{notListed}, skipped: true, warning: "predecessor"},
		{name: "deleted", prefix: all, changes: changes{deleted}, skipped: true, warning: "uses the keys of a/kube"},
		{name: "deleted, Replace", prefix: replace, changes: changes{deleted}, warning: "uses the keys of /a_kube/ (a/kube)"},
		{name: "deleted, older Backup", prefix: all, changes: changes{deleted, withoutOrigin}, skipped: true, warning: "of /a_kube/"},
		{name: "deleted and named", prefix: named, changes: changes{deleted}},
		{name: "deleted and included", prefix: all, changes: changes{deleted, included}},
		{name: "moving away", prefix: named, changes: changes{leaving}, reason: moved},
		{name: "moving here", prefix: all, changes: changes{arriving}, skipped: true, warning: "migrating a/kube"},
		{name: "still being copied", prefix: named, changes: changes{copying}, reason: moved},
		{name: "moving, Replace", prefix: replace, changes: changes{leaving}, warning: "migrating a/kube"},
		{name: "moved", prefix: all, changes: changes{left, included}, skipped: true, warning: "a/kube moved"},
		{name: "moved, named by its prefix", prefix: named, changes: changes{left, withoutOrigin}, reason: moved},
		{name: "moved but for an override", prefix: named, changes: changes{left, override}, reason: moved},
		{name: "half restored", prefix: all, changes: changes{half, included}, skipped: true, warning: "half-restored state of a/kube"},
		{name: "half restored and named", prefix: named, changes: changes{half}, reason: backupsv1alpha1.ReasonBackupHalfRestored},
		{name: "half restored, Replace", prefix: replace, changes: changes{half}, warning: "half-restored state of a/kube"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newFixture(c.prefix, c.changes...)
			r := s.survey().Review(s.facts)
			if c.skipped {
				require.Equal(t, []string{named}, r.Skipped)
			} else {
				require.Empty(t, r.Skipped)
			}
			reason := ""
			if r.Refusal != nil {
				reason = r.Refusal.Reason
				require.Contains(t, r.Refusal.Message, "a/kube")
			}
			require.Equal(t, c.reason, reason)
			require.Equal(t, c.warning == "", len(r.Warnings) == 0, r.Warnings)
			require.Contains(t, strings.Join(checkpoint.Texts(r.Warnings), "\n"), c.warning)
			if c.reason == "" && len(r.Recreated) > 0 {
				require.Equal(t, checkpoint.CodePredecessorRestored, r.Warnings[0].Code)
			}
		})
	}
}

func TestAnUpgradeSinceTheBackupIsReported(t *testing.T) {
	for now, warns := range map[string]bool{"v1.34.0": true, "v1.32.9": true, "v1.33.5": false} {
		s := newFixture("/a_kube/", func(s *fixture) { s.now[0].Spec.Kubernetes.Version = now })
		text := report.Report{ControlPlanes: s.survey().ControlPlanes()}.Text()
		require.Contains(t, text, "Kubernetes version changed: a/kube (v1.33.1 in the Backup, "+now+" now)")
		require.Equal(t, warns, len(s.survey().Review(s.facts).Warnings) == 1, now)
	}
	older := newFixture("", func(s *fixture) { s.cp.Origin.ControlPlanes = nil })
	require.Equal(t, []string{"a/kube"}, older.survey().ControlPlanes().VersionUnknown.Names)
}

func TestOtherPrefixesAreNotDeletedControlPlanes(t *testing.T) {
	s := newFixture("", func(s *fixture) {
		s.facts.Roots["registry"] = 1
		s.facts.Roots["b_gone"] = 1
		s.facts.Kubernetes = []string{"a_kube", "b_gone", "registry"}
	})
	require.Equal(t, []string{"b_gone"}, s.survey().ControlPlanes().Deleted.Names)
}
