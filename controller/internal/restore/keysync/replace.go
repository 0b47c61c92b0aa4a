package keysync

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// ReplacePass reads each live key once for the method Replace. Inspect reads the control planes with their values, and
// CountRest then lists the other keys. Up to etcd 3.6, a member loads the values from its disk even for such a list.
type ReplacePass struct {
	// Count receives each live key.
	Count func(key []byte)
	// MachineNodes are some of the Nodes of Cluster API that Inspect has found only in the running etcd, as root/name.
	MachineNodes []string
	// counted are the spans that Inspect has read.
	counted []span
	deleted deletedObjects
}

// DeletedNames names some of the objects that Inspect has found only in the running etcd.
func (p *ReplacePass) DeletedNames() []string { return p.deleted.names() }

// Inspect checks the control planes of a snapshot that replaces all keys. roots are the first path segments that hold
// Kubernetes objects. space is nil if there is no running etcd. If it fails, it returns the findings of the control
// planes that it has finished, and the prefixes of the others.
func (p *ReplacePass) Inspect(
	ctx context.Context, snapshot verifier.Keys, space etcd.KeySpace, roots []string, allowVolumeDeletion bool,
) (all selection.Findings, unchecked []string, err error) {
	s := &Syncer{space: readAhead{KeySpace: space}, prefix: []byte(checkpoint.RootPrefix), allPrefixes: true}
	s.findControlPlanes(roots)

	inspect := func(prefix string, withLiveKeys bool) error {
		keys := prefixSpan([]byte(prefix))
		live := noEntries
		if withLiveKeys {
			live = observing(readEtcd(ctx, s.space, keys), p.startSpan(keys.from))
		}
		deleted := func(entry keyspace.Entry) {
			p.deleted.add(s.splitKey(entry.Key))
			p.noteMachineNode(prefix, entry)
		}
		found, err := selection.InspectReplace(prefix, snapshot(ctx, keys.from, keys.to), live, deleted)
		if err == nil {
			s.mergeFindings(&all, prefix, found, allowVolumeDeletion)
		}
		return err
	}

	for _, prefix := range s.controlPlanes {
		if err == nil {
			err = inspect(prefix, space != nil)
		}
		if err != nil {
			unchecked = append(unchecked, text.Escape(prefix))
			// The snapshot alone still shows some risks. The first error is the one to report.
			_ = inspect(prefix, false)
		}
	}
	return all, unchecked, err
}

// These keep the list of MachineNodes small enough for a checkpoint.
const (
	maxMachineNodes = 500
	maxNodeKeyBytes = 400
)

// noteMachineNode takes a key below a control plane's prefix that the restore deletes.
func (p *ReplacePass) noteMachineNode(prefix string, entry keyspace.Entry) {
	name, isNode := bytes.CutPrefix(entry.Key[len(prefix):], []byte(kube.NodesFolder))
	if !isNode || len(p.MachineNodes) == maxMachineNodes || len(entry.Key) > maxNodeKeyBytes {
		return
	}
	if value, err := entry.Value(); err != nil || kube.MayHaveMachine(value) {
		p.MachineNodes = append(p.MachineNodes, strings.TrimPrefix(prefix, "/")+string(name))
	}
}

// noEntries is the empty sequence of keys.
func noEntries(func(keyspace.Entry, error) bool) {}

// startSpan adds an empty span to p.counted. It returns a function that counts the next key, and extends that span.
func (p *ReplacePass) startSpan(from []byte) func(key []byte) {
	i := len(p.counted)
	p.counted = append(p.counted, span{from: from, to: from})
	return func(key []byte) {
		p.Count(key)
		p.counted[i].to = singleKeySpan(key).to
	}
}

// CountRest lists the keys that Inspect has not read, also if it has given up or was never called.
func (p *ReplacePass) CountRest(ctx context.Context, member etcd.Keys) error {
	sortSpans(p.counted)
	var openEnd span

	var from []byte
	for _, next := range slices.Concat(p.counted, []span{openEnd}) {
		for key, err := range member.List(ctx, from, next.from) {
			if err != nil {
				return err
			}
			p.Count(key)
		}
		from = next.to
	}
	return nil
}
