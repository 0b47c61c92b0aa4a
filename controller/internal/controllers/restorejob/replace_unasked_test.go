package restorejob

import (
	"errors"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

const machineNode = `{"metadata":{"uid":"1","annotations":{"cluster.x-k8s.io/machine":"worker"}}}`

// requireExempt checks that a migration, a quorum recovery, the command recover and the return to a safety snapshot pass.
func (s *sharedFixture) requireExempt() {
	s.t.Helper()
	for _, annotation := range []string{backupsv1alpha1.AnnotationGeneratedJob, backupsv1alpha1.AnnotationRecovery} {
		require.Equal(s.t, "True/DryRun", condition(s.finish(s.startAnnotated(annotation)), "Ready"), annotation)
	}
	s.setMetadata(backupsv1alpha1.MetadataSafetyFor, "earlier")
	job, _ := s.restore(dryReplace)
	require.Equal(s.t, "True/DryRun", condition(job, "Ready"), job.Status.Message)
}

func TestAReplaceWithoutAQuorumEmptiesNoNewerControlPlaneUnasked(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	newer, _ := s.createKube("newer", 0)
	backup := s.backup("good")
	metav1.SetMetaDataAnnotation(&backup.ObjectMeta, backupsv1alpha1.AnnotationBackupClass, "nightly")
	require.NoError(t, s.admin.Update(t.Context(), backup))
	s.crashMembers(2)
	s.listError = errors.New("connection refused")

	job, _ := s.restore(dryReplace)
	require.Equal(t, "False/ControlPlaneAtRisk", condition(job, "Ready"), job.Status.Message)
	commands := regexp.MustCompile(`"([^"]+)"`).FindAllStringSubmatch(job.Status.Message, -1)
	require.Len(t, commands, 3, job.Status.Message)
	require.Contains(t, commands[1][1], "--method=Live")
	require.Contains(t, commands[2][1], "--empty-control-planes="+newer+"/kube")

	var manifest string
	for _, line := range regexp.MustCompile(`echo '([^']+)'`).FindAllStringSubmatch(commands[0][1], -1) {
		manifest += line[1] + "\n"
	}
	var request opsv1alpha1.EtcdOpsRequest
	require.NoError(t, yaml.UnmarshalStrict([]byte(manifest), &request))
	require.Equal(t, opsv1alpha1.RecoverFromQuorumLoss, request.Spec.Type)
	require.Equal(t, "nightly", request.Spec.BackupClassName)
	require.Equal(t, s.cluster().GetName(), request.Spec.ClusterRef.Name)
	require.Contains(t, commands[0][1], "ops approve "+request.Name+" -n "+s.ns)

	job, _ = s.restore(dryReplace + `,"emptyControlPlanes":["` + newer + `/kube"]`)
	require.Equal(t, "True/DryRun", condition(job, "Ready"), job.Status.Message)
	require.Equal(t, "True/ControlPlanesLost", condition(job, "Reported"))
	s.requireExempt()
}

func TestTheResultOfAReplaceNamesTheControlPlanesThatItHasEmptied(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	newer, _ := s.createKube("newer", 0)

	job := s.finish(s.start(`"restartConsumers":false,"emptyControlPlanes":["` + newer + `/kube"]`))

	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(t, job.Status.Message, "no keys of "+newer+"/kube, so that control plane is empty now")
}

func TestAReplaceRemovesNoNodeOfClusterAPIThatALiveRestoreWouldKeep(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	expect := func(ready, options string) string {
		t.Helper()
		job, _ := s.restore(dryReplace + options)
		require.Equal(t, ready, condition(job, "Ready"), job.Status.Message)
		return job.Status.Message
	}
	s.put(`{"metadata":{"uid":"2"}}`, "/kept_kube/minions/manual")
	expect("True/DryRun", "")

	s.put(machineNode, "/kept_kube/minions/worker")
	refusal := expect("False/NodeAtRisk", "")
	require.Contains(t, refusal, "1 Node that joined after the backup: worker ("+s.kept+"/kube)")
	require.Contains(t, refusal, ` --method=Live --safety-snapshot=false"`)
	require.Contains(t, refusal, ` --method=Replace --safety-snapshot=false --allow-node-removal"`)
	require.Contains(t, expect("True/DryRun", `,"allowNodeRemoval":true`), "worker ("+s.kept+"/kube)")

	job, _ := s.restore(`"method":"Live"`)
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(t, s.values(), "/kept_kube/minions/worker")

	s.requireExempt()
	s.setMetadata(backupsv1alpha1.MetadataSafetyFor, "")
	s.crashMembers(2)
	expect("True/DryRun", "")
}

func TestAReplaceIsRefusedForANodeThatJoinsAfterItsReport(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	before := s.cluster().GetUID()
	name := s.start(`"restartConsumers":false`)
	s.runUntil(name, "Suspended")
	for range s.checkpoints()[0].Findings.LiveRevision {
		s.put("{}", keptKey) // The real etcd catches up with the revision that the fake members report.
	}
	s.put(machineNode, "/kept_kube/minions/worker")

	require.Equal(t, "False/NodeAtRisk", condition(s.finish(name), "Ready"))
	require.Equal(t, before, s.cluster().GetUID())
}

func TestAReplaceAfterALossOfDataDeletesOnlyTheKeysOfAControlPlaneWhoseDeletionIsOnRecord(t *testing.T) {
	t.Parallel()
	for name, record := range map[string]func(s *sharedFixture, uid string){
		"no record": nil,
		"by the controller": func(s *sharedFixture, uid string) {
			s.patchCluster(`{"metadata":{"annotations":{"cozy-etcd.io/deleted-control-planes":
				"[{\"uid\":\"` + uid + `\",\"at\":\"2027-01-15T08:00:00Z\"}]"}}}`)
		},
		"in a later Backup": func(s *sharedFixture, _ string) {
			later := s.backup("good")
			later.ObjectMeta = metav1.ObjectMeta{Name: "later", Labels: later.Labels, Annotations: later.Annotations}
			later.Spec.TakenAt = metav1.NewTime(later.Spec.TakenAt.Add(time.Hour))
			later.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = "[]"
			s.create(later)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSharedFixture(t)
			if record != nil {
				record(s, string(s.controlPlane(s.gone).UID))
			}
			s.deleteGone()
			s.listError = errors.New("connection refused")
			name := s.replaceUntilDeleted()
			s.listError = nil

			job := s.finish(name)
			require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
			require.Contains(t, s.values(), keptKey)
			history := s.cluster().GetAnnotations()[backupsv1alpha1.AnnotationRestored]
			if record != nil {
				require.NotContains(t, s.values(), goneKeys[1])
				require.Contains(t, job.Status.Message, "--prefix=/gone_kube/ --method=Live")
				require.NotContains(t, history, "unowned")
				return
			}
			require.Contains(t, s.values(), goneKeys[1])
			require.Contains(t, job.Status.Message, "no TenantControlPlane uses the keys of /gone_kube/ ("+s.gone+"/kube)")
			require.Contains(t, history, `"unowned":[{"name":"`+s.gone+`/kube","prefix":"/gone_kube/"}]`)
		})
	}
}

func TestEachRestoreOfAControlPlaneWithANewPrefixPrintsTheCommandThatReturnsItsData(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	ns, _ := r.createKube("former", 0) // No control plane of another test may have this schema.
	r.put("{}", adminRoleOf("former_kube"), "/former_kube/namespaces/shop", "/former_kube/secrets/shop/password")
	r.backUp(nil, ns)
	r.recreate(ns)
	successor := r.controlPlane(ns)
	successor.Status.Storage.Setup.Schema = "new"
	require.NoError(t, r.admin.Status().Update(t.Context(), successor))
	_, err := r.keys.Delete(t.Context(), "/", clientv3.WithPrefix())
	require.NoError(t, err)
	r.put("{}", adminRoleOf("new"))

	command := `"kubectl cozy-etcd restore good -n ` + r.ns + " --control-plane=" + ns +
		`/kube --from-prefix=/former_kube/ --safety-snapshot=false"`
	for options, ready := range map[string]string{
		dryReplace:        "False/ControlPlaneAtRisk",
		`"method":"Live"`: "False/PrefixNotFound",
		`"method":"Live","includeControlPlanes":["` + ns + `/kube"]`: "False/PrefixNotFound",
		`"controlPlane":"kube"`:                           "False/PrefixNotFound",
		`"controlPlane":"kube","onlyNamespaces":["shop"]`: "False/PrefixNotFound",
	} {
		job, _ := r.restore(options)
		require.Equal(t, ready, condition(job, "Ready"), "%s: %s", options, job.Status.Message)
		require.Equal(t, []string{command}, regexp.MustCompile(`"kubectl [^"]+"`).FindAllString(job.Status.Message, -1), job.Status.Message)
	}
	require.Len(t, r.values(), 1)

	job, _ := r.restore(`"controlPlane":"` + ns + `/kube","fromPrefix":"/former_kube/"`)
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(t, r.values(), "/new/secrets/shop/password")
}
