package restorejob

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
)

func denyUpdatesOf(resource string) func(*fixture) {
	return func(f *fixture) {
		rule := policy.Rule{Operation: admissionv1.Update, Resource: resource, Requires: "false"}
		rule.Enforce(f.t, f.admin, f.ns)
	}
}

func TestPrecheckRefusesWhatTheRestoreWouldRefuse(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, options, reason string
		scratchLimit          int64
		prepare               func(*fixture)
	}{
		{name: "nothing"},
		{name: "old operator", reason: "OperatorUnsupported", prepare: func(f *fixture) {
			f.operatorSupported = fault.Terminalf("OperatorUnsupported", "the etcd-operator is too old")
		}},
		{name: "version", reason: "VersionUnsupported", prepare: func(f *fixture) { f.patchCluster(`{"spec":{"version":"3.5.21"}}`) }},
		{name: "release", reason: "ReleaseUnsafe", prepare: func(f *fixture) {
			f.patchRelease(`{"spec":{"upgrade":{"remediation":{"retries":3,"strategy":"uninstall"}}}}`)
		}},
		{name: "dead node", reason: "MemberPodStuck", prepare: func(f *fixture) { f.killNode() }},
		{name: "updates of claims", reason: "RecreateRefused", prepare: denyUpdatesOf("persistentvolumeclaims")},
		{name: "fence", reason: "FenceMissing", prepare: denyUpdatesOf("namespaces")},
		{name: "volume", reason: "VolumeTooSmall", options: `{"storageSize":"64Mi"}`},
		{name: "class", reason: "StorageClassNotFound", options: `{"storageClassName":"none"}`},
		{name: "scratch", reason: "ScratchTooSmall", scratchLimit: 1 << 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("unused")
			if c.prepare != nil {
				c.prepare(f)
			}
			folder, err := scratch.New(t.TempDir(), c.scratchLimit, 1)
			require.NoError(t, err)
			tools := artifact.Tools{Dir: t.TempDir()}
			require.NoError(t, os.WriteFile(filepath.Join(tools.Dir, "etcdutl-3.6.11"), nil, 0o700)) // a fake that is never run
			workers := worker.NewQueue(worker.Options{Local: worker.Environment{Scratch: folder, Tools: tools}})
			p := &Planner{Tools: f.reconciler().Tools, Verifier: &verifier.Verifier{Workers: workers}}
			err = p.Precheck(t.Context(), client.ObjectKeyFromObject(f.cluster()), &runtime.RawExtension{Raw: []byte(c.options)}, f.source,
				snapshotinfo.Verified{Minor: "3.6", DatabaseBytes: 1 << 20, InUseBytes: 1 << 20})
			require.Empty(t, f.writes)
			if c.reason == "" {
				require.NoError(t, err)
				return
			}
			require.Equal(t, fault.Terminal, fault.ClassOf(err), "%v", err)
			require.Equal(t, c.reason, fault.ReasonOf(err, ""), "%v", err)
		})
	}
}
