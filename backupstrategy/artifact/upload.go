package artifact

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

const (
	// preparedInfix separates the original's name from the UID.
	preparedInfix = ".prepared-"
	objectSuffix  = ".db"
	// MetadataOwner is the user metadata key of a staged snapshot that holds the RestoreJob's UID.
	MetadataOwner = "cozy-etcd-restore-job-uid"
	// MetadataChecksum is the user metadata key that holds the checksum. One job may stage two copies with different
	// revisions. They have the same key, the same job UID and usually the same size, so only the checksum tells them
	// apart.
	MetadataChecksum = "cozy-etcd-checksum"
)

// PreparedKey returns the key of a RestoreJob's staged snapshot, which is the copy that Prepare makes. The key is next
// to the original, so the same permissions apply, and its name cannot collide with the operator's snapshots.
func PreparedKey(original, uid string) string {
	return strings.TrimSuffix(original, objectSuffix) + preparedInfix + uid + objectSuffix
}

// PreparedFor returns the UID of the RestoreJob that a staged snapshot belongs to, or false for any other key.
func PreparedFor(key string) (uid string, ok bool) {
	name, isObject := strings.CutSuffix(key, objectSuffix)
	_, uid, isPrepared := strings.CutLast(name, preparedInfix)
	if !isObject || !isPrepared {
		return "", false
	}
	return uid, uid != "" && !strings.Contains(uid, "/")
}

// Upload stores a staged snapshot and checks the stored size.
func Upload(ctx context.Context, to store.Store, key, uid string, p Prepared) error {
	f, err := os.Open(p.Path)
	if err != nil {
		return scratch.Failed(err)
	}
	defer func() { _ = f.Close() }()
	metadata := map[string]string{MetadataOwner: uid, MetadataChecksum: p.Checksum}
	if err := to.Put(ctx, key, store.Content{Body: f, Size: p.SizeBytes, Metadata: metadata}); err != nil {
		return err
	}

	info, err := to.Head(ctx, key)
	if err != nil {
		return err
	}
	if info.Size != p.SizeBytes {
		return store.Failed("HEAD "+key, store.ErrUnavailable,
			fmt.Sprintf("the object has %d bytes, but %d were uploaded", info.Size, p.SizeBytes))
	}
	return nil
}
