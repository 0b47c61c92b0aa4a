package restorejob

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func purgeCases() []decideCase {
	planned := with(withOutcome(goodOutcome), func(s *state.Observed) {
		s.Checkpoint.Findings = &checkpoint.Findings{}
		s.Checkpoint.Findings.Purge = []checkpoint.DeletedControlPlane{{Name: "a/kube", Prefix: "/a_kube/"}}
	})
	return []decideCase{{name: "planned", observed: planned, rule: "Purge", verb: statemachine.Do, action: actionPurge}}
}

// sharedFixture has a Backup of the control planes kept and gone. Its real etcd stands for the running cluster, and
// later for the restored one.
type sharedFixture struct {
	*reviewFixture
	kept, gone string
}

var goneKeys = []string{"/gone_kube/clusterroles/cluster-admin", "/gone_kube/secrets/shop/password"}

const keptKey = "/kept_kube/configmaps/shop/a"

func newSharedFixture(t *testing.T) *sharedFixture {
	t.Helper()
	s := &sharedFixture{reviewFixture: newReviewFixture(t)}
	s.artifacts = s.reviewFixture
	s.kept, _ = s.createKube("kept", 0)
	s.gone, _ = s.createKube("gone", 0)
	s.put("{}", append(goneKeys, keptKey, "/gone_kube2/a")...)
	s.backUp(nil, s.kept, s.gone)

	host, port, err := net.SplitHostPort(s.keys.Address)
	require.NoError(t, err)
	number, err := strconv.Atoi(port)
	require.NoError(t, err)
	maintenance, err := etcd.NetDialer{}.DialMaintenance(etcd.Target{Host: host, Port: number})
	require.NoError(t, err)
	t.Cleanup(func() { _ = maintenance.Close() })
	s.maintenance = maintenance
	return s
}

// deleteGone deletes a control plane as Kamaji does, whose autoscaler then writes a key again.
func (s *sharedFixture) deleteGone() {
	require.NoError(s.t, s.admin.Delete(s.t.Context(), s.controlPlane(s.gone)))
	_, err := s.keys.Delete(s.t.Context(), "/gone_kube/", clientv3.WithPrefix())
	require.NoError(s.t, err)
	s.put("{}", "/gone_kube/configmaps/kube-system/cluster-autoscaler-status")
}

// startAnnotated creates a job with an annotation whose value is the job's name.
func (s *sharedFixture) startAnnotated(annotation string) string {
	name := s.start(dryReplace)
	patch := `{"metadata":{"annotations":{"` + annotation + `":"` + name + `"}}}`
	require.NoError(s.t, s.admin.Patch(s.t.Context(), s.job(name), client.RawPatch(types.MergePatchType, []byte(patch))))
	return name
}

// runUntil runs a job until it has a condition.
func (s *sharedFixture) runUntil(name, kind string) {
	job := s.run(name, func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, kind) != "" || Finished(j) })
	require.False(s.t, Finished(job), job.Status.Message)
}

// replaceUntilDeleted runs a Replace until the previous cluster is gone, and gives the real etcd the snapshot's keys.
func (s *sharedFixture) replaceUntilDeleted() string {
	name := s.start(`"restartConsumers":false`)
	s.runUntil(name, "Deleted")
	_, err := s.keys.Delete(s.t.Context(), "/gone_kube/", clientv3.WithPrefix())
	require.NoError(s.t, err)
	s.put("{}", goneKeys...)
	return name
}

func TestAReplaceEmptiesOnlyTheControlPlanesThatItNames(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	newer, _ := s.createKube("newer", 0)
	job, _ := s.restore(dryReplace)
	require.Equal(t, "True/DryRun", condition(job, "Ready"), "it has no keys to lose: %s", job.Status.Message)

	s.put("{}", "/newer_kube/secrets/shop/a")
	job, _ = s.restore(`"restartConsumers":false,"includeControlPlanes":["` + newer + `/kube"]`)
	require.Equal(t, "False/ControlPlaneAtRisk", condition(job, "Ready"), job.Status.Message)
	command := `"kubectl cozy-etcd restore good -n ` + s.ns
	options := " --safety-snapshot=false --include-control-planes=" + newer + "/kube"
	require.Contains(t, job.Status.Message, command+" --method=Live"+options+`"`)
	require.Contains(t, job.Status.Message,
		command+" --method=Replace"+options+" --empty-control-planes="+newer+`/kube --restart-api-servers=false"`)

	for options, ready := range map[string]string{
		`,"emptyControlPlanes":["` + newer + `/kube"]`:  "True/DryRun",
		`,"emptyControlPlanes":["` + s.kept + `/kube"]`: "False/ControlPlaneAtRisk",
		`,"emptyControlPlanes":["kube"]`:                "False/OptionsInvalid",
		`,"unwritten":true`:                             "True/DryRun",
	} {
		job, _ = s.restore(dryReplace + options)
		require.Equal(t, ready, condition(job, "Ready"), "%s: %s", options, job.Status.Message)
	}
	for _, annotation := range []string{backupsv1alpha1.AnnotationGeneratedJob, backupsv1alpha1.AnnotationRecovery} {
		require.Equal(t, "True/DryRun", condition(s.finish(s.startAnnotated(annotation)), "Ready"), annotation)
	}
}

func TestTheUndoOfALiveRestoreLeavesOutTheControlPlanesThatItSkipped(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	undoOf := func() string {
		s.put(`{"changed":true}`, keptKey)
		name := s.start(`"method":"Live"`)
		patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"options":{"safetySnapshot":true}}}`))
		require.NoError(t, s.admin.Patch(t.Context(), s.job(name), patch))
		message := s.finish(name).Status.Message
		_, undo, found := strings.Cut(message, report.UndoTitle)
		require.True(t, found, message)
		return undo
	}
	require.Contains(t, undoOf(), " --method=Live -n ")

	newer, _ := s.createKube("newer", 0)
	s.put("{}", "/newer_kube/secrets/shop/a")
	undo := undoOf()
	require.Contains(t, undo, " --control-plane="+s.kept+"/kube ")
	require.Contains(t, undo, " --control-plane="+s.gone+"/kube ")
	require.NotContains(t, undo, newer)
	require.NotContains(t, undo, "--method")
}

func TestAReplaceThatCannotListTheControlPlanesWaitsOnlyWithAQuorum(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	s.createKube("newer", 0)
	s.put("{}", "/newer_kube/secrets/shop/a")
	s.failList.Store("TenantControlPlaneList")

	name := s.start(dryReplace)
	job := s.run(name, func(j *backupsv1alpha1.RestoreJob) bool {
		return contains(j, "find the control planes that the restore would empty") || Finished(j)
	})
	require.False(t, job.Status.Phase.Terminal(), job.Status.Message)

	s.crashMembers(2)
	job = s.finish(name)
	require.Equal(t, "True/DryRun", condition(job, "Ready"), job.Status.Message)
}

func TestAReplaceFindsADeletedControlPlaneAlthoughAListFailsAtFirst(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	s.runVersion("3.6.18", "3.6.18")
	s.deleteGone()
	s.failList.Store("TenantControlPlaneList")

	name := s.start(dryReplace)
	s.run(name, func(j *backupsv1alpha1.RestoreJob) bool { return contains(j, "the list is unavailable") || Finished(j) })
	s.failList.Store("")

	require.Contains(t, s.finish(name).Status.Message, "deletes the keys of deleted control planes")
}

func TestAReplaceIsRefusedForAControlPlaneThatIsCreatedAfterItsReport(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	before := s.cluster().GetUID()
	name := s.start(`"method":"Replace"`)
	s.runUntil(name, "Suspended")
	s.createKube("newer", 0)
	s.liveKeys = append(s.liveKeys, "/newer_kube/secrets/shop/a")

	require.Equal(t, "False/ControlPlaneAtRisk", condition(s.finish(name), "Ready"))
	require.Equal(t, before, s.cluster().GetUID())
}

func TestAReplaceThatBeganWithoutGuardsEndsAsAnnounced(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	s.deleteGone()
	s.createKube("newer", 0)
	s.put("{}", "/newer_kube/secrets/shop/a")
	name := s.start(dryReplace)
	s.runUntil(name, "Captured")
	stored := s.checkpoints()[0]
	stored.Guards = checkpoint.Guards{}
	require.NoError(t, s.reconciler().Checkpoints.Save(t.Context(), stored))

	job := s.finish(name)
	require.Equal(t, "True/DryRun", condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "a control plane that is created with that prefix gets them")
}

// killedAfterDeletion kills the controller once, between a deletion of keys and the save of the checkpoint.
type killedAfterDeletion struct {
	etcd.Maintenance
	done bool
}

func (k *killedAfterDeletion) DeleteUnwritten(ctx context.Context, prefix, guard string, revision int64) (bool, error) {
	deleted, err := k.Maintenance.DeleteUnwritten(ctx, prefix, guard, revision)
	if !k.done {
		k.done = true
		panic(killed{"delete keys"})
	}
	return deleted, err
}

func TestAReplaceLeavesNoKeysOfADeletedControlPlane(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	s.deleteGone()
	s.maintenance = &killedAfterDeletion{Maintenance: s.maintenance}
	const newer = "/kept_kube/configmaps/shop/new"
	s.put("{}", newer)

	name := s.replaceUntilDeleted()
	_, err := s.keys.Delete(t.Context(), newer)
	require.NoError(t, err)
	job := s.finish(name)

	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, []string{"/gone_kube2/a", keptKey}, slices.Sorted(maps.Keys(s.values())))
	_, stored := s.report(name)
	announced := stored.Data[report.KeyText]
	require.Contains(t, announced, "/gone_kube/ ("+s.gone+"/kube)")
	require.Contains(t, announced, "--include-control-planes="+s.gone+"/kube")
	require.Contains(t, announced, "Creates:   0 keys\n", "the deleted keys do not return")
	require.Contains(t, announced, "  deletes /kept_kube/configmaps/shop/new and 1 more\n")
	require.Contains(t, job.Status.Message, "were deleted again, so that no later one gets them: /gone_kube/")
	require.Contains(t, job.Status.Message, "--prefix=/gone_kube/ --method=Live")
	require.NotContains(t, job.Status.Message, "To keep those keys")

	job, _ = s.restore(`"prefix":"/gone_kube/","method":"Live"`)
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(t, s.values(), goneKeys[1])
}

type failingDeletion struct {
	etcd.Maintenance
	fixture *fixture
}

func (d failingDeletion) DeleteUnwritten(context.Context, string, string, int64) (bool, error) {
	d.fixture.clockOffset += 40 * time.Second
	return false, errors.New("permission denied")
}

func TestAReplaceKeepsAPrefixThatItCannotSafelyDelete(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(*sharedFixture){
		"a namesake": func(s *sharedFixture) {
			namesake, _ := s.createKube("namesake", 0)
			p := s.controlPlane(namesake)
			p.Status.Storage.Setup.Schema = "gone_kube"
			require.NoError(s.t, s.admin.Status().Update(s.t.Context(), p))
		},
		"an overridden prefix": func(s *sharedFixture) {
			deployment := &appsv1.Deployment{}
			require.NoError(s.t, s.admin.Get(s.t.Context(), client.ObjectKey{Namespace: s.kept, Name: "kube"}, deployment))
			deployment.Spec.Replicas = new(int32(1))
			deployment.Spec.Template.Spec.Containers[0].Args = []string{"--etcd-prefix=/gone_kube"}
			require.NoError(s.t, s.admin.Update(s.t.Context(), deployment))
		},
		"a failure": func(s *sharedFixture) { s.maintenance = failingDeletion{fixture: s.fixture} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSharedFixture(t)
			s.deleteGone()
			name := s.replaceUntilDeleted()
			meanwhile(s)

			job := s.finish(name)
			require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
			require.Contains(t, job.Status.Message, "were not deleted: /gone_kube/")
			require.Contains(t, s.values(), goneKeys[1])
		})
	}
}

func TestAPrefixWhoseAPIServerHasStartedSinceARevisionIsNotDeleted(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	written, err := s.keys.Put(t.Context(), "/gone_kube/masterleases/10.0.0.1", "new")
	require.NoError(t, err)

	deleted, err := s.maintenance.DeleteUnwritten(t.Context(), "/gone_kube/", "/gone_kube/masterleases/", written.Header.Revision-1)
	require.NoError(t, err)
	require.False(t, deleted)
	require.Contains(t, s.values(), goneKeys[1])
}

func TestAReplacePlansADeletionOnlyFromWhatItHasSeen(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	expect := func(when string, planned bool, options string) {
		t.Helper()
		job, _ := s.restore(dryReplace + options)
		require.Equal(t, phaseSucceeded, job.Status.Phase, "%s: %s", when, job.Status.Message)
		require.Equal(t, planned, strings.Contains(job.Status.Message, "deletes the keys"), "%s: %s", when, job.Status.Message)
	}
	s.deleteGone()
	expect("deleted", true, "")
	expect("included", false, `,"includeControlPlanes":["`+s.gone+`/kube"]`)

	s.listError = errors.New("connection refused")
	expect("etcd does not answer", false, "")
	s.listError = nil

	s.put("{}", goneKeys[0])
	expect("etcd has more than its remains", false, "")
}

func TestAReplaceSaysHowItChangesAuthentication(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	s.runVersion("3.6.18", "3.6.18")
	s.authEnabled = true
	s.patchCluster(`{"metadata":{"annotations":{"` + gitopsv1alpha1.AnnotationIsolateControlPlanes + `":"true"}}}`)

	job, reportText := s.restore(dryReplace)
	require.Contains(t, reportText, "authentication: off in the snapshot, on in the running etcd")
	require.Contains(t, job.Status.Message, "Warning: the restore turns authentication off")
	require.Contains(t, job.Status.Message, "as soon as the members are verified")

	s.verified.AuthEnabled = true
	job, _ = s.restore(dryReplace)
	require.NotContains(t, job.Status.Message, "authentication")

	s.authEnabled = false
	job, _ = s.restore(dryReplace)
	require.Contains(t, job.Status.Message, "Warning: the restore turns authentication on")
}

// runVersion sets the version in the cluster's spec, and that of the members, which have a leader.
func (s *sharedFixture) runVersion(spec, running string) {
	s.patchCluster(`{"spec":{"version":"` + spec + `"}}`)
	s.memberStatus = func(_ string, status etcd.Status) (etcd.Status, error) {
		status.Version, status.Leader = running, 1
		return status, nil
	}
}

func TestAReplaceStartsNoAuthenticationOnAVersionThatCannotIsolate(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	s.verified.AuthEnabled = true
	const refused, passed = "False/VersionCannotIsolate", "True/DryRun"
	for _, c := range []struct {
		name, spec, running string
		auth                bool
		ready               string
	}{
		{"a reverted version", "3.6.11", "3.6.18", true, refused},
		{"a new etcd with an old default", "3.6.11", "3.6.11", false, refused},
		{"the members already run so", "3.6.11", "3.6.11", true, passed},
		{"a version that is only reported", "3.6.17", "3.6.11", false, passed},
	} {
		s.runVersion(c.spec, c.running)
		s.authEnabled = c.auth
		job, _ := s.restore(dryReplace)
		require.Equal(t, c.ready, condition(job, "Ready"), "%s: %s", c.name, job.Status.Message)
		if c.ready == refused {
			require.Contains(t, job.Status.Message, "Set version to 3.6.18 or later")
		}
	}
}
