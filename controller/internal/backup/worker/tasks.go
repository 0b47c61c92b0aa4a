package worker

import (
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sync/semaphore"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/overlay"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

func init() {
	tasks := []Task{
		Download{},
		ApplyLog{},
		Inspect{},
		Digest{},
		CheckPassword{},
		RunTestRestore{},
		Prepare{},
		Upload{},
		readStaged{},
		WriteCopy{},
		Audit{},
		CheckStore{},
		addLiveKeys{},
		readKeys{},
		relayReply{},
	}
	for _, task := range tasks {
		gob.Register(task)
	}
}

// Result is what a task returns. Each task sets only its own fields.
type Result struct {
	// Inspect sets Sums and Facts.
	Sums  artifact.Sums
	Facts database.Facts
	// The last addLiveKeys sets Difference.
	Difference database.Difference
	// Digest sets Digest.
	Digest string
	// RunTestRestore sets TestRestore.
	TestRestore TestRestoreResult
	// Prepare sets Prepared.
	Prepared artifact.Prepared
	// readStaged sets Chunk.
	Chunk []byte
	// WriteCopy sets Stored.
	Stored mirror.Stored
	// Audit sets Finding, which is empty if no key differs.
	Finding string
	// readKeys sets Entries and NextKey. NextKey is the start of the next batch, or nil after the last batch.
	Entries []Entry
	NextKey []byte
}

// Download replaces the worker's snapshot, and checks the size, the checksums and the OnlyPrefix of the new snapshot.
type Download struct {
	Object Object
	// Reserve is the scratch space that this task and those after it need. Without that space, nothing is downloaded.
	Reserve int64
}

func (t Download) run(ctx context.Context, s *session, _ *Result) error {
	if err := s.removeSnapshot(); err != nil {
		return err
	}
	if err := s.space.Need(t.Reserve); err != nil {
		return err
	}
	from, err := s.relay.connect(t.Object).snapshotReader()
	if err != nil {
		return err
	}
	s.snapshotName = t.Object.Key
	if mirrorCopy := t.Object.Copy; mirrorCopy != nil {
		bucket, err := t.Object.Bucket.Open()
		if err != nil {
			return err
		}
		identities, err := mirrorCopy.parseIdentities()
		if err != nil {
			return err
		}
		manifest := mirror.Manifest{Name: mirrorCopy.Name, Data: mirrorCopy.Data, Snapshot: mirrorCopy.Snapshot}
		mirrorBucket := mirror.Bucket{Store: bucket, Prefix: t.Object.Key}
		decrypted := mirrorBucket.Read(ctx, manifest, identities)
		defer func() { _ = decrypted.Close() }()

		from = decrypted
		s.snapshotName = mirrorCopy.Name.String()
	}

	from = meteredReader{Reader: from, meter: newMeter(t.Object.SizeBytes)}
	s.snapshot, err = artifact.Fetch(ctx, from, s.snapshotName, t.Object.expectedSums(), s.space)
	if err != nil {
		return err
	}
	if err := checkOnlyPrefix(ctx, s.snapshot, t.Object.OnlyPrefix); err != nil {
		return errors.Join(fmt.Errorf("%s: %w", s.snapshotName, err), s.removeSnapshot())
	}
	return nil
}

// checkOnlyPrefix keeps a snapshot of one control plane from passing for another, or for that of a whole etcd.
func checkOnlyPrefix(ctx context.Context, snapshot artifact.File, expected string) error {
	file, err := os.Open(snapshot.Path)
	if err != nil {
		return scratch.Failed(err)
	}
	defer func() { _ = file.Close() }()

	facts, err := database.Peek(ctx, file, snapshot.Sums.DatabaseSize())
	if err != nil {
		return err
	}
	return facts.CheckOnlyPrefix(expected)
}

// ApplyLog replaces the snapshot with the state at the log's target. If the task fails, the snapshot is unchanged.
type ApplyLog struct {
	Log Log
	// Prefix, if set, drops all other keys.
	Prefix string
}

func (t ApplyLog) run(ctx context.Context, s *session, _ *Result) error {
	t.Log.Beside = s.relay.connect(t.Log.Beside)
	atTarget, _, err := overlay.Apply(ctx, t.Prefix, s.snapshot, t.Log.Revisions(ctx), s.space)
	if err != nil {
		return err
	}
	s.snapshot = atTarget
	return nil
}

// Inspect reads every page and entry of the snapshot.
type Inspect struct {
	// ToStage means that Prepare will follow. Inspect then fails early if there is not enough space for Prepare.
	ToStage bool
	// ToCompare means that LiveKeys will follow.
	ToCompare bool
	// ToReadBelow, if set, is the prefix whose keys will be read. They are then sorted during the same pass.
	ToReadBelow string
}

func (t Inspect) run(ctx context.Context, s *session, result *Result) error {
	if t.ToStage {
		if err := s.space.Need(artifact.PrepareNeed(s.snapshot.Sums.Size)); err != nil {
			return err
		}
	}

	s.comparison.Close()
	var options database.Options
	if t.ToCompare {
		options.Comparison = &s.comparison
	}

	inspect := func(each func(database.Revision) error) (err error) {
		options.EachRevision = each
		s.facts, err = s.snapshot.Inspect(ctx, options)
		return err
	}

	var err error
	if t.ToReadBelow == "" || s.hasKeys(t.ToReadBelow) {
		err = inspect(nil)
	} else {
		err = s.openKeys(ctx, keyspace.Options{Prefix: t.ToReadBelow, Revisions: inspect})
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.snapshotName, err)
	}

	result.Sums = s.snapshot.Sums
	result.Facts = s.facts
	return nil
}

// Digest hashes the keys of the snapshot, so that an Audit need not download the snapshot again.
type Digest struct{}

func (Digest) run(ctx context.Context, s *session, result *Result) error {
	snapshot, err := os.Open(s.snapshot.Path)
	if err != nil {
		return scratch.Failed(err)
	}
	defer func() { _ = snapshot.Close() }()

	result.Digest, err = overlay.Digest(ctx, snapshot, s.space.Dir)
	return err
}

// CheckPassword checks a login against the users of the inspected snapshot.
type CheckPassword struct{ User, Password string }

func (t CheckPassword) run(_ context.Context, s *session, _ *Result) error {
	return s.facts.Auth.CheckPassword(t.User, t.Password)
}

// largeChildProcess limits the child processes that may use all spare memory: an etcd, or an etcdutl on a large
// snapshot. Only one may run at a time, because the workers in the controller share their memory.
var largeChildProcess = semaphore.NewWeighted(1)

// RunTestRestore starts an etcd from the inspected snapshot.
type RunTestRestore struct {
	// Interruptions is how often the controller was killed during earlier attempts. Each interruption halves the memory
	// that the etcd may use.
	Interruptions int
}

func (t RunTestRestore) run(ctx context.Context, s *session, result *Result) error {
	if err := largeChildProcess.Acquire(ctx, 1); err != nil {
		return err
	}
	defer largeChildProcess.Release(1)

	memory := s.TestRestoreMemory >> t.Interruptions // halved once for each interruption
	test := TestRestore{Tools: s.Tools, Dialer: etcd.NetDialer{}, Memory: memory}
	var err error
	result.TestRestore, err = test.Run(ctx, s.space, s.snapshot, s.facts)
	return err
}

// Prepare replaces the snapshot with its staged copy, from which a restored cluster starts.
type Prepare struct {
	// Facts must describe the worker's snapshot.
	Facts database.Facts
	// Bump is added to the snapshot's revision.
	Bump int64
	// Minor is the etcd minor version, such as 3.6.
	Minor string
}

func (t Prepare) run(ctx context.Context, s *session, result *Result) error {
	if s.snapshot.Sums.Size > DefaultSmallBytes {
		if err := largeChildProcess.Acquire(ctx, 1); err != nil {
			return err
		}
		defer largeChildProcess.Release(1)
	}

	options := artifact.PrepareOptions{Workspace: s.space, Tools: s.Tools, Bump: t.Bump, Minor: t.Minor, InPlace: true}
	prepared, err := artifact.Prepare(ctx, s.snapshot, t.Facts, options)
	s.prepared = prepared
	result.Prepared = prepared
	return errors.Join(err, s.removeSnapshot())
}

// Upload stores the staged copy, and removes it from the worker.
type Upload struct {
	Bucket Bucket
	Key    string
	// Owner is the RestoreJob's UID.
	Owner string
}

func (t Upload) run(ctx context.Context, s *session, _ *Result) error {
	defer func() { _ = os.Remove(s.prepared.Path) }()

	bucket, err := t.Bucket.Open()
	if err != nil {
		return err
	}
	return artifact.Upload(ctx, bucket, t.Key, t.Owner, s.prepared)
}

// WriteCopy encrypts the snapshot, and writes the result to a mirror.
type WriteCopy struct {
	Bucket     Bucket
	Prefix     string
	Recipients []string
	// Request is a mirror.Request. It is sent as JSON, the format in which the copy's manifest is stored.
	Request []byte
}

func (t WriteCopy) run(ctx context.Context, s *session, result *Result) error {
	var request mirror.Request
	if err := json.Unmarshal(t.Request, &request); err != nil {
		return fmt.Errorf("decode the request for a copy: %w", err)
	}
	recipients, err := mirror.Recipients(t.Recipients)
	if err != nil {
		return err
	}
	bucket, err := t.Bucket.Open()
	if err != nil {
		return err
	}
	snapshot, err := os.Open(s.snapshot.Path)
	if err != nil {
		return scratch.Failed(err)
	}
	defer func() { _ = snapshot.Close() }()

	request.Recipients = recipients
	request.Snapshot = snapshot
	mirrorBucket := mirror.Bucket{Store: bucket, Prefix: t.Prefix}
	result.Stored, err = mirrorBucket.Write(ctx, request)
	return err
}

// Audit checks that a change log is complete. It applies the log to the previous base, and compares the result with the
// next base.
type Audit struct {
	Previous, Next Object
	// NextDigest, if set, is the Digest of Next. Next is then downloaded only if the result has another digest.
	NextDigest string
	Log        Log
	Filter     changelog.FilterVersion
}

func (t Audit) run(ctx context.Context, s *session, result *Result) error {
	t.Previous = s.relay.connect(t.Previous)
	t.Next = s.relay.connect(t.Next)
	t.Log.Beside = s.relay.connect(t.Log.Beside)

	previous, err := os.Create(s.space.Path("previous.db"))
	if err != nil {
		return scratch.Failed(err)
	}
	defer func() { _ = previous.Close() }()
	next, err := os.Create(s.space.Path("next.db"))
	if err != nil {
		return scratch.Failed(err)
	}
	defer func() { _ = next.Close() }()

	if err := t.Previous.downloadTo(ctx, previous); err != nil {
		return err
	}
	downloadNext := func() (*os.File, error) { return next, t.Next.downloadTo(ctx, next) }
	options := overlay.Options{SpillDir: s.space.Dir, Reserve: s.space.Need, Filter: t.Filter}
	difference, err := overlay.Audit(ctx, previous, t.NextDigest, downloadNext, t.Log.Revisions(ctx), options)
	if err != nil {
		return err
	}
	if !difference.Equal() {
		result.Finding = difference.String()
	}
	return nil
}

// downloadTo downloads and checks an object of the primary store. The file must be empty.
func (o Object) downloadTo(ctx context.Context, file *os.File) error {
	bucket, err := o.snapshotReader()
	if err != nil {
		return err
	}
	return artifact.Download(ctx, bucket, o.Key, o.expectedSums(), file)
}
