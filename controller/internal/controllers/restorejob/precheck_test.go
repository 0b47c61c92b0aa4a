package restorejob

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
)

func TestPrecheckRefusesWhatTheRestoreWouldRefuse(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, options, reason string
		scratchLimit          int64
		prepare               func(*fixture)
	}{
		{name: "nothing"},
		{name: "version", reason: "VersionUnsupported", prepare: func(f *fixture) { f.patchCluster(`{"spec":{"version":"3.5.21"}}`) }},
		{name: "release", reason: "ReleaseUnsafe", prepare: func(f *fixture) {
			f.patchRelease(`{"spec":{"upgrade":{"remediation":{"retries":3,"strategy":"uninstall"}}}}`)
		}},
		{name: "dead node", reason: "MemberPodStuck", prepare: func(f *fixture) { f.killNode() }},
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
			p := &Planner{Tools: f.reconciler().Tools, Verifier: &verifier.Verifier{Scratch: folder, Tools: tools}}
			err = p.Precheck(t.Context(), client.ObjectKeyFromObject(f.cluster()), &runtime.RawExtension{Raw: []byte(c.options)}, f.source,
				verifier.Verified{Minor: "3.6", DatabaseBytes: 1 << 20, InUseBytes: 1 << 20})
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

func TestAMigrationIsNotReadyWhileScratchSpaceIsInUse(t *testing.T) {
	t.Parallel()
	folder, err := scratch.New(t.TempDir(), 0, 1)
	require.NoError(t, err)
	other, err := folder.Open(t.Context(), 1)
	require.NoError(t, err)
	p := &Planner{Verifier: &verifier.Verifier{Scratch: folder}}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	require.Equal(t, "WaitingForSlot", fault.ReasonOf(p.awaitScratch(ctx, 1), ""))
	require.NoError(t, other.Close())
	require.NoError(t, p.awaitScratch(t.Context(), 1))
}
