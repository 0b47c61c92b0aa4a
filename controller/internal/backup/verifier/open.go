package verifier

import (
	"context"
	"errors"
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// Opened is a proven object that lies in the scratch folder until it is closed.
type Opened struct {
	Proof Verified
	Facts artifact.Facts
	// Keys are those below the prefix that was asked for.
	Keys *keyspace.Snapshot

	Release func() error // of the room
}

// Close gives the room back.
func (o *Opened) Close() error { return errors.Join(o.Keys.Close(), o.Release()) }

// Open proves the object as Prove does, but for a login, and keeps it at hand for whoever reads keys of it. Others may unpack theirs meanwhile.
func (p *Prover) Open(ctx context.Context, namespace string, source location.Source, prefix string) (*Opened, error) {
	file, w, err := p.fetch(ctx, namespace, source)
	if err != nil {
		return nil, err
	}
	o := &Opened{Release: w.Close}
	if o.Facts, err = artifact.Inspect(ctx, file.Path, artifact.Options{DatabaseBytes: file.Sums.DatabaseSize()}); err == nil {
		o.Keys, err = keyspace.Open(ctx, file.Path, keyspace.Options{DatabaseBytes: file.Sums.DatabaseSize(), Prefix: prefix})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", source.Key, err), w.Close())
	}
	o.Proof = proofOf(file, o.Facts)
	w.Keep()
	return o, nil
}
