package liverestore

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const day = 24 * time.Hour

// The test has its own controller, because it moves the clock of retention.
func TestTheOldestMomentOfATrimmedLogIsRestored(t *testing.T) {
	stage.Controller(t, platform)
	t.Cleanup(func() { require.NoError(t, platform.SetRetentionClock(0)) })
	tenant := stage.Application(t, platform, "trimmed")
	l := startLog(t, tenant)
	plan := &backupsv1alpha1.Plan{Namespace: l.Namespace, Name: "continuous"}
	l.patch(plan, `{"metadata":{"annotations":{"cozy-etcd.io/changeLog.retention":"1d"}}}`)

	first := l.awaitBackup("the first base", isBase)
	beforeSecond := l.write("/app", "old", 5)
	l.awaitLogged(beforeSecond)
	atSecond := l.keys()
	second := l.takeBase(plan, "second")
	last := l.write("/app", "new", 8)
	atLast := l.keys()
	l.awaitLogged(last)

	// A new mirror copies the log at once, and afterwards only at intervals.
	offsite := l.startMirror()
	require.Eventually(t, func() bool {
		copied := l.segmentsIn(offsite.Store, "")
		return mentionsRevision(copied, beforeSecond) && mentionsRevision(copied, last)
	}, stepTimeout, harness.Poll, "the mirror has the log")
	primary := "example/" + l.Namespace + "/"
	segments := l.segmentsIn(l.S3, primary)
	copiedSegments := l.segmentsIn(offsite.Store, "")

	t.Log("the first base expires, and an hour later its log is deleted")
	passTime := func(ahead time.Duration, what string, done func() bool) {
		require.NoError(t, platform.SetRetentionClock(ahead))
		require.Eventually(t, func() bool {
			l.patch(plan, `{"metadata":{"annotations":{"example.org/reconcile":"%d"}}}`, time.Now().Unix())
			return done()
		}, stepTimeout, harness.Poll, what)
	}
	passTime(2*day, "it has expired", func() bool { return strings.Contains(l.baseAnnotation(first), `"expires"`) })
	require.Subset(t, l.segmentsIn(l.S3, primary), segments)
	passTime(2*day+2*time.Hour, "it is no base any more", func() bool { return l.baseAnnotation(first) == "" })
	require.NotContains(t, l.segmentsIn(l.S3, primary), segments[0])

	t.Log("the mirror deletes its copy of that log")
	require.NoError(t, platform.SetRetentionClock(11*day))
	l.patch(offsite.BackupMirror, `{"spec":{"dailyLimit":1000}}`)
	require.Eventually(t, func() bool {
		return !slices.Contains(l.segmentsIn(offsite.Store, ""), copiedSegments[0])
	}, stepTimeout, harness.Poll, "the mirror is trimmed")

	oldest := l.oldestMomentShown(plan)
	restoreBothEnds := func(from string) (message string) {
		options := map[string]any{"prefix": "/app", "safetySnapshot": false, "recoveryTime": oldest}
		l.restore("oldest-"+from, second, backupsv1alpha1.ReasonSucceeded, options)
		require.Empty(t, atSecond.Diff(l.keys()))

		options = map[string]any{"prefix": "/app", "safetySnapshot": false, "recoveryRevision": last}
		message = l.restore("later-"+from, second, backupsv1alpha1.ReasonSucceeded, options)
		require.Empty(t, atLast.Diff(l.keys()))
		return message
	}
	require.NotContains(t, restoreBothEnds("primary"), "BackupMirror")

	stored, err := l.S3.List(t.Context(), primary)
	require.NoError(t, err)
	for _, key := range stored {
		require.NoError(t, l.S3.Delete(t.Context(), key))
	}
	require.Contains(t, restoreBothEnds("mirror"), "BackupMirror")
}

func (l logged) patch(object client.Object, format string, args ...any) {
	patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, format, args...))
	require.NoError(l.t, l.Client.Patch(l.t.Context(), object, patch))
}

// startMirror starts a mirror that deletes its copies after ten days, and that restores can read.
func (l logged) startMirror() *stage.Mirror {
	offsite := stage.StartMirror(l.t, platform, l.Namespace)
	credentials := &corev1.Secret{Namespace: harness.SystemNamespace, Name: offsite.Name}
	l.patch(credentials, `{"stringData":{"AWS_ACCESS_KEY_ID":%q,"AWS_SECRET_ACCESS_KEY":%q}}`,
		offsite.Store.AccessKey, offsite.Store.SecretKey)
	l.patch(offsite.BackupMirror, `{"spec":{"retention":{"maxAge":"10d"},"checkInterval":"0"}}`)

	key, err := os.ReadFile(offsite.IdentityFile)
	require.NoError(l.t, err)
	identity := &corev1.Secret{
		Namespace: harness.SystemNamespace, Name: offsite.Name + "-identity",
		Data: map[string][]byte{mirrorv1alpha1.IdentityKey: key},
	}
	require.NoError(l.t, l.Client.Create(l.t.Context(), identity))
	l.t.Cleanup(func() { require.NoError(l.t, l.Client.Delete(context.Background(), identity)) })
	return offsite
}

// takeBase takes a Backup for a Plan, and waits until the window of that base has begun.
func (l logged) takeBase(plan *backupsv1alpha1.Plan, name string) string {
	job := &backupsv1alpha1.BackupJob{Namespace: l.Namespace, Name: name}
	job.Spec.ApplicationRef = plan.Spec.ApplicationRef
	job.Spec.BackupClassName = plan.Spec.BackupClassName
	job.Spec.PlanRef = &corev1.LocalObjectReference{Name: plan.Name}
	require.NoError(l.t, l.Client.Create(l.t.Context(), job))
	return l.awaitBackup("the base "+name, func(b backupsv1alpha1.Backup) bool { return b.Name == name && isBase(b) })
}

func (l logged) baseAnnotation(name string) string {
	backup := &backupsv1alpha1.Backup{}
	require.NoError(l.t, l.Client.Get(l.t.Context(), client.ObjectKey{Namespace: l.Namespace, Name: name}, backup))
	return backup.Annotations[backupsv1alpha1.AnnotationChangeLog]
}

// segmentsIn returns the keys of the segments in a store, oldest first.
func (l logged) segmentsIn(store *s3.Server, prefix string) []string {
	keys, err := store.List(l.t.Context(), prefix)
	require.NoError(l.t, err)
	slices.Sort(keys)
	return slices.DeleteFunc(keys, func(key string) bool { return !strings.Contains(key, ".seg") })
}

// mentionsRevision reports whether one of the segments ends at a revision.
func mentionsRevision(segments []string, revision int64) bool {
	return strings.Contains(strings.Join(segments, " "), fmt.Sprintf("-%019d.", revision))
}

var restorableSince = regexp.MustCompile(`Restorable: (\S+) to now`)

// oldestMomentShown returns the start of the only window in the Plan's condition.
func (l logged) oldestMomentShown(plan *backupsv1alpha1.Plan) string {
	require.NoError(l.t, l.Client.Get(l.t.Context(), client.ObjectKeyFromObject(plan), plan))
	condition := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
	require.NotNil(l.t, condition)
	match := restorableSince.FindStringSubmatch(condition.Message)
	require.NotNil(l.t, match, condition.Message)
	return match[1]
}
