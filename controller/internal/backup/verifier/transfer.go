package verifier

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

const (
	spooledFile = "snapshot.zst.age"
	// A stream has stalled if etcd takes streamStall to send the next stallBytes.
	streamStall = time.Minute
	stallBytes  = 1 << 20
)

// Stream writes a snapshot of a running etcd. It may be called again, and then writes a new snapshot.
type Stream = func(context.Context, io.Writer) error

// Transfer stores a restore's snapshot of a running etcd in an encrypted folder, and returns its size and checksum. It
// checks etcd's own checksum, but reads no page. After an error, the object may exist.
func (v *Verifier) Transfer(
	ctx context.Context, namespace string, target location.Source, stream Stream,
) (artifact.Record, error) {
	return v.transfer(ctx, namespace, target, stream, v.Workers.Transfer)
}

// TransferInBackground is Transfer for a backup, which gives way to restores.
func (v *Verifier) TransferInBackground(
	ctx context.Context, namespace string, target location.Source, stream Stream,
) (artifact.Record, error) {
	return v.transfer(ctx, namespace, target, stream, v.Workers.TransferInBackground)
}

// transfer encodes the snapshot into a file, and then uploads that. A direct upload to a slow store would keep etcd's
// snapshot open, and a defragmentation would then stall the member.
func (v *Verifier) transfer(
	ctx context.Context, namespace string, target location.Source, stream Stream,
	inTurn func(context.Context, string, worker.Spool) error,
) (artifact.Record, error) {
	if !target.Private || !target.Encrypted() {
		return artifact.Record{}, fmt.Errorf("%s is not in an encrypted folder of a private store", target.URI())
	}
	bucket, err := v.openStore(ctx, namespace, target)
	if err != nil {
		return artifact.Record{}, err
	}

	var sums artifact.Sums
	err = inTurn(ctx, namespace, func(ctx context.Context, space *scratch.Workspace) error {
		file, err := os.OpenFile(space.Path(spooledFile), os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
		if err != nil {
			return scratch.Failed(err)
		}
		defer func() { _ = file.Close() }()

		spool := &reservingFile{file: file, space: space}
		sums, err = encode(ctx, bucket, stream, spool)
		if err != nil {
			return cmp.Or(spool.err, err)
		}
		return bucket.PutEncoded(ctx, target.Key, io.NewSectionReader(file, 0, spool.size), sums.Size)
	})
	return artifact.Record{SizeBytes: sums.Size, Checksum: sums.Checksum()}, err
}

// encode compresses and encrypts a stream, and checks that it is a complete snapshot.
func encode(ctx context.Context, bucket private.Store, stream Stream, to io.Writer) (artifact.Sums, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(streamStall, func() { cancel(fmt.Errorf("etcd has sent less than 1 MiB in %s", streamStall)) })
	defer stall.Stop()

	var sums artifact.Sums
	var streamErr error
	err := bucket.Encode(to, func(encoder io.Writer) error {
		sums, streamErr = artifact.HashStream(func(hasher io.Writer) error {
			return stream(ctx, io.MultiWriter(hasher, encoder, &postponing{timer: stall}))
		})
		return streamErr
	})
	if err != nil {
		return sums, cmp.Or(context.Cause(ctx), streamErr, err)
	}
	return sums, sums.Check(artifact.Record{})
}

// postponing restarts the timer of a stall after each stallBytes.
type postponing struct {
	timer   *time.Timer
	written int
}

// Write implements io.Writer.
func (p *postponing) Write(data []byte) (int, error) {
	p.written += len(data)
	if p.written >= stallBytes {
		p.written = 0
		p.timer.Reset(streamStall)
	}
	return len(data), nil
}

// reservingFile reserves scratch space as a file grows.
type reservingFile struct {
	file           *os.File
	space          *scratch.Workspace
	size, reserved int64
	// err is the failure of a write, whose class the encoder drops.
	err error
}

// Write implements io.Writer.
func (f *reservingFile) Write(data []byte) (int, error) {
	if f.size+int64(len(data)) > f.reserved {
		if f.err = f.space.Need(reserveStep); f.err != nil {
			return 0, f.err
		}
		f.reserved = f.size + reserveStep
	}
	n, err := f.file.Write(data)
	f.size += int64(n)
	f.err = scratch.Failed(err)
	return n, f.err
}
