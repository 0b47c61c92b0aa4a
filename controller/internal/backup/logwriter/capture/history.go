package capture

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
)

// fingerprintTimeout is how long a new log waits for the events of its first revision. A restored etcd has none.
const fingerprintTimeout = time.Second

// withEvent adds an event to the fingerprint of its revision.
func withEvent(f logstate.Fingerprint, e *mvccpb.Event) logstate.Fingerprint {
	kv := e.GetKv()
	f.Revision = kv.GetModRevision()
	if e.GetType() == mvccpb.Event_DELETE {
		f.Deletes = crc32.Update(f.Deletes, crc32.IEEETable, kv.GetKey())
		return f
	}
	numbers := binary.AppendVarint(binary.AppendVarint(nil, kv.GetCreateRevision()), kv.GetVersion())
	for _, part := range [][]byte{kv.GetKey(), numbers, kv.GetValue()} {
		f.Puts = crc32.Update(f.Puts, crc32.IEEETable, part)
	}
	return f
}

// readFingerprint returns the fingerprint of a revision, or the zero value if the member does not send it promptly.
func readFingerprint(ctx context.Context, member Member, revision int64) (f logstate.Fingerprint) {
	if revision <= 1 { // an empty etcd
		return f
	}
	ctx, cancel := context.WithTimeout(ctx, fingerprintTimeout)
	defer cancel()
	for batch, err := range member.Watch(ctx, revision) {
		if err != nil {
			break
		}
		for _, e := range batch.Events {
			if e.GetKv().GetModRevision() != revision {
				return f
			}
			f = withEvent(f, e)
		}
		if !batch.Fragment {
			return f
		}
	}
	return logstate.Fingerprint{}
}

// checkReplay ends the replay of the log's last revision, if one is running. It returns a gap if etcd now has other events there: its
// volumes were rolled back, which keeps the cluster ID, and it has since reached that revision again.
func (s *session) checkReplay() error {
	if !s.replaying {
		return nil
	}
	s.replaying = false
	want, got := s.log.last, s.replayed
	// A compaction at this revision keeps its puts, but old releases drop its deletions.
	if want.Revision == s.log.revision && (got.Puts != want.Puts || got.Deletes != 0 && got.Deletes != want.Deletes) {
		return &gap{logstate.CauseClusterChanged, fmt.Sprintf("revision %d differs from the one that was recorded", want.Revision)}
	}
	return nil
}
