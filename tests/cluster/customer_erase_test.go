package cluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	objects "github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// erase follows the guide on both etcds. The search must find the customer before, and only the neighbours afterwards.
func (j *customerJourney) erase() {
	etcds := []*tenant{j.previous, j.current}
	for _, etcd := range etcds {
		found := strings.Join(etcd.searchFolder(customerMarker), "\n")
		j.t.Logf("before the erasure, the marker is in:\n%s", found)
		require.Regexp(j.t, `(?m)\.db$`, found)
		require.Regexp(j.t, `(?m)\.seg$`, found)
	}

	j.requireKeysGuarded(j.current, j.prod.schema(), "still uses")
	j.requireKeysGuarded(j.previous, j.stopped.schema(), "still uses")
	j.requireKeysGuarded(j.previous, "", "set SCHEMA")

	output := j.shellFor(j.current).paste(j.guide("Erase a customer")...)
	names := regexp.MustCompile(`SCHEMA=(\S+) ETCD_USER=(\S+)`).FindStringSubmatch(output)
	require.NotNil(j.t, names, output)
	for _, etcd := range etcds {
		j.eraseOn(etcd, names[1], names[2])
	}

	for _, etcd := range etcds {
		require.Empty(j.t, etcd.searchFolder(customerMarker))
		require.NotEmpty(j.t, etcd.searchFolder(neighbourMarker))
	}
}

// deleteKeys pastes the guide's deletion of a schema and a user.
func (j *customerJourney) deleteKeys(etcd *tenant, schema, user string) (string, error) {
	sh := j.shellFor(etcd)
	sh.variables["SCHEMA"] = schema
	sh.variables["ETCD_USER"] = user
	etcdctl := commands(j.t, "docs/guides/isolation.md", "Run etcdctl")
	return sh.try(append(etcdctl, j.guide("Delete the keys")...)...)
}

func (j *customerJourney) requireKeysGuarded(etcd *tenant, schema, refusal string) {
	output, err := j.deleteKeys(etcd, schema, "unknown-user")
	require.Error(j.t, err)
	require.Contains(j.t, output, refusal)
}

func (j *customerJourney) eraseOn(etcd *tenant, schema, user string) {
	_, err := j.deleteKeys(etcd, schema, user)
	require.NoError(j.t, err)
	etcd.etcd("the users", func(ctx context.Context, c *clientv3.Client) error {
		users, err := c.UserList(ctx)
		if err == nil {
			require.NotContains(j.t, users.Users, user)
		}
		return err
	})

	sh := j.shellFor(etcd)
	sh.paste(j.guide("Take a clean Backup")...)
	older := sh.paste(j.guide("Remove the older Backups")...)
	sh.paste(j.findCommand(older, "annotate"))
	eventually(j.t, "the older Backups to be deleted", func(context.Context) error {
		older = sh.paste("kubectl cozy-etcd backups -n tenant-a --before after-erasure")
		return unless(!strings.Contains(older, "RETENTION"), "%s", older)
	})
}

// searchFolder returns the objects in the etcd's folder of the bucket that contain the text. It decompresses segments.
func (tn *tenant) searchFolder(text string) (found []string) {
	t := tn.t
	bucket, folder := tn.folder()
	for object, err := range bucket.List(t.Context(), folder) {
		require.NoError(t, err)
		content, err := readObject(t.Context(), bucket, object.Key)
		if errors.Is(err, objects.ErrNotFound) { // A merge has replaced the segment.
			return tn.searchFolder(text)
		}
		require.NoError(t, err, object.Key)
		if bytes.Contains(content, []byte(text)) {
			found = append(found, object.Key)
		}
	}
	return found
}

// folder returns the bucket and the prefix of the etcd's Backups.
func (tn *tenant) folder() (*s3.Store, string) {
	backups := &backupsv1alpha1.BackupList{}
	require.NoError(tn.t, tn.List(tn.t.Context(), backups, client.InNamespace(tn.namespace)))
	i := slices.IndexFunc(backups.Items, func(b backupsv1alpha1.Backup) bool { return !backupstrategy.KindOf(&b).OfOneControlPlane() })
	require.GreaterOrEqual(tn.t, i, 0, "the etcd has no Backup")
	object, err := backupstrategy.RestoreSource(&backups.Items[i])
	require.NoError(tn.t, err)
	config := s3.Config{Endpoint: object.Endpoint, Bucket: object.Bucket, Region: object.Region, ForcePathStyle: object.ForcePathStyle}
	return openStore(config, tn.credentials()), path.Dir(object.Key) + "/"
}

// readObject returns the content of an object, or the decompressed records of a segment.
func readObject(ctx context.Context, bucket *s3.Store, key string) ([]byte, error) {
	body, err := bucket.Get(ctx, key, objects.Range{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	content, err := io.ReadAll(body)
	if err != nil || !strings.HasSuffix(key, ".seg") {
		return content, err
	}

	_, frames, _ := bytes.Cut(content, []byte("\n"))
	return zstd.DecodeTo(nil, frames)
}
