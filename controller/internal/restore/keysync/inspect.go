package keysync

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
)

// pastInspection is the result of an inspection, with a digest of the keys that it has read.
type pastInspection struct {
	digest   []byte
	findings selection.Findings
}

// inspectControlPlane runs the checks of one control plane. Decoding all its objects takes seconds, so it returns the
// findings of the previous inspection if the view shows that none of them has changed.
func (s *Syncer) inspectControlPlane(ctx context.Context, prefix string) (selection.Findings, error) {
	filter := cmp.Or(s.filter, selection.Whole(prefix))
	digest := sha256.New()
	writes := func(change keyspace.Change) bool {
		restored := !s.leavesUnchanged(change)
		// The snapshot is constant, and a live value is either the snapshot's or identified by its revision.
		fmt.Fprintf(digest, "%q %d %d %t\n", change.Key, change.Verdict, change.Now.Revision, restored)
		return restored
	}

	if s.view.isOpen() && s.view.inspected[prefix].digest != nil {
		keys := prefixSpan([]byte(prefix))
		for change, err := range filter.InspectedKeys(s.snapshotEntries(keys), s.liveEntries(ctx, keys)) {
			if err != nil {
				return selection.Findings{}, err
			}
			writes(change)
		}
		if past := s.view.inspected[prefix]; bytes.Equal(past.digest, digest.Sum(nil)) {
			return past.findings, nil
		}
		digest.Reset()
	}

	found, err := filter.InspectRelated(s.snapshot, s.liveKeys(ctx), writes)
	// An adjusted value may contain the current time.
	reusable := err == nil && len(found.Values) == 0
	if reusable && s.view.isOpen() {
		s.view.inspected[prefix] = pastInspection{digest: digest.Sum(nil), findings: found}
	}
	return found, err
}
