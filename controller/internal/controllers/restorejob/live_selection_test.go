package restorejob

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// newPartialIncident is an incident whose snapshot also has the Namespace of the 300 keys.
func newPartialIncident(t *testing.T) *incident {
	t.Helper()
	in := newIncident(t)
	in.put("namespaces/ns", `{"metadata":{"uid":"1"}}`)
	in.keys.fill(t, "good")
	in.keys.snapshot = snapshots.Of(t, in.keys.Server)
	in.keys.fill(t, "bad")
	return in
}

func (in *incident) put(key, value string) {
	_, err := in.keys.Put(in.t.Context(), "/a_kube/"+key, value)
	require.NoError(in.t, err)
}

func TestASelectionIsCheckedAgainOnceTheControlPlaneHasStopped(t *testing.T) {
	t.Parallel()
	in := newPartialIncident(t)
	in.start(`"onlyNamespaces":["ns"]`)
	in.runUntilLoaded()
	in.put("namespaces/ns", `{"metadata":{"uid":"1","deletionTimestamp":"2026-12-24T14:02:30Z"}}`)
	job := in.end()
	require.Equal(t, "False/"+backupsv1alpha1.ReasonNamespaceTerminating, condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "scaled to zero and back up")
	require.Equal(t, 300, in.keys.count(t, "bad"))
}

func TestOnlyTheSameSelectionCompletesAnUnfinishedPartialRestore(t *testing.T) {
	t.Parallel()
	in := newPartialIncident(t)
	in.put("configmaps/other/new", "later")
	start := func(name, selection string) {
		job := newJob(name)
		options := fmt.Appendf(nil, `{"controlPlane":"%s/kube",%s,%s}`, in.controlPlaneNS, noSafety, selection)
		job.Spec.Options = &runtime.RawExtension{Raw: options}
		in.create(job)
	}
	var transactions atomic.Int64
	var healed atomic.Bool
	in.beforeTx = func(string) error {
		if transactions.Add(1) > 1 && !healed.Load() {
			return errors.New("etcdserver: too many requests")
		}
		return nil
	}
	start("first", `"onlyNamespaces":["ns"]`)
	in.run("first", func(j *backupsv1alpha1.RestoreJob) bool {
		return strings.Contains(j.Status.Message, "too many requests")
	})
	in.clockOffset = 2 * time.Hour
	first := in.finish("first")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonWriteUnfinished, condition(first, "Ready"))

	healed.Store(true)
	start("second", `"addOnly":true`)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonControlPlaneHalfRestored, condition(in.finish("second"), "Ready"))
	require.Zero(t, in.replicas())
	require.Equal(t, string(first.UID)+` {"onlyNamespaces":["ns"]}`,
		in.controlPlane(in.controlPlaneNS).Annotations[backupsv1alpha1.AnnotationHalfRestored])

	start("r", `"onlyNamespaces":["ns"]`)
	require.Contains(t, in.succeed().Status.Message, "all objects in namespace ns of ")
	require.Equal(t, 1, in.keys.count(t, "later"))
}

// A mark would refuse every later partial restore, and no undelete could clear it once its object exists.
func TestAnUnfinishedUndeleteLeavesTheControlPlaneRunningAndUnmarked(t *testing.T) {
	t.Parallel()
	in := newPartialIncident(t)
	_, err := in.keys.Delete(t.Context(), "/a_kube/namespaces/ns")
	require.NoError(t, err)
	in.beforeTx = func(string) error { return errors.New("etcdserver: too many requests") }
	in.start(`"undelete":"ns/ns","pauseControlPlane":true`)
	in.run("r", func(j *backupsv1alpha1.RestoreJob) bool {
		return strings.Contains(j.Status.Message, "too many requests")
	})
	in.clockOffset = 2 * time.Hour
	require.Equal(t, "False/"+backupsv1alpha1.ReasonUndeleteUnfinished, condition(in.end(), "Ready"))
}
