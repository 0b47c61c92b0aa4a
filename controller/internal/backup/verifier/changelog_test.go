package verifier

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// verifierWithMirror returns a verifier whose primary store and mirror "offsite" are two buckets of a real S3 server.
func verifierWithMirror(t *testing.T, key *age.X25519Identity) (*Verifier, location.Source) {
	t.Helper()
	server, err := envs3.Start(t.Context(), envs3.Options{Dir: t.TempDir(), Binary: snapshots.Tool(t, "versitygw")})
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	require.NoError(t, server.CreateBucket(t.Context(), "offsite"))
	secret := func(namespace, name string) *corev1.Secret {
		return &corev1.Secret{Namespace: namespace, Name: name, Data: map[string][]byte{
			etcdv1alpha2.AccessKeyIDKey: []byte(server.AccessKey), etcdv1alpha2.SecretAccessKeyKey: []byte(server.SecretKey),
			mirrorv1alpha1.IdentityKey: []byte(key.String()),
		}}
	}
	m := &mirrorv1alpha1.BackupMirror{Name: "offsite"}
	m.Spec.Encryption.Recipients = []mirrorv1alpha1.Recipient{mirrorv1alpha1.Recipient(key.Recipient().String())}
	m.Spec.Destination.S3 = mirrorv1alpha1.S3{
		Endpoint: server.Endpoint, Bucket: "offsite", ForcePathStyle: true,
		CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: "offsite-identity"},
	}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).
		WithObjects(m, secret("system", "offsite-identity"), secret("tenant", "keys"), &corev1.Namespace{Name: "tenant", UID: "u"}).Build()
	require.NoError(t, changelogstate.Trust(t.Context(), c, deps.Uncached{Reader: c}, "system", changelogtest.Signer().PublicPEM()))
	source := location.Source{
		Endpoint: server.Endpoint, Bucket: server.Bucket, Key: "p/x.db", ForcePathStyle: true, CredentialsSecretName: "keys",
		Checksum: "sha256:" + strings.Repeat("5a", 32)}
	name, err := mirror.NewName(mirror.Origin{
		Namespace: "tenant", Application: "etcd", Lineage: "first", UID: "u", Checksum: source.Checksum, Created: time.Now(),
	})
	require.NoError(t, err)
	source.Copies = []location.Copy{{Mirror: "offsite", Name: name}}
	mirrors := mirroring.Opener{Reader: deps.Uncached{Reader: c}, Namespace: "system"}
	return &Verifier{
		Reader:    c,
		Workers:   worker.NewQueue(worker.Options{}),
		Namespace: "system",
		Mirrors:   mirrors,
	}, source
}

// writeLog writes a log with a base at revision 10 and a segment for each of 11 to 13. The mirror lacks the last one.
func writeLog(t *testing.T, v *Verifier, source location.Source, key *age.X25519Identity) (l *changelogtest.Log, segments []string) {
	t.Helper()
	ctx := t.Context()
	began := time.Now().Add(-time.Hour)
	primary, err := v.openStore(ctx, "tenant", source)
	require.NoError(t, err)
	m, err := v.Mirrors.Open(ctx, "offsite")
	require.NoError(t, err)
	id := changelog.Identity{Namespace: "tenant", Application: "etcd", Lineage: "first", ClusterID: "1f"}
	l = changelogtest.New(t, changelog.Beside(primary, source.Key), id, 10, began)
	l.Base("x.db", source.Checksum, 10, began)
	_, record, err := changelog.FetchBase(ctx, l.Dir, l.Keys, "tenant", source.Checksum)
	require.NoError(t, err)
	name := source.Copies[0].Name
	protection := mirror.Protection{Recipients: []age.Recipient{key.Recipient()}}
	writeCopy(t, m, source, key, "")
	require.NoError(t, m.Bucket.WriteBase(ctx, name, record, protection))
	for revision := int64(11); revision <= 13; revision++ {
		at := began.Add(time.Duration(revision) * time.Minute)
		l.Add(changelog.Revision{Number: revision, Received: at, Events: []changelog.Event{changelogtest.Put("/a", "x", 11, revision-10)}})
		segments = append(segments, l.Flush(revision, at))
	}
	for _, segment := range segments[:2] {
		content, err := changelog.FetchSegment(ctx, l.Dir, l.Keys, l.Head.Identity, changelog.SegmentInfo{Name: segment})
		require.NoError(t, err)
		_, err = m.Bucket.WriteSegment(ctx, name, changelog.Segment{Name: segment, Content: content}, protection)
		require.NoError(t, err)
	}
	return l, segments
}

// writeCopy writes a copy whose manifest is valid, and whose snapshot is not.
func writeCopy(t *testing.T, m *mirroring.Mirror, source location.Source, key *age.X25519Identity, namespaceUID string) {
	t.Helper()
	request := mirror.Request{
		Name: source.Copies[0].Name, Snapshot: strings.NewReader("x"), SizeBytes: 1, Checksum: source.Checksum,
		Recipients: []age.Recipient{key.Recipient()}, Replace: true,
	}
	request.Backup.Object.NamespaceUID = namespaceUID
	_, err := m.Bucket.Write(t.Context(), request)
	require.NoError(t, err)
}

func TestTheCopyOfAnEarlierNamespaceIsRefused(t *testing.T) {
	key, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	v, source := verifierWithMirror(t, key)
	m, err := v.Mirrors.Open(t.Context(), "offsite")
	require.NoError(t, err)
	writeCopy(t, m, source, key, "earlier")

	const refusal = "belongs to an earlier namespace"
	require.ErrorContains(t, v.fetchCopy(t.Context(), "tenant", source, source.Copies[0], nil), refusal)
	require.ErrorContains(t, v.withMirroredLog(t.Context(), "tenant", source, source.Copies[0], nil), refusal)
}

func TestAMirrorStandsInForALostChangeLog(t *testing.T) {
	key, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	v, source := verifierWithMirror(t, key)
	l, segments := writeLog(t, v, source, key)
	ctx := t.Context()
	var fallbacks Fallbacks
	restore := Restore{Namespace: "tenant", Fallbacks: &fallbacks}
	resolve := func(source location.Source, target changelog.Target) (location.LogPoint, error) {
		fallbacks = Fallbacks{}
		return v.Resolve(ctx, restore, source, allKeys, target, func(string) *changelog.Head { return &l.Head }, nil)
	}
	latest := changelog.Target{Latest: true}

	pinned, err := resolve(source, changelog.Target{Revision: 12})
	require.NoError(t, err)
	require.Empty(t, fallbacks)
	_, err = resolve(source, changelog.Target{Revision: 14})
	require.ErrorIs(t, err, changelog.ErrUnreachable)

	outage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer outage.Close()
	unavailable := source
	unavailable.Endpoint = outage.URL
	_, err = resolve(unavailable, latest)
	require.Error(t, err, "an outage must not shorten the log")
	require.Equal(t, fault.Transient, fault.ClassOf(err), err)

	require.NoError(t, l.Dir.Delete(ctx, segments[1]))
	point, err := resolve(source, latest)
	require.NoError(t, err)
	require.Equal(t, int64(12), point.Revision)
	require.True(t, point.EndUnverified)
	require.Equal(t, `the change log comes from BackupMirror "offsite", because the primary one is damaged (ChangeLogDamaged)`,
		fallbacks.LogNote)
	require.False(t, fallbacks.LogMissing)
	_, err = resolve(source, changelog.Target{Revision: 13})
	require.Equal(t, backupsv1alpha1.ReasonChangeLogDamaged, fault.ReasonOf(err, ""), err)

	point, err = resolve(source, changelog.Target{Pinned: &pinned.Point})
	require.NoError(t, err)
	require.Equal(t, pinned, point, "a point that was pinned before the damage")
	require.EqualValues(t, len("/a"+"x"), point.CreatedBytes)
	require.EqualValues(t, len("/a"+"x"), point.UpdatedBytes)
}
