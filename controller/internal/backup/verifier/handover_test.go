package verifier

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

func TestOnlyTheNextUndeleteOfATenantReusesItsDryRun(t *testing.T) {
	// The namespace is empty for a restore that is no undelete.
	type job struct {
		namespace, prefix  string
		dryRun, fromMirror bool
	}
	dryRun := job{namespace: "tenant", prefix: "/tenant/", dryRun: true}
	undelete := job{namespace: "tenant", prefix: "/tenant/"}
	fromMirror := dryRun
	fromMirror.fromMirror = true
	cases := map[string]struct {
		jobs            []job
		withoutChecksum bool
		downloads       int64
	}{
		"its undelete":      {jobs: []job{dryRun, undelete}, downloads: 1},
		"a second undelete": {jobs: []job{dryRun, undelete, undelete}, downloads: 2},
		"a second dry run":  {jobs: []job{dryRun, dryRun, undelete}, downloads: 2},
		"another tenant":    {jobs: []job{dryRun, {namespace: "other", prefix: "/tenant/"}}, downloads: 2},
		"another prefix":    {jobs: []job{dryRun, {namespace: "tenant", prefix: "/"}}, downloads: 2},
		"another restore":   {jobs: []job{dryRun, {prefix: "/tenant/"}}, downloads: 2},
		"after a fallback":  {jobs: []job{fromMirror, undelete}, downloads: 2},
		"no checksum":       {jobs: []job{dryRun, undelete}, withoutChecksum: true, downloads: 2},
	}

	content := snapshot(t)
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			launcher := &fakeLauncher{t: t}
			f := newFixture(t, content, launcher)
			if !c.withoutChecksum {
				f.source.Checksum = fmt.Sprintf("sha256:%x", sha256.Sum256(content))
			}

			for _, j := range c.jobs {
				uid := uuid.NewUUID()
				ctx := worker.ForRestore(t.Context(), uid)
				if j.namespace != "" {
					ctx = worker.ForUndelete(ctx, j.namespace, j.dryRun)
				}
				if j.fromMirror {
					worker.LeaveNothing(ctx)
				}
				opened, err := f.Open(ctx, tenantRestore, f.source, j.prefix)
				require.NoError(t, err)
				requireKeys(t, opened.Keys.Range([]byte(keyOf(0)), nil), 0, keyCount)
				require.NoError(t, opened.Close())
				f.Workers.Forget(uid)

				_, err = launcher.launched[0].Write([]byte{0})
				require.Error(t, err, "the worker must end with its job")
			}
			require.Equal(t, c.downloads, f.downloads.Load())
		})
	}
}
