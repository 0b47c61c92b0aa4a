package changelog

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const basesPrefix = "bases/"

var (
	checksumPattern = regexp.MustCompile(`^sha256:([0-9a-f]{16})[0-9a-f]{48}$`)
	baseStem        = regexp.MustCompile(`^bases/[0-9a-f]{16}-[0-9a-f]{8}-([0-9a-f]{16})-([0-9]{19})$`)
)

// Base is the record that binds a snapshot to a log.
type Base struct {
	Identity
	// Snapshot is the last part of the snapshot's key. It distinguishes Backups of an idle etcd, which can have the same checksum.
	Snapshot string `json:"snapshot"`
	// Checksum is the snapshot's, as sha256:<hex>.
	Checksum string `json:"checksum"`
	// Revision is read from the snapshot file.
	Revision int64 `json:"revision"`
	// TakenBy is a time by which the snapshot had certainly been taken.
	TakenBy time.Time `json:"takenBy"`
}

type baseRecord struct {
	Version int `json:"version"`
	Base
}

// checksumPrefix returns the start of the names of all records for a checksum, or false if it is no SHA-256.
func checksumPrefix(checksum string) (string, bool) {
	m := checksumPattern.FindStringSubmatch(strings.ToLower(checksum))
	if m == nil {
		return "", false
	}
	return basesPrefix + m[1] + "-", true
}

// snapshotPrefix returns the start of the names of one snapshot's records, or false if the checksum is no SHA-256.
func snapshotPrefix(namespace, snapshot, checksum string) (string, bool) {
	prefix, ok := checksumPrefix(checksum)
	sum := sha256.Sum256([]byte(namespace + "/" + snapshot))
	return prefix + hex.EncodeToString(sum[:4]) + "-", ok
}

// PutBase signs and stores a base record. The caller has checked that the snapshot is of the log's cluster, and not older than its start.
func PutBase(ctx context.Context, d Directory, s *Signer, b Base) error {
	if err := checkLogID(b.LogID); err != nil {
		return err
	}
	prefix, ok := snapshotPrefix(b.Namespace, b.Snapshot, b.Checksum)
	if !ok || b.Revision < 1 || b.TakenBy.IsZero() {
		return fmt.Errorf("the base record of snapshot %q needs a SHA-256 checksum, a revision and a time", b.Snapshot)
	}
	b.Checksum, b.TakenBy = strings.ToLower(b.Checksum), b.TakenBy.UTC()
	content, err := json.Marshal(baseRecord{formatVersion, b})
	if err != nil {
		return fmt.Errorf("encoding the base record of snapshot %q: %w", b.Snapshot, err)
	}
	return d.Put(ctx, s.name(fmt.Sprintf("%s%s-%019d", prefix, b.LogID, b.Revision), baseExtension, content), content)
}

// FindBase returns the verified record of the snapshot with a checksum. The namespace is the one in which the log was written, and must
// not come from a field that a tenant can write. If identical snapshots were recorded, it returns the earliest record of the newest log.
func FindBase(ctx context.Context, a Archive, keys Keys, namespace, checksum string) (Base, error) {
	b, _, err := FetchBase(ctx, a, keys, namespace, checksum)
	return b, err
}

type storedBase struct {
	Base
	object Segment
}

// FetchBase is like FindBase, and also returns the record's name and content.
func FetchBase(ctx context.Context, a Archive, keys Keys, namespace, checksum string) (Base, Segment, error) {
	found, err := findBases(ctx, a, keys, namespace, checksum)
	if err != nil {
		return Base{}, Segment{}, err
	}
	slices.SortStableFunc(found, func(a, b storedBase) int { return a.TakenBy.Compare(b.TakenBy) })
	newest := found[len(found)-1].LogID
	b := found[slices.IndexFunc(found, func(b storedBase) bool { return b.LogID == newest })]
	return b.Base, b.object, nil
}

// findBases returns at least one record, or an error.
func findBases(ctx context.Context, a Archive, keys Keys, namespace, checksum string) (found []storedBase, _ error) {
	prefix, ok := checksumPrefix(checksum)
	if !ok {
		return nil, failure(backupsv1alpha1.ReasonChangeLogNotFound, ErrNoLog, "its checksum %.80q is not a SHA-256", checksum)
	}
	var problem, unknownKey error
	for n, err := range names(ctx, a, prefix, baseExtension) {
		switch {
		case err != nil:
			return nil, err
		case !baseStem.MatchString(n.stem):
		case !keys.knows(n):
			unknownKey = untrusted(n)
		case keys.signed(n):
			b, err := loadBase(ctx, a, n, namespace, checksum)
			switch {
			case err == nil:
				found = append(found, b)
			case fault.ClassOf(err) != fault.Terminal:
				return nil, err
			case !errors.Is(err, store.ErrNotFound):
				problem = err
			}
		}
	}
	if len(found) > 0 {
		return found, nil
	}
	return nil, cmp.Or(problem, unknownKey, failure(backupsv1alpha1.ReasonChangeLogNotFound, ErrNoLog,
		"there is no base record for checksum %s; choose a Backup that was taken while the change log was enabled, "+
			"and within changeLog.retention if that is set", checksum))
}

func loadBase(ctx context.Context, a Archive, n signedName, namespace, checksum string) (storedBase, error) {
	content, err := download(ctx, a, n, nil)
	if err != nil {
		return storedBase{}, err
	}
	var r baseRecord
	if err := decodeVersioned(n, content, &r); err != nil {
		return storedBase{}, err
	}
	if r.Namespace != namespace || !strings.EqualFold(r.Checksum, checksum) {
		return storedBase{}, damaged("%s was not written for this snapshot in namespace %q", n, namespace)
	}
	return storedBase{r.Base, Segment{Name: n.full, Content: content}}, nil
}
