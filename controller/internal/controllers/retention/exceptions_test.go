package retention

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
)

func (s *fixture) patch(object client.Object, format string, args ...any) {
	s.Helper()
	patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, format, args...))
	require.NoError(s, s.Patch(s.Context(), object, patch))
}

// requireAnHourOfNotice expects that the Backup b1 is announced now, and is marked only after the notice period.
func (s *fixture) requireAnHourOfNotice() {
	s.Helper()
	require.Empty(s, s.converge())
	reason, message := s.condition()
	require.Equal(s, backupsv1alpha1.ReasonAnnounced, reason)
	require.Contains(s, message, "1 Backup to delete: b1")

	s.now = s.now.Add(retentionpolicy.NoticePeriod - time.Minute)
	require.Empty(s, s.converge())
	s.now = s.now.Add(time.Minute)
	require.Equal(s, []string{"b1"}, s.converge())
}

func TestEndingTheProtectionOfBasesIsAnnounced(t *testing.T) {
	annotatePlan := func(name, value string) func(*fixture) {
		return func(s *fixture) { s.patch(s.plan, `{"metadata":{"annotations":{"cozy-etcd.io/%s":%q}}}`, name, value) }
	}
	removeFromClass := func(s *fixture) {
		delete(s.class.Spec.Strategies[0].Parameters, "changeLog.retention")
		require.NoError(s, s.Update(s.Context(), s.class))
	}
	for name, edit := range map[string]func(*fixture){
		"a shorter value":            annotatePlan("changeLog.retention", "1d"),
		"the Plan unsets it":         annotatePlan("changeLog.retention", "0"),
		"the log is switched off":    annotatePlan("changeLog.enabled", "false"),
		"the class no longer has it": removeFromClass,
		"it is removed while another setting is invalid": func(s *fixture) {
			annotatePlan("changeLog.flushInterval", "often")(s)
			removeFromClass(s)
			require.Empty(s, s.enforce())
			annotatePlan("changeLog.flushInterval", "1m")(s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, map[string]string{
				"retention.maxCount":  "1",
				"changeLog.enabled":   "true",
				"changeLog.retention": "7d",
			})
			s.backups(2)
			setRetained := func(retained bool) {
				base := changelogstate.Base{LogID: "l", Retained: retained}
				s.patch(s.get("b1"), `{"metadata":{"annotations":{%q:%q}}}`,
					backupsv1alpha1.AnnotationChangeLog, base.Annotation())
			}
			setRetained(true)
			require.Empty(t, s.enforce())

			edit(s)
			setRetained(false)
			s.requireAnHourOfNotice()
		})
	}
}

func TestEndingTheWaitForAMirrorIsAnnounced(t *testing.T) {
	editSpec := func(spec string) func(*fixture, client.Object) {
		return func(s *fixture, m client.Object) { s.patch(m, `{"spec":%s}`, spec) }
	}
	for name, edit := range map[string]func(*fixture, client.Object){
		"a shorter wait":     editSpec(`{"primaryRetentionWait":"0"}`),
		"read-only":          editSpec(`{"readOnly":true}`),
		"another class":      editSpec(`{"backupClassNames":["other"]}`),
		"a shorter maxAge":   editSpec(`{"retention":{"maxAge":"1d"}}`),
		"the mirror is gone": func(s *fixture, m client.Object) { require.NoError(s, s.Delete(s.Context(), m)) },
		"the namespace loses its label": func(s *fixture, _ client.Object) {
			namespace := &corev1.Namespace{Name: s.namespace}
			s.patch(namespace, `{"metadata":{"labels":{"m":null}}}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, keepOne)
			s.r.Mirrors = true
			m := s.createMirror()
			s.backups(2)
			waiting := s.get("b1")
			record := mirroring.Record{Mirror: m.Name, State: mirrorv1alpha1.StatePending, HoldUntil: s.now.Add(7 * day)}
			mirroring.SetRecords(waiting, []mirroring.Record{record}, func(string) bool { return true })
			require.NoError(t, s.Update(t.Context(), waiting))
			require.Empty(t, s.enforce())

			edit(s, m)
			s.patch(waiting, `{"metadata":{"annotations":{%q:null}}}`, mirrorv1alpha1.AnnotationCopies)
			s.requireAnHourOfNotice()
		})
	}
}

// createMirror creates a BackupMirror that selects the namespace by its label m.
func (s *fixture) createMirror() *mirrorv1alpha1.BackupMirror {
	s.Helper()
	namespace := &corev1.Namespace{Name: s.namespace}
	s.patch(namespace, `{"metadata":{"labels":{"m":%q}}}`, s.namespace)

	m := &mirrorv1alpha1.BackupMirror{Name: s.namespace}
	m.Spec.NamespaceSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"m": s.namespace}}
	m.Spec.Encryption.Recipients = []mirrorv1alpha1.Recipient{"age1"}
	m.Spec.Destination.S3 = mirrorv1alpha1.S3{
		Endpoint:             "http://s3.example",
		Bucket:               "offsite",
		CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: "offsite"},
	}
	require.NoError(s, s.Create(s.Context(), m))
	s.Cleanup(func() { _ = s.Delete(context.Background(), m) })
	return m
}

func TestEndingADryRunIsAnnounced(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "1", "retention.dryRun": "true"})
	s.backups(2)
	require.Empty(t, s.enforce())
	s.annotate("cozy-etcd.io/retention.dryRun", "false")
	s.requireAnHourOfNotice()
}

func TestRemovingAPinIsAnnounced(t *testing.T) {
	s := newFixture(t, keepOne)
	s.backups(2)
	s.patch(s.get("b1"), `{"metadata":{"annotations":{%q:"false"}}}`, backupsv1alpha1.AnnotationRemove)
	require.Empty(t, s.enforce())
	s.patch(s.get("b1"), `{"metadata":{"annotations":{%q:null}}}`, backupsv1alpha1.AnnotationRemove)
	s.requireAnHourOfNotice()
}

func TestReleasingALineageIsAnnounced(t *testing.T) {
	s := newFixture(t, keepOne)
	earlier := s.lineage
	s.run("b1", s.now.Add(-day))
	s.replaceCluster(nil)
	s.run("b0", s.now)
	require.Empty(t, s.enforce())
	s.annotate(backupsv1alpha1.AnnotationReleaseLineages, earlier)
	s.requireAnHourOfNotice()
}

func TestAddingAPinOrDeletingAPinnedBackupDelaysNothing(t *testing.T) {
	s := newFixture(t, keepOne)
	s.backups(4)
	pin := func(name string) {
		s.patch(s.get(name), `{"metadata":{"annotations":{%q:"false"}}}`, backupsv1alpha1.AnnotationRemove)
	}
	pin("b3")
	require.Empty(t, s.converge())

	s.now = s.now.Add(retentionpolicy.NoticePeriod)
	pin("b2")
	require.NoError(t, s.Delete(t.Context(), s.get("b3")))
	require.Equal(t, []string{"b1"}, s.converge())
}

func TestAnyChangeOfTooManyExceptionsCountsAsTheEndOfOne(t *testing.T) {
	many := slices.Repeat([]string{fingerprint(backupPrefix, "b")}, maxFingerprints+1)
	require.NotEmpty(t, announcedExceptions{}.annotationWith(many[1:]))
	require.Empty(t, announcedExceptions{}.annotationWith(many))
	stored := announcedExceptions{digest: retentionpolicy.Digest(many)}
	require.False(t, protectionEnded(stored, many, nil))
	require.True(t, protectionEnded(stored, many[1:], nil))
}

func TestAnEditedAnnotationDoesNotHideTheEndOfAnException(t *testing.T) {
	s := newFixture(t, keepOne)
	s.backups(3)
	s.patch(s.get("b2"), `{"metadata":{"annotations":{%q:"false"}}}`, backupsv1alpha1.AnnotationRemove)
	require.Empty(t, s.converge())
	s.now = s.now.Add(retentionpolicy.NoticePeriod)

	s.patch(s.plan, `{"metadata":{"annotations":{%q:"b00000000"}}}`, backupsv1alpha1.AnnotationRetentionExceptions)
	s.patch(s.get("b2"), `{"metadata":{"annotations":null}}`)
	require.Empty(t, s.converge())

	s.now = s.now.Add(retentionpolicy.NoticePeriod)
	require.Equal(t, []string{"b1", "b2"}, s.converge())
	require.NoError(t, s.Get(t.Context(), client.ObjectKeyFromObject(s.plan), s.plan))
	require.Empty(t, s.plan.Annotations)
}
