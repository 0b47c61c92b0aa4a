package state

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// The name of a RestoreJob says what it restores. That is how a later run finds out what an earlier run chose:
//
//	recover-<etcd><snapshot>-<attempt>           restores a snapshot alone
//	recover-<etcd><snapshot>-<target>-<attempt>  also uses the change log
//	recover-move-<successor>-<attempt>           gives one control plane its data
//
// Each part but the attempt's number is a short digest. A successor is a control plane that was created again under the
// same name, but with another key prefix.
const (
	// JobPrefix begins the name of every RestoreJob that the command creates.
	JobPrefix = "recover-"
	// MoveJobPrefix begins the names of the RestoreJobs that write a control plane's data below the prefix of its
	// successor.
	MoveJobPrefix = JobPrefix + "move-"
)

// These are the lengths of the digests in names. Do not change them, or a run will not find the objects of an earlier
// run.
const (
	etcdDigestLength      = 4
	snapshotDigestLength  = 8
	targetDigestLength    = 4
	successorDigestLength = 12
	bucketDigestLength    = 8
)

// EtcdJobPrefix begins the names of all jobs that recover an etcd.
func EtcdJobPrefix(application string) string {
	return JobPrefix + shortDigest(application, etcdDigestLength)
}

// IsRecoveryJob reports whether a name is that of one of the command's jobs for an etcd or its control planes.
func IsRecoveryJob(name, application string) bool {
	return strings.HasPrefix(name, MoveJobPrefix) || strings.HasPrefix(name, EtcdJobPrefix(application))
}

// snapshotJobPrefix begins the names of all jobs that start from a snapshot, whatever their target.
func snapshotJobPrefix(snapshot *importer.Item) string {
	return EtcdJobPrefix(snapshot.Application) + shortDigest(snapshot.Key, snapshotDigestLength) + "-"
}

// TargetJobPrefix begins the names of the jobs for a snapshot and a value of --to. The name depends on the text of that
// value, and not on the time that it means. So a repeated run with "10m ago" keeps the restore of the first run.
func TargetJobPrefix(snapshot *importer.Item, to string) string {
	if to == ToSnapshot {
		return snapshotJobPrefix(snapshot)
	}
	return snapshotJobPrefix(snapshot) + shortDigest(to, targetDigestLength) + "-"
}

// SuccessorJobPrefix begins the names of the jobs that give a successor its data. origin identifies those data. It is
// the UID of the RestoreJob that recovered the etcd, if there is one.
func SuccessorJobPrefix(origin string, successor types.UID) string {
	return MoveJobPrefix + shortDigest(origin+string(successor), successorDigestLength) + "-"
}

// AlternativeBackupName is the name that an imported Backup gets if its original name is taken.
func AlternativeBackupName(snapshot *importer.Item) string {
	return snapshotJobPrefix(snapshot) + shortDigest(snapshot.Object().Bucket, bucketDigestLength)
}

// jobMatchesFlags reports whether an earlier run's job does what the flags ask for now. Without --to and --backup, the
// flags accept any target that starts from the snapshot.
func jobMatchesFlags(jobName string, snapshot *importer.Item, to string, backupNamed bool) bool {
	if to == "" && !backupNamed {
		return strings.HasPrefix(jobName, snapshotJobPrefix(snapshot))
	}
	withoutAttempt := strings.TrimRight(jobName, "0123456789")
	return withoutAttempt == TargetJobPrefix(snapshot, cmp.Or(to, ToSnapshot))
}

// shortDigest returns the first hexadecimal digits of a string's SHA-256.
func shortDigest(s string, length int) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:])[:length]
}
