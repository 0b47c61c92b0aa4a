package changelogs

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
)

// verifyAndCopy does to a new Backup what the controllers of verification and of mirrors do.
func (f *fixture) verifyAndCopy(name string) {
	f.Helper()
	backup := f.backup(name)
	source, err := f.r.Sources.Source(f.Context(), backup)
	require.NoError(f, err)
	outcome, err := f.verifier.VerifyInBackground(f.Context(), f.key.Namespace, source, false,
		verifier.Task{WithDigest: true})
	require.NoError(f, err)
	candidate := changelogstate.Base{Revision: f.revision(), Digest: outcome.Digest}
	backup.Annotations[backupsv1alpha1.AnnotationChangeLog] = candidate.Annotation()
	require.NoError(f, f.Update(f.Context(), backup))

	key, err := sealingtest.ClassicKey()
	require.NoError(f, err)
	destination := source.Folder()
	destination.Endpoint = f.env.S3.Endpoint
	credentials := map[string][]byte{
		etcdv1alpha2.AccessKeyIDKey:     []byte(f.env.S3.AccessKey),
		etcdv1alpha2.SecretAccessKeyKey: []byte(f.env.S3.SecretKey),
	}
	target := &mirroring.Mirror{Config: location.StoreConfig(destination, credentials, "")}
	target.Bucket.Prefix = "mirror/"
	target.RecipientKeys = []string{key.Recipient().String()}
	request := mirror.Request{SizeBytes: source.SizeBytes, Checksum: source.Checksum}
	request.Name, err = mirror.NewName(mirror.Origin{
		Namespace:   f.key.Namespace,
		Application: f.key.Name,
		UID:         string(backup.UID),
		Checksum:    source.Checksum,
		Created:     time.Now(),
	})
	require.NoError(f, err)
	prepare := func(context.Context, snapshotinfo.Verified) (*mirroring.Mirror, mirror.Request, error) {
		return target, request, nil
	}
	_, err = f.verifier.Copy(f.Context(), f.key.Namespace, source, "offsite", verifier.Task{}, prepare)
	require.NoError(f, err)
}

func TestABackupWithALogAndAMirrorCausesThreeDownloads(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	primary := f.newAddress(nil)
	f.withBase()
	downloadsFor := func(name, value, logged string) (downloads int) {
		before := len(primary.Requests())
		f.put("/"+name, value, logged)
		f.backUp(name)
		f.verifyAndCopy(name)
		f.flush()
		f.converge()
		for _, request := range primary.Requests()[before:] {
			if strings.HasPrefix(request, "GET ") && strings.HasSuffix(request, ".db") {
				downloads++
			}
		}
		return downloads
	}

	require.Equal(t, 3, downloadsFor("second", "right", "right"))
	require.Equal(t, changelogstate.AuditPassed, f.base("first").Audit)

	require.Greater(t, downloadsFor("third", "right", "wrong"), 3, "a difference is looked up in the snapshot")
	require.Contains(t, f.expect(backupsv1alpha1.ReasonChangeLogMismatch), `1 changed keys, starting with "/third"`)
}
