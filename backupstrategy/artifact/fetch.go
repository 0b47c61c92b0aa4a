package artifact

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	// maxIdle is the number of consecutive download attempts that may end without progress.
	maxIdle = 3
	// maxChanges is how often a download restarts because the object was replaced.
	maxChanges = 3
)

// File is a snapshot on disk whose bytes have been checked.
type File struct {
	Path string
	Sums Sums
}

// Inspect reads every page and every entry of the snapshot.
func (f File) Inspect(ctx context.Context, o database.Options) (database.Facts, error) {
	o.DatabaseBytes = f.Sums.DatabaseSize()
	return database.Inspect(ctx, f.Path, o)
}

// Fetch downloads an object into the workspace and checks its size, the recorded sha256 and etcd's trailing sha256. An
// interrupted download resumes, or restarts if the object was replaced.
func Fetch(ctx context.Context, from store.Reader, key string, r Record, w *scratch.Workspace) (File, error) {
	for changes := 0; ; changes++ {
		file, err := fetchOnce(ctx, from, key, r, w)
		if !errors.Is(err, store.ErrChanged) || changes == maxChanges {
			return file, err
		}
	}
}

// fetchOnce downloads one version of the object. It removes the file of an earlier try before it reserves space.
func fetchOnce(ctx context.Context, from store.Reader, key string, r Record, w *scratch.Workspace) (File, error) {
	d, err := newDownload(ctx, from, key, r)
	if err != nil {
		return File{}, err
	}

	path := w.Path(scratch.SnapshotName)
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return File{}, scratch.Failed(err)
	}
	if err := w.Need(d.info.Size); err != nil {
		return File{}, err
	}
	out, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return File{}, scratch.Failed(err)
	}
	defer func() { _ = out.Close() }()
	d.out = out
	if err := d.run(ctx); err != nil {
		return File{}, err
	}
	if err := out.Close(); err != nil {
		return File{}, scratch.Failed(err)
	}
	return File{Path: path, Sums: d.sums}, nil
}

// Download is like Fetch, but writes to out, which must be empty and stays open. It does not restart if the object is
// replaced meanwhile, but fails.
func Download(ctx context.Context, from store.Reader, key string, r Record, out io.Writer) error {
	d, err := newDownload(ctx, from, key, r)
	if err != nil {
		return err
	}

	d.out = out
	return d.run(ctx)
}

// download is the state of one object's download, which can resume after an interruption.
type download struct {
	from   store.Reader
	key    string
	want   Record
	info   store.Info
	out    io.Writer
	hasher *hasher
	sums   Sums // set when the download is complete
	buffer []byte
	idle   int // consecutive attempts without progress
}

// newDownload checks the object's size. The caller sets out.
func newDownload(ctx context.Context, from store.Reader, key string, want Record) (*download, error) {
	info, err := from.Head(ctx, key)
	if err != nil {
		return nil, err
	}
	if err := checkSize(info.Size, want); err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	return &download{
		from:   from,
		key:    key,
		want:   want,
		info:   info,
		hasher: newHasher(),
		buffer: make([]byte, readBuffer),
	}, nil
}

// run downloads the object, and checks the sums. It resumes after a transient error, until maxIdle attempts in a row
// have brought no new bytes.
func (d *download) run(ctx context.Context) error {
	for d.hasher.size < d.info.Size {
		sizeBefore := d.hasher.size
		err := d.attempt(ctx)
		if err == nil {
			break
		}

		if d.hasher.size > sizeBefore {
			d.idle = 0
		} else {
			d.idle++
		}
		canResume := ctx.Err() == nil && fault.ClassOf(err) == fault.Transient
		if !canResume || d.idle == maxIdle {
			return err
		}
	}

	d.sums = d.hasher.sums()
	if err := d.sums.Check(d.want); err != nil {
		return fmt.Errorf("%s: %w", d.key, err)
	}
	return nil
}

// attempt reads from the current offset to the end of the object.
func (d *download) attempt(ctx context.Context) error {
	body, err := d.from.Get(ctx, d.key, store.Range{Offset: d.hasher.size, ETag: d.info.ETag})
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	for {
		n, readErr := body.Read(d.buffer)
		if d.hasher.size+int64(n) > d.info.Size {
			return store.Failed("GET "+d.key, store.ErrChanged, fmt.Sprintf("it continues past byte %d", d.info.Size))
		}

		// A Read may return bytes together with an error, so the bytes are stored first.
		if _, err := d.out.Write(d.buffer[:n]); err != nil {
			return scratch.Failed(err)
		}
		_, _ = d.hasher.Write(d.buffer[:n])

		if errors.Is(readErr, io.EOF) {
			break
		}
		if readErr != nil {
			return readErr
		}
	}

	if d.hasher.size < d.info.Size {
		return store.Failed("GET "+d.key, store.ErrUnavailable,
			fmt.Sprintf("the response ended at byte %d of %d", d.hasher.size, d.info.Size))
	}
	return nil
}
