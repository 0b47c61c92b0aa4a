package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	stores3 "github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
)

const (
	presentUID = "11111111-1111-1111-1111-111111111111"
	earlierUID = "22222222-2222-2222-2222-222222222222"
)

// privateInstallation is an installation whose private store is a real S3 server.
type privateInstallation struct {
	*installation
	t      *testing.T
	server *s3.Server
	bucket private.Store
}

func newPrivateInstallation(t *testing.T) *privateInstallation {
	servers.Need(t)
	binary, err := kube.Binary(servers.Dir(), "versitygw")
	require.NoError(t, err)
	server, err := s3.Start(t.Context(), s3.Options{Dir: t.TempDir(), Binary: binary, Bucket: "etcd-backups", Users: true})
	require.NoError(t, err)
	t.Cleanup(server.Stop)

	i := &privateInstallation{installation: newInstallation(t), t: t, server: server}
	i.class.Spec.Strategies[0].Parameters["endpoint"] = server.Endpoint
	i.strategy.Annotations = map[string]string{backupstrategy.AnnotationPrivateStore: i.secret.Name}
	i.secret = *keySecret("system", i.secret.Name, server.AccessKey, server.SecretKey)
	i.bucket.Keys = i.newIdentity()
	i.bucket.Store = stores3.New(stores3.Config{
		Endpoint: server.Endpoint, Bucket: server.Bucket, ForcePathStyle: true,
		AccessKeyID: server.AccessKey, SecretAccessKey: server.SecretKey,
	})
	i.Others = append(i.Others, &corev1.Namespace{Name: "a", UID: presentUID})
	i.backUp("example/a/etcd/~"+presentUID+"/", i.secret.Name)
	return i
}

func keySecret(namespace, name, id, key string) *corev1.Secret {
	return &corev1.Secret{Namespace: namespace, Name: name,
		Data: map[string][]byte{"AWS_ACCESS_KEY_ID": []byte(id), "AWS_SECRET_ACCESS_KEY": []byte(key)}}
}

// newIdentity replaces the identity in the store's Secret.
func (i *privateInstallation) newIdentity() private.Keys {
	identity, err := sealingtest.ClassicKey()
	require.NoError(i.t, err)
	i.secret.Data[private.IdentityKey] = []byte(identity.String())
	keys, err := credentials.PrivateKeys(i.secret.Data)
	require.NoError(i.t, err)
	return keys
}

func (i *privateInstallation) put(keys ...string) {
	for _, key := range keys {
		require.NoError(i.t, i.bucket.Put(i.t.Context(), key, storetest.Content(storetest.Noise(100))))
	}
}

// backUp stores a snapshot in a folder, and adds its Backup.
func (i *privateInstallation) backUp(prefix, secret string) {
	d := backupstrategy.Destination{Endpoint: i.server.Endpoint, Bucket: i.server.Bucket, Prefix: prefix, CredentialsSecretName: secret}
	i.put(d.ObjectKey("s"))
	backup, err := backupstrategy.NewBackup(backupstrategy.BackupRequest{
		Name: "with-" + secret, Namespace: "a", Strategy: i.strategy.Name, Destination: d, Snapshot: "s", TakenAt: metav1.Unix(1e9, 0),
		ApplicationRef: command.Application("etcd"), Artifact: backupsv1alpha1.BackupArtifact{URI: d.URI("s"), SizeBytes: 100},
	})
	require.NoError(i.t, err)
	i.Others = append(i.Others, backup)
}

// result runs only the row PrivateStore, because the row Store refuses the server's loopback address.
func (i *privateInstallation) result() result {
	i.Others = append(i.Others, i.controller, &i.secret)
	byName := func(o client.Object) []string { return []string{o.GetName()} }
	c := fleettest.Builder(i.Tenant).WithIndex(&corev1.Secret{}, "metadata.name", byName).Build()
	checks := newChecker(i.t.Context(), c, fleettest.Source(c), "")
	checks.entries = map[string]classEntry{i.class.Name: {parameters: i.class.Spec.Strategies[0].Parameters, strategy: &i.strategy}}
	var r result
	r.conclude(checks.checkPrivateStores(i.t.Context(), &r))
	return r
}

func TestFaultsOfAPrivateStoreAreFound(t *testing.T) {
	type in = *privateInstallation
	formerKey := func(i in, id, key string) {
		i.backUp("example/a/etcd/", "former")
		i.Others = append(i.Others, keySecret("a", "former", id, key))
	}
	for name, c := range map[string]struct {
		outcome, finding string
		change           func(in)
	}{
		"nothing":        {passed, "", func(in) {}},
		"no identity":    {failed, "protects nothing", func(i in) { delete(i.secret.Data, private.IdentityKey) }},
		"wrong identity": {failed, "does not decrypt 1 of 1 snapshot", func(i in) { i.newIdentity() }},
		"revoked store key": {failed, "cannot be listed", func(i in) {
			i.secret.Data["AWS_ACCESS_KEY_ID"] = []byte("revoked")
		}},
		"the store's key with a tenant without an etcd": {failed, "tenant-b/" + credentials.SecretName + " has the key", func(i in) {
			i.Others = append(i.Others, keySecret("tenant-b", credentials.SecretName, i.server.AccessKey, i.server.SecretKey))
		}},
		"a former key that still works": {failed, "a/former opens the private store", func(i in) {
			id, key, err := i.server.WithoutDelete(t.Context())
			require.NoError(t, err)
			formerKey(i, id, key)
		}},
		"a former key that was revoked": {passed, "", func(i in) { formerKey(i, "revoked", "hunter2") }},
		"unreachable":                   {warning, "pass --endpoint", func(i in) { i.server.Stop() }},
		"unreachable, with a former key": {failed, "a/former has written to the private store", func(i in) {
			formerKey(i, "revoked", "hunter2")
			i.server.Stop()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			i := newPrivateInstallation(t)
			c.change(i)
			r := i.result()
			findings := strings.Join(slices.Concat(r.Failures, r.Warnings), "\n")
			require.Equal(t, c.outcome, r.Outcome, findings)
			require.Contains(t, findings, c.finding)
			require.NotRegexp(t, "hunter2|secret-key|AGE-SECRET", findings)
		})
	}
}

func TestFoldersThatNobodyOwnsAreListed(t *testing.T) {
	i := newPrivateInstallation(t)
	const earlier = "example/a/etcd/~" + earlierUID + "/"
	i.put(
		"example/a/etcd/~"+presentUID+"/changelog/log/1.seg",
		earlier+"s.db.zst.age", earlier+"s.db.zst.age.json", earlier+"changelog/log/1.seg",
		"example/gone/etcd/s.db",
		"example/mixed/etcd/s.db", "example/mixed/etcd/notes.txt",
		"example/velero/backup.tar.gz",
	)
	before, err := i.server.List(t.Context(), "")
	require.NoError(t, err)

	r := i.result()
	require.Equal(t, warning, r.Outcome, r.Failures)
	require.Len(t, r.Warnings, 3)
	require.Regexp(t, "^s3://etcd-backups/"+earlier+" belongs to no etcd and no Backup: 3 objects, .* aws s3 rm .*"+earlier+"'?$",
		r.Warnings[0])
	require.Regexp(t, `gone/etcd/ .*1 object, 100 B, last written .*--exclude '\*/\*'`, r.Warnings[1])
	require.NotContains(t, r.Warnings[2], "aws s3 rm")

	after, err := i.server.List(t.Context(), "")
	require.NoError(t, err)
	require.Equal(t, before, after)
}

func TestTenantsNeedNoSecretForAPrivateStore(t *testing.T) {
	i := newInstallation(t)
	i.strategy.Annotations = map[string]string{backupstrategy.AnnotationPrivateStore: i.secret.Name}
	// Without an identity, the store is not contacted.
	i.secret.Namespace = "system"
	for _, r := range i.check(t) {
		require.Equal(t, r.Name != "PrivateStore", r.Outcome == passed, "%+v", r)
	}
}
