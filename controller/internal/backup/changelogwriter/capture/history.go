package capture

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

// A fingerprint holds checksums of the events of one revision. The head has the fingerprint of the log's last revision.
// A new watch replays that revision, and so notices if etcd now has a different history.

const (
	// fingerprintTimeout is how long a new log waits for the events of the revision at which it starts. A restored etcd
	// has no events for that revision.
	fingerprintTimeout = time.Second
	// emptyEtcdRevision is the revision of an etcd to which nothing has been written yet.
	emptyEtcdRevision = 1
)

// addToFingerprint returns the fingerprint of a revision with one more of its events.
func addToFingerprint(fingerprint changelogstate.Fingerprint, event *mvccpb.Event) changelogstate.Fingerprint {
	kv := event.GetKv()
	fingerprint.Revision = kv.GetModRevision()
	if event.GetType() == mvccpb.Event_DELETE {
		fingerprint.Deletes = crc32.Update(fingerprint.Deletes, crc32.IEEETable, kv.GetKey())
		return fingerprint
	}

	numbers := binary.AppendVarint(nil, kv.GetCreateRevision())
	numbers = binary.AppendVarint(numbers, kv.GetVersion())
	for _, part := range [][]byte{kv.GetKey(), numbers, kv.GetValue()} {
		fingerprint.Puts = crc32.Update(fingerprint.Puts, crc32.IEEETable, part)
	}
	return fingerprint
}

// readFingerprint returns the fingerprint of a revision, or the zero value if the member does not send the revision
// promptly.
func readFingerprint(ctx context.Context, member Member, revision int64) changelogstate.Fingerprint {
	if revision <= emptyEtcdRevision {
		return changelogstate.Fingerprint{}
	}
	ctx, cancel := context.WithTimeout(ctx, fingerprintTimeout)
	defer cancel()

	var fingerprint changelogstate.Fingerprint
	for batch, err := range member.Watch(ctx, revision) {
		if err != nil {
			break
		}
		for _, event := range batch.Events {
			if event.GetKv().GetModRevision() != revision {
				return fingerprint
			}
			fingerprint = addToFingerprint(fingerprint, event)
		}
		if !batch.Fragment {
			return fingerprint
		}
	}
	return changelogstate.Fingerprint{}
}

// shouldReplay reports whether a new watch starts at the log's last revision, and not after it.
//
// The replay lets finishReplay compare that revision. It also protects the next revision. If a watch starts exactly at
// the compacted revision, old releases of etcd omit that revision's deletions instead of refusing the watch (etcd issue
// 18089). A watch that starts one revision earlier is refused, so the loss is noticed.
func (s *session) shouldReplay(currentRevision int64) bool {
	hasBacklog := currentRevision > s.log.revision
	// A replay ends only when an event arrives. A backlog guarantees that, and so does a put in the last revision. A
	// deletion does not, because a compaction may have dropped it.
	lastRevisionHasPuts := s.log.fingerprint.Puts != 0
	return hasBacklog || lastRevisionHasPuts
}

// finishReplay ends the replay of the log's last revision, if a replay is in progress.
//
// It returns a gap if etcd now has other events at that revision. That happens if etcd's volumes were rolled back, and
// etcd has since reached that revision again. The cluster ID does not reveal such a rollback, because it stays the
// same.
func (s *session) finishReplay() error {
	if !s.replaying {
		return nil
	}
	s.replaying = false

	recorded := s.log.fingerprint
	if fingerprintKnown := recorded.Revision == s.log.revision; !fingerprintKnown {
		return nil
	}

	putsDiffer := s.replayed.Puts != recorded.Puts
	// A compaction at this revision keeps its puts, but old releases of etcd drop its deletions. So the deletions are
	// compared only if any have arrived.
	deletesDiffer := s.replayed.Deletes != 0 && s.replayed.Deletes != recorded.Deletes
	if putsDiffer || deletesDiffer {
		return &gapError{
			cause:        changelogstate.CauseClusterChanged,
			detail:       fmt.Sprintf("revision %d differs from the one that was recorded", recorded.Revision),
			revisionFell: true,
		}
	}
	return nil
}
