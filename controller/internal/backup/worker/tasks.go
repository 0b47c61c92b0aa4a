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
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/overlay"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

func init() {
	for _, task := range []Task{
		Download{}, ApplyLog{}, Inspect{}, CheckPassword{}, RunTestRestore{}, Prepare{}, Upload{}, WriteCopy{}, Audit{}, addLiveKeys{}, readKeys{},
	} {
		gob.Register(task)
	}
}

// Result has a field for each task that returns something.
type Result struct {
	Sums        artifact.Sums // Inspect
	Facts       artifact.Facts
	TestRestore TestRestoreResult
	Prepared    artifact.Prepared
	Stored      mirror.Stored // WriteCopy
	Finding     string        // Audit; empty if no key differs
	Entries     []Entry       // readKeys
	NextKey     []byte
}

// Download replaces the worker's snapshot, and checks its size and checksums.
type Download struct {
	Object Object
	// Reserve is the scratch space without which the download is pointless.
	Reserve int64
}

func (t Download) run(ctx context.Context, s *session, _ *Result) error {
	if err := s.removeSnapshot(); err != nil {
		return err
	}
	if err := s.space.Need(t.Reserve); err != nil {
		return err
	}
	bucket, err := t.Object.Bucket.Open()
	if err != nil {
		return err
	}
	var from store.Reader = bucket
	if s.name = t.Object.Key; t.Object.Copy != nil {
		c := t.Object.Copy
		identities, err := c.identities()
		if err != nil {
			return err
		}
		manifest := mirror.Manifest{Name: c.Name, Data: c.Data, Snapshot: c.Snapshot}
		plain := mirror.Bucket{Store: bucket, Prefix: t.Object.Key}.Read(ctx, manifest, identities)
		defer func() { _ = plain.Close() }()
		from, s.name = plain, c.Name.String()
	}
	s.file, err = artifact.Fetch(ctx, from, s.name, t.Object.record(), s.space)
	return err
}

func (o Object) record() artifact.Record {
	return artifact.Record{SizeBytes: o.SizeBytes, Checksum: o.Checksum}
}

// ApplyLog replaces the snapshot with the state at the log's target. If it fails, the snapshot is unchanged.
type ApplyLog struct{ Log Log }

func (t ApplyLog) run(ctx context.Context, s *session, _ *Result) error {
	file, _, err := overlay.Apply(ctx, s.file, t.Log.Revisions(ctx), s.space)
	if err == nil {
		s.file = file
	}
	return err
}

// Inspect reads every page and entry of the snapshot, and compares it with the keys of AddLiveKeys if there are any.
type Inspect struct {
	// ToStage makes it fail early if there is not enough space for Prepare.
	ToStage bool
}

func (t Inspect) run(ctx context.Context, s *session, r *Result) (err error) {
	if t.ToStage {
		if err := s.space.Need(artifact.PrepareNeed(s.file.Sums.Size)); err != nil {
			return err
		}
	}
	if s.facts, err = s.file.Inspect(ctx, artifact.Options{Compare: s.liveKeys.all()}); err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	r.Sums, r.Facts = s.file.Sums, s.facts
	return nil
}

// CheckPassword checks a login against the users of the inspected snapshot.
type CheckPassword struct{ User, Password string }

func (t CheckPassword) run(_ context.Context, s *session, _ *Result) error {
	return s.facts.Auth.CheckPassword(t.User, t.Password)
}

// largeChild allows a process one child at a time that may use all the memory that it can spare.
var largeChild = semaphore.NewWeighted(1)

// RunTestRestore starts an etcd from the inspected snapshot.
type RunTestRestore struct {
	// Interruptions is how often the controller was killed during it. Each halves the memory that the etcd may use.
	Interruptions int
}

func (t RunTestRestore) run(ctx context.Context, s *session, r *Result) (err error) {
	if err := largeChild.Acquire(ctx, 1); err != nil {
		return err
	}
	defer largeChild.Release(1)
	test := TestRestore{Tools: s.Tools, Dialer: etcd.NetDialer{}, Memory: s.TestRestoreMemory >> t.Interruptions}
	r.TestRestore, err = test.Run(ctx, s.space, s.file, s.facts)
	return err
}

// Prepare replaces the snapshot with its staged copy. The facts must be the snapshot's.
type Prepare struct {
	Facts artifact.Facts
	Bump  int64
	Minor string
}

func (t Prepare) run(ctx context.Context, s *session, r *Result) (err error) {
	if s.file.Sums.Size > DefaultSmallBytes {
		if err := largeChild.Acquire(ctx, 1); err != nil {
			return err
		}
		defer largeChild.Release(1)
	}
	s.prepared, err = artifact.Prepare(ctx, s.file, t.Facts, artifact.PrepareOptions{
		Workspace: s.space, Tools: s.Tools, Bump: t.Bump, Minor: t.Minor,
	})
	r.Prepared = s.prepared
	return errors.Join(err, s.removeSnapshot())
}

// Upload stores the staged copy, and removes it from the worker. Owner is the RestoreJob's UID.
type Upload struct {
	Bucket     Bucket
	Key, Owner string
}

func (t Upload) run(ctx context.Context, s *session, _ *Result) error {
	defer func() { _ = os.Remove(s.prepared.Path) }()
	to, err := t.Bucket.Open()
	if err != nil {
		return err
	}
	return artifact.Upload(ctx, to, t.Key, t.Owner, s.prepared)
}

// WriteCopy encrypts the snapshot into a mirror.
type WriteCopy struct {
	Bucket     Bucket
	Prefix     string
	Recipients []string
	// Request is a mirror.Request in JSON, the format that its manifest is stored in.
	Request []byte
}

func (t WriteCopy) run(ctx context.Context, s *session, r *Result) error {
	var request mirror.Request
	err := json.Unmarshal(t.Request, &request)
	if err != nil {
		return fmt.Errorf("decode the request for a copy: %w", err)
	}
	if request.Recipients, err = mirror.Recipients(t.Recipients); err != nil {
		return err
	}
	to, err := t.Bucket.Open()
	if err != nil {
		return err
	}
	file, err := os.Open(s.file.Path)
	if err != nil {
		return scratch.Failed(err)
	}
	defer func() { _ = file.Close() }()
	request.Snapshot = file
	r.Stored, err = mirror.Bucket{Store: to, Prefix: t.Prefix}.Write(ctx, request)
	return err
}

// Audit downloads two bases from the primary store, and compares the first plus the log with the second.
type Audit struct {
	Bases  [2]Object
	Log    Log
	Filter changelog.FilterVersion
}

func (t Audit) run(ctx context.Context, s *session, r *Result) (err error) {
	var files [2]*os.File
	for i, base := range t.Bases {
		if files[i], err = os.Create(s.space.Path(fmt.Sprintf("base-%d.db", i))); err != nil {
			return scratch.Failed(err)
		}
		defer func() { _ = files[i].Close() }()
		from, err := base.Bucket.Open()
		if err != nil {
			return err
		}
		if err := artifact.Download(ctx, from, base.Key, base.record(), files[i]); err != nil {
			return err
		}
	}
	options := overlay.Options{SpillDir: s.space.Dir, Reserve: s.space.Need, Filter: t.Filter}
	difference, err := overlay.Audit(ctx, files[0], files[1], t.Log.Revisions(ctx), options)
	if err == nil && !difference.Equal() {
		r.Finding = difference.String()
	}
	return err
}
