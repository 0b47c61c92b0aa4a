package verifier

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// TestRestoreFunc starts a verified snapshot and reads it back.
type TestRestoreFunc func(ctx context.Context, w *artifact.Workspace, file artifact.File, facts artifact.Facts) error

// testRestoreTurn allows one test restore at a time, because each may use all the memory that the controller can spare.
var testRestoreTurn = make(chan struct{}, 1)

// Download is a snapshot that was verified in the background, and is still in the scratch directory.
type Download struct {
	Key   string
	File  artifact.File
	Facts artifact.Facts

	ctx       context.Context
	workspace *artifact.Workspace
}

// Detach lets the next verification start while the file is still read. The returned context ends when other work needs the scratch space,
// and the Download must then be closed immediately.
func (d *Download) Detach() context.Context {
	d.workspace.Keep()
	d.workspace.Detach()
	return d.ctx
}

// Close frees the scratch space. It accepts nil.
func (d *Download) Close() {
	if d != nil && d.workspace != nil {
		_ = d.workspace.Close()
	}
}

// VerifyInBackground checks a snapshot as Verify does, but is cancelled as soon as a restore needs the scratch directory. If testRestore is
// not nil, it runs it as well. The caller must close the Download.
func (v *Verifier) VerifyInBackground(
	ctx context.Context, namespace string, source location.Source, testRestore TestRestoreFunc,
) (*Download, error) {
	from, err := v.store(ctx, namespace, source)
	if err != nil {
		return nil, err
	}
	need := source.SizeBytes
	if testRestore != nil {
		need += artifact.PrepareNeed(need)
	}
	d := &Download{Key: source.Key}
	if d.ctx, d.workspace, err = v.Scratch.Borrow(ctx, need); err != nil {
		return nil, err
	}
	if err := d.verify(from, artifact.Record{SizeBytes: source.SizeBytes, Checksum: source.Checksum}, testRestore); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// Stream is a store with a single object, such as the decrypted snapshot of a mirror's copy.
type Stream interface {
	store.Reader
	io.Closer
}

// TestRestoreFrom verifies and test-restores the snapshot that open streams. However slow that is, other verifications continue meanwhile.
func (v *Verifier) TestRestoreFrom(
	ctx context.Context, name string, wanted artifact.Record, test TestRestore, open func(context.Context) Stream,
) (err error) {
	d := &Download{Key: name}
	if d.ctx, d.workspace, err = v.Scratch.Borrow(ctx, wanted.SizeBytes+artifact.PrepareNeed(wanted.SizeBytes)); err != nil {
		return err
	}
	defer d.Close()
	d.workspace.Detach()
	from := open(d.ctx) //nolint:contextcheck // it derives from ctx
	defer func() { _ = from.Close() }()
	err = d.verify(from, wanted, func(ctx context.Context, w *artifact.Workspace, file artifact.File, facts artifact.Facts) error {
		_, err := test.Run(ctx, w, file, facts)
		return err
	})
	if err != nil && errors.Is(d.ctx.Err(), context.Canceled) {
		return d.ctx.Err() // preempted, so the result is meaningless
	}
	return err
}

func (d *Download) verify(from store.Reader, wanted artifact.Record, testRestore TestRestoreFunc) (err error) {
	if d.File, err = artifact.Fetch(d.ctx, from, d.Key, wanted, d.workspace); err != nil {
		return err
	}
	if d.Facts, err = d.File.Inspect(d.ctx, artifact.Options{}); err != nil {
		return fmt.Errorf("%s: %w", d.Key, err)
	}
	if member := corruptMember(d.Facts.Alarms); member != "" {
		return fault.Terminalf(backupsv1alpha1.ReasonCorruptAlarm,
			"the snapshot was taken under a CORRUPT alarm of member %s, so it cannot be restored", member)
	}
	if testRestore == nil {
		return nil
	}
	select {
	case testRestoreTurn <- struct{}{}:
		defer func() { <-testRestoreTurn }()
		return testRestore(d.ctx, d.workspace, d.File, d.Facts)
	case <-d.ctx.Done():
		return d.ctx.Err()
	}
}
