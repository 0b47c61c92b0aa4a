package restorejob

import (
	"encoding/pem"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// newStalledBootstrap returns a restore whose operator has created the first member of the new cluster and then stopped.
func newStalledBootstrap(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Deleted") == "True/FormerClusterGone" && f.cluster() != nil
	})
	f.ops.step()
	f.ops.off = true
	return f
}

// A quota or a policy rejects the Pod, and the operator only reports that there is none.
func TestMemberWithoutAPodIsReported(t *testing.T) {
	t.Parallel()
	f := newStalledBootstrap(t)
	require.NoError(t, f.admin.DeleteAllOf(t.Context(), &corev1.Pod{}, client.InNamespace(f.ns), client.GracePeriodSeconds(0)))
	f.clockOffset = 2 * time.Minute
	job := f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return strings.Contains(j.Status.Message, "it has no Pod") })
	require.Contains(t, job.Status.Message, "a ResourceQuota, a LimitRange or an admission policy")
}

// Running members may reject the operator, for example because of a certificate. No Pod shows that problem.
func TestMembersThatTheOperatorCannotReachAreReported(t *testing.T) {
	t.Parallel()
	f := newStalledBootstrap(t)
	patch := `{"status":{"conditions":[{"type":"Available","status":"False","reason":"ClusterUnreachable",` +
		`"message":"MemberList: bad certificate","lastTransitionTime":"2026-01-01T00:00:00Z"}]}}`
	require.NoError(t, f.admin.Status().Patch(t.Context(), f.cluster(), client.RawPatch(types.MergePatchType, []byte(patch))))
	mentions := func(j *backupsv1alpha1.RestoreJob) bool { return strings.Contains(j.Status.Message, "bad certificate") }
	require.False(t, mentions(f.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Whole") != ""
	})), "this is normal at the beginning of every start")
	f.clockOffset = 2 * time.Minute
	require.Contains(t, f.run("again", mentions).Status.Message, "the etcd operator cannot reach it: MemberList: bad certificate")
}

// It is not enough that the members agree. A client that cannot read delays success, but is not a data mismatch.
func TestClusterIsNotHealthyUntilAClientCanRead(t *testing.T) {
	refused := with(healthyCluster(), func(s *state.Observed) { s.Read.Error = "the client of DataStore t cannot read" })
	d := Decide(refused)
	require.Equal(t, "CheckMembers", d.Rule)
	require.Contains(t, d.Message, "the client of DataStore t cannot read")
	require.Equal(t, "CheckMembers", Decide(with(healthyCluster(), func(s *state.Observed) {
		s.Read = state.ReadCheck{}
	})).Rule, "nothing was read")
	d = Decide(with(refused, func(s *state.Observed) { s.Now = s.Deadline() }))
	require.Equal(t, "ExpiredIncomplete", d.Rule)
	require.Contains(t, d.Detail.Message, "the client of DataStore t cannot read")
	require.True(t, with(refused, func(*state.Observed) {}).Serving(), "members serve the clients that can log in")
}

// The restore succeeds only after a read with the DataStore's certificate. Here its Secret and its permission appear late.
func TestRestoreWaitsUntilTheDataStoreClientCanRead(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.dataStore()
	secret := &corev1.Secret{Namespace: f.ns, Name: "s"}
	require.NoError(t, f.admin.Delete(t.Context(), secret))
	denied := true
	asked := 0
	f.refuseRead = func(as etcd.Target) error {
		asked++
		require.Equal(t, kamajiPair()["tls.crt"],
			pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: as.TLS.Certificates[0].Certificate[0]}))
		if denied {
			return errors.New("etcdserver: permission denied")
		}
		return nil
	}
	mentions := func(text string) func(*backupsv1alpha1.RestoreJob) bool {
		return func(job *backupsv1alpha1.RestoreJob) bool {
			require.NotEqual(t, backupsv1alpha1.RestoreJobSucceeded, job.Status.Phase, "it must not succeed: %s", text)
			return contains(job, text)
		}
	}
	f.run("again", mentions(`DataStore `+f.ns+`: spec.tlsConfig.certificateAuthority.certificate: read Secret `+f.ns+`/s`))
	require.Zero(t, asked)
	f.secret("s", kamajiPair())
	f.run("again", mentions("the client of DataStore "+f.ns+" cannot read"))
	denied = false
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
}
