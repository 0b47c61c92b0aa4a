package artifact

import (
	"context"
	"io"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
)

// These aliases let callers import a single package, and keep the names that earlier releases exported here.
type (
	// Scratch is the folder in which artifacts are unpacked.
	Scratch = scratch.Folder
	// Workspace is the folder of one artifact.
	Workspace = scratch.Workspace

	// Options configures Inspect.
	Options = database.Options
	// Facts describes the contents of a database.
	Facts = database.Facts
	// Count is a number of live keys and their total size.
	Count = database.Count
	// Auth is the state of etcd's authentication in the snapshot.
	Auth = database.Auth
	// Alarm is an alarm that was active when the snapshot was taken.
	Alarm = database.Alarm
	// Member is an entry of the member list.
	Member = database.Member
	// Difference describes how a restore would change the set of live keys.
	Difference = database.Difference
	// Change counts keys by prefix.
	Change = database.Change
)

// AlarmCorrupt is the type of the alarm that etcd raises when members' data differ.
const AlarmCorrupt = database.AlarmCorrupt

// NewScratch initializes a scratch directory; see scratch.New.
func NewScratch(dir string, limit int64, parallel int) (*Scratch, error) {
	return scratch.New(dir, limit, parallel)
}

// OnWaiting returns a context that reports when an operation waits for others; see scratch.OnWaiting.
func OnWaiting(ctx context.Context, notify func(waits bool)) context.Context {
	return scratch.OnWaiting(ctx, notify)
}

// Inspect reads every page and every entry of a database; see database.Inspect.
func Inspect(ctx context.Context, path string, o Options) (Facts, error) {
	return database.Inspect(ctx, path, o)
}

// Prefix returns the first two path segments of a key, such as /registry/pods.
func Prefix(key []byte) string { return database.Prefix(key) }

// Root returns the first path segment of a key, such as registry for /registry/pods/a/b.
func Root(key []byte) string { return database.Root(key) }

// Peek reads only the members, versions and alarms of a database; see database.Peek.
func Peek(ctx context.Context, file io.ReaderAt, size int64) (Facts, error) {
	return database.Peek(ctx, file, size)
}
