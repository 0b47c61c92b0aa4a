package keysync

import (
	"context"
	"strings"
)

// criticalPaths hold the objects whose loss can cost a disk.
var criticalPaths = []string{"persistentvolumes/", "persistentvolumeclaims/", namespacesPath}

// Revisions describe the live keys just before the write. They tell a restore how it can be undone.
type Revisions struct {
	// Current is etcd's revision.
	Current int64
	// Critical is the highest revision of the volumes, claims and namespaces that the write deletes or changes, or 0.
	Critical int64
}

// readRevisions follows an inspection, which decides what is written. stopped are the prefixes of the control planes
// that are scaled to zero. Only their objects count as critical.
func (s *Syncer) readRevisions(ctx context.Context, stopped []string) (Revisions, error) {
	var found Revisions
	for _, prefix := range stopped {
		if !strings.HasPrefix(prefix, string(s.prefix)) {
			continue
		}
		for _, keys := range spansOfPaths([]byte(prefix), criticalPaths) {
			for change, err := range s.changesIn(ctx, keys) {
				if err != nil {
					return Revisions{}, err
				}
				// The revision of a key that the write creates is 0.
				found.Critical = max(found.Critical, change.Now.Revision)
			}
		}
	}

	var err error
	found.Current, err = s.space.Revision(ctx)
	return found, err
}
