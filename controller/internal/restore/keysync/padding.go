package keysync

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

const (
	// maxUnpaddedBytes is how much a restore writes between two paddings. It suits members with 512Mi of memory.
	maxUnpaddedBytes = 48 << 20
	// smallWriteBytes is how much a finished write may leave in the members' memory.
	smallWriteBytes = 8 << 20
	// entriesPerWait is how far a restore gets ahead of a slow member. The rest is left to other clients' writes.
	entriesPerWait = etcd.CatchUpEntries / 2
)

// paddedSpace is a KeySpace whose writes do not exhaust the members' memory. A member keeps its latest Raft entries in
// memory whatever their size, and reads them again when it starts. So a paddedSpace regularly appends entries that
// change nothing, until they have displaced the large ones.
//
// It serves all attempts of one write. Each attempt calls begin.
type paddedSpace struct {
	etcd.KeySpace
	request Request
	lag     *lagCheck
	// versions has the version that each responding member has reported, by its host.
	versions map[string]string

	// unpaddedBytes is the size of the transactions since the last complete padding.
	unpaddedBytes int
	// padded counts the entries of an unfinished padding.
	padded int
	// transactions counts the transactions since the last wait for the members.
	transactions int
}

func (c *connection) newPaddedSpace() *paddedSpace {
	p := &paddedSpace{request: c.request, lag: c.newLagCheck(), versions: c.health.versions}
	// Nothing records how much an earlier attempt has written, but the database would show a large write.
	if c.request.Resumed && c.health.databaseBytes > smallWriteBytes {
		p.unpaddedBytes = maxUnpaddedBytes
	}
	return p
}

// begin switches to the connection of a new attempt. It pads first if that is due, so that an attempt that has to wait
// for a member does not read the keys in vain.
func (p *paddedSpace) begin(ctx context.Context, space etcd.KeySpace) error {
	p.KeySpace = space
	return p.prepareTransaction(ctx)
}

// Write counts a failed transaction too, because it may be in the log.
func (p *paddedSpace) Write(ctx context.Context, writes []etcd.Write) (int64, error) {
	if err := p.prepareTransaction(ctx); err != nil {
		return 0, err
	}

	for _, write := range writes {
		p.unpaddedBytes += len(write.Key) + len(write.Value) + writeOverhead
	}
	p.padded = 0
	p.transactions++
	return p.KeySpace.Write(ctx, writes)
}

// prepareTransaction returns once the members can take another transaction.
func (p *paddedSpace) prepareTransaction(ctx context.Context) error {
	needsPadding := p.unpaddedBytes >= maxUnpaddedBytes
	if !needsPadding && p.transactions < entriesPerWait {
		return nil
	}

	if needsPadding {
		if err := p.pad(ctx, p.lag.await); err != nil {
			return err
		}
	}
	if err := p.lag.await(ctx, allMembers); err != nil {
		return err
	}
	p.transactions = 0
	if needsPadding {
		p.unpaddedBytes = 0
	}
	return nil
}

// finish pads after the last transaction. Only small entries follow, which cannot exhaust a member. So a member that
// does not catch up is left behind, and does not keep a restored control plane stopped.
func (p *paddedSpace) finish(ctx context.Context) error {
	if p.unpaddedBytes <= smallWriteBytes {
		return nil
	}
	err := p.pad(ctx, p.lag.await)
	if errors.Is(err, errMemberLags) {
		return p.pad(ctx, func(context.Context, memberSet) error { return nil })
	}
	return err
}

// pad begins or continues a padding. It calls await before each portion.
func (p *paddedSpace) pad(ctx context.Context, await func(context.Context, memberSet) error) error {
	entries, err := p.paddingEntries(ctx)
	if err != nil {
		return err
	}

	for asked := allMembers; p.padded < entries; asked = respondingMembers {
		if err := await(ctx, asked); err != nil {
			return err
		}
		portion := min(entries-p.padded, entriesPerWait)
		if err := p.Pad(ctx, p.request.Prefix+"\x00padding", portion); err != nil {
			return err
		}
		p.padded += portion
	}
	return nil
}

// paddingEntries returns the most that a member needs. It uses what the members run, which may differ from the spec.
func (p *paddedSpace) paddingEntries(ctx context.Context) (int, error) {
	listed, err := members.List(ctx, p.request.Members.Reader, p.request.Cluster)
	if err != nil {
		return 0, err
	}
	if len(listed) == 0 {
		return 0, fmt.Errorf("EtcdCluster %q has no members", p.request.Cluster.GetName())
	}

	entries := 0
	for _, member := range listed {
		version := cmp.Or(p.versions[member.Host()], member.Spec.Version)
		count := rolloutdiff.Member{Member: member}.RunningSnapshotCount()
		entries = max(entries, etcd.PaddingEntries(version, count))
	}
	return entries, nil
}
