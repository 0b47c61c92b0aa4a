package changelogs

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
)

// withBase runs a log up to its first base, the Backup "first".
func (f *fixture) withBase() {
	f.Helper()
	f.converge()
	f.startLog()
	f.backUp("first")
	f.flush()
	f.expect(backupsv1alpha1.ReasonChangeLogCurrent)
}

func TestLifeOfALog(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	assert.Contains(t, f.expect(backupsv1alpha1.ReasonChangeLogStarting), "Check that the writer")
	assert.Empty(t, f.jobs())

	f.startLog()
	message := f.expect(backupsv1alpha1.ReasonWaitingForBase)
	require.Len(t, f.jobs(), 1)
	assert.Contains(t, message, `see BackupJob "`+f.jobs()[0].Name)
	assert.True(t, metav1.IsControlledBy(&f.jobs()[0], f.plan()))

	f.put("/a", "1", "1")
	f.backUp("first")
	f.failJobs()
	f.expect(backupsv1alpha1.ReasonWaitingForBase)
	assert.Empty(t, f.stored("bases/"), "the writer has not seen the snapshot's revision")
	f.flush()
	current := f.expect(backupsv1alpha1.ReasonChangeLogCurrent)
	assert.Len(t, f.stored("bases/"), 1)
	f.put("/b", "2", "2")
	f.flush()
	assert.Equal(t, current, f.expect(backupsv1alpha1.ReasonChangeLogCurrent), "a head that moves does not change the Plan")

	f.ahead = 4 * time.Minute
	assert.Contains(t, f.expect(backupsv1alpha1.ReasonChangeLogLagging), "(Lagging)")
	assert.True(t, metrics.ChangeLogStatus.DeleteLabelValues(f.key.Namespace, "etcd", backupsv1alpha1.ReasonChangeLogLagging))
	assert.False(t, metrics.ChangeLogStatus.DeleteLabelValues(f.key.Namespace, "etcd", backupsv1alpha1.ReasonChangeLogCurrent))
	f.ahead = 0
	assert.Equal(t, current, f.expect(backupsv1alpha1.ReasonChangeLogCurrent))

	f.annotatePlan(flush, "1s")
	assert.Contains(t, f.expect(backupsv1alpha1.ReasonChangeLogInvalid), flush)
	assert.Equal(t, time.Minute, f.state().Assignment.FlushInterval.Duration)
	f.annotatePlan(flush, "10s")

	f.startLog()
	assert.Contains(t, f.expect(backupsv1alpha1.ReasonWaitingForBase), "(Compacted)")
	assert.Len(t, f.jobs(), 2)
	f.put("/c", "3", "3")
	f.flush()

	f.annotatePlan(enabled, "false")
	assert.Contains(t, f.expect(backupsv1alpha1.ReasonChangeLogOff), "(Compacted)")
	assert.Nil(t, f.state().Assignment)
	assert.Zero(t, metrics.ChangeLogComplete.DeletePartialMatch(prometheus.Labels{"namespace": f.key.Namespace}))
	assert.NotEmpty(t, f.stored(f.log.Head.LogID), "no writer has ended it")
	f.setLogs(f.state().End(changelogstate.CauseSwitchedOff))
	f.converge()
	assert.Empty(t, f.stored(f.log.Head.LogID), "it never got a base")

	kept := f.stored("")
	require.NoError(t, f.Delete(t.Context(), &backupsv1alpha1.Backup{ObjectMeta: f.meta("first")}))
	f.converge()
	assert.Empty(t, f.plan().Status.Conditions)
	assert.NotEmpty(t, f.state().Logs.Ended, "an import may bring the base back")
	f.ahead = keepHeads + time.Hour
	f.converge()
	assert.Empty(t, f.state().Logs.Ended)
	assert.Equal(t, kept, f.stored(""), "deleting a Backup deletes nothing in the store")
	assert.Len(t, kept, 3)
}

func TestALogWhoseRevisionFellStartsOneNewLineage(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	f.withBase()
	f.converge()
	first := f.state().Assignment.Lineage
	endLog := func(revisionFell bool) {
		logs := f.state().End(changelogstate.CauseClusterChanged)
		logs.Ended[len(logs.Ended)-1].RevisionFell = revisionFell
		f.setLogs(logs)
		f.converge()
	}

	endLog(false)
	require.Equal(t, first, f.state().Assignment.Lineage)

	f.startLog()
	endLog(true)
	second := f.state().Assignment.Lineage
	require.NotEqual(t, first, second)
	f.converge()
	require.Equal(t, second, f.state().Assignment.Lineage)
}

func TestAMissingClassKeepsTheLog(t *testing.T) {
	f := newFixture(t, nil)
	class := &backupsv1alpha1.BackupClass{}
	plan := f.plan()
	require.NoError(t, f.Get(t.Context(), client.ObjectKey{Name: f.key.Namespace}, class))
	class.Spec.Strategies[0].Parameters = map[string]string{"changeLog.enabled": "true"}
	plan.Annotations = nil
	require.NoError(t, errors.Join(f.Update(t.Context(), class), f.Update(t.Context(), plan)))
	f.expect(backupsv1alpha1.ReasonChangeLogStarting)

	require.NoError(t, f.Delete(t.Context(), class))
	assert.Contains(t, f.expect(backupsv1alpha1.ReasonChangeLogInvalid), "not found")
	require.NotNil(t, f.state().Assignment)

	require.NoError(t, f.Delete(t.Context(), plan))
	f.converge()
	var states corev1.ConfigMapList
	require.NoError(t, f.List(t.Context(), &states, client.InNamespace(f.system), client.HasLabels{changelogstate.Label}))
	assert.Empty(t, states.Items)
}

func TestAudit(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	f.withBase()
	next := func(name, value, logged string) (segment string) {
		f.put("/"+name, value, logged)
		f.backUp(name)
		return f.flush()
	}
	next("second", "right", "right")
	f.expect(backupsv1alpha1.ReasonChangeLogCurrent)
	assert.Equal(t, changelogstate.AuditPassed, f.base("first").Audit)

	next("third", "secret", "wrong")
	message := f.expect(backupsv1alpha1.ReasonChangeLogMismatch)
	assert.Contains(t, message, `1 changed keys, starting with "/third"`)
	assert.Contains(t, message, "(AuditMismatch), gap of")
	assert.NotContains(t, message, "secret")
	first := f.base("first")
	second := f.base("second")
	third := f.base("third")
	assert.Equal(t, changelogstate.AuditMismatch, second.Audit)
	assert.Equal(t, second.Revision, first.EndRevision)
	require.ErrorIs(t, f.state().Audited(first.LogID, first.Revision, third.Revision), changelogstate.ErrMismatch)
	assert.True(t, metrics.ChangeLogAuditFailed.DeleteLabelValues(f.key.Namespace, "etcd"))

	next("fourth", "right", "right")
	assert.Contains(t, f.expect(backupsv1alpha1.ReasonChangeLogCurrent), "(AuditMismatch)")

	require.NoError(t, f.log.Dir.Delete(t.Context(), next("fifth", "right", "right")))
	assert.Contains(t, f.expect(backupsv1alpha1.ReasonChangeLogMismatch), "the change log is damaged")

	next("sixth", "right", "right")
	require.NoError(t, f.env.S3.Delete(t.Context(), f.key.Namespace+"/etcd/fifth.db"))
	assert.Contains(t, f.expect(backupsv1alpha1.ReasonChangeLogMismatch), `The last audit was skipped: see the events of Backup "fifth"`)
}

// interrupted calls before while an audit waits for a worker, and fails with err once the audit has started.
type interrupted struct {
	Store
	before func()
	err    error
}

func (s interrupted) Audit(
	ctx context.Context, namespace string, previous, next location.Source, t verifier.Task, _ func(context.Context) (worker.AuditedLog, error),
) (string, error) {
	s.before()
	return s.Store.Audit(ctx, namespace, previous, next, t, func(context.Context) (worker.AuditedLog, error) {
		return worker.AuditedLog{}, s.err
	})
}

func TestAuditIsRepeatedAfterALostWorkerButNotAfterKills(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	f.withBase()
	f.put("/a", "1", "1")
	f.backUp("second")
	f.flush()
	request := reconcile.Request{NamespacedName: f.key}
	_, err := f.r.Reconcile(t.Context(), request)
	require.NoError(t, err)

	f.r.Store = interrupted{
		f.verifier, func() { assert.Zero(t, f.base("first").AuditAttempts, "waiting is not an attempt") },
		fault.Transientf(backupsv1alpha1.ReasonWorkerUnavailable, "its Pod was evicted"),
	}
	result, err := f.r.auditAndSweep(t.Context(), request)
	require.NoError(t, err)
	assert.Equal(t, auditRetry, result.RequeueAfter)
	assert.Empty(t, f.base("first").Audit)
	assert.Zero(t, f.base("first").AuditAttempts)

	for range maxAttempts {
		_, err := f.reconciler(faults.Mortal(f, 1), f.verifier).auditAndSweep(t.Context(), request)
		require.ErrorIs(t, err, faults.ErrDead)
	}
	_, err = f.reconciler(f, f.verifier).auditAndSweep(t.Context(), request)
	require.NoError(t, err)
	assert.Equal(t, changelogstate.AuditSkipped, f.base("first").Audit)
}

func TestAFailedRequestIsRepeatedAfterAPause(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	f.converge()
	f.startLog()
	f.converge()
	f.ahead = 2 * retryPause
	f.converge()
	require.Len(t, f.jobs(), 1, "it is still running")
	f.failJobs()
	f.converge()
	f.failJobs()
	f.converge()
	require.Len(t, f.jobs(), 2)
}
