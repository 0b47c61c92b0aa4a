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
	"strconv"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	basesPrefix = "bases/"
	// snapshotHashBytes is how much of the hash of a snapshot's namespace and name goes into the name of a base record.
	snapshotHashBytes = 4
)

var (
	// checksumPattern matches a snapshot's checksum, and captures the digits that go into the name of a base record.
	checksumPattern = regexp.MustCompile(`^sha256:([0-9a-f]{16})[0-9a-f]{48}$`)
	// baseStem matches the stem of a base record's name, bases/CHECKSUM-SNAPSHOT-LOGID-REVISION, and captures the log
	// ID and the revision.
	baseStem = regexp.MustCompile(`^bases/[0-9a-f]{16}-[0-9a-f]{8}-([0-9a-f]{16})-([0-9]{19})$`)
)

// Base is the record that binds a snapshot to a log. It says that the log's revisions can be applied to the snapshot.
type Base struct {
	Identity
	// Snapshot is the last part of the snapshot's key. It distinguishes Backups of an idle etcd, which can have the
	// same checksum.
	Snapshot string `json:"snapshot"`
	// Checksum is the snapshot's checksum, as sha256:<hex>.
	Checksum string `json:"checksum"`
	// Revision is the revision that was read from the snapshot file.
	Revision int64 `json:"revision"`
	// TakenBy is a time by which the snapshot had certainly been taken.
	TakenBy time.Time `json:"takenBy"`
}

// baseRecord is the stored form of a Base.
type baseRecord struct {
	Version int `json:"version"`
	Base
}

// baseName is the parsed name of a base record.
type baseName struct {
	signedName
	logID    string
	revision int64
}

// parseBaseName reads the log ID and the revision from a name. It does not verify the signature.
func parseBaseName(name signedName) (baseName, bool) {
	match := baseStem.FindStringSubmatch(name.stem)
	if match == nil {
		return baseName{}, false
	}
	revision, err := strconv.ParseInt(match[2], 10, 64)
	if err != nil {
		return baseName{}, false
	}
	return baseName{signedName: name, logID: match[1], revision: revision}, true
}

// checksumPrefix returns the prefix that the names of all base records for a checksum share. It returns false if the
// checksum is not a SHA-256.
func checksumPrefix(checksum string) (string, bool) {
	match := checksumPattern.FindStringSubmatch(strings.ToLower(checksum))
	if match == nil {
		return "", false
	}
	return basesPrefix + match[1] + "-", true
}

// snapshotPrefix returns the prefix that the names of one snapshot's base records share. It returns false if the
// checksum is not a SHA-256.
func snapshotPrefix(namespace, snapshot, checksum string) (string, bool) {
	prefix, ok := checksumPrefix(checksum)
	if !ok {
		return "", false
	}
	sum := sha256.Sum256([]byte(namespace + "/" + snapshot))
	return prefix + hex.EncodeToString(sum[:snapshotHashBytes]) + "-", true
}

// PutBase signs and stores a base record. The caller must have checked that the snapshot was taken from the log's
// cluster, and is not older than the start of the log.
func PutBase(ctx context.Context, d Directory, s *Signer, b Base) error {
	if err := checkLogID(b.LogID); err != nil {
		return err
	}
	prefix, hasChecksum := snapshotPrefix(b.Namespace, b.Snapshot, b.Checksum)
	hasPosition := b.Revision >= 1 && !b.TakenBy.IsZero()
	if !hasChecksum || !hasPosition {
		return fmt.Errorf("the base record of snapshot %q needs a SHA-256 checksum, a revision and a time", b.Snapshot)
	}

	b.Checksum = strings.ToLower(b.Checksum)
	b.TakenBy = b.TakenBy.UTC()
	content, err := json.Marshal(baseRecord{Version: formatVersion, Base: b})
	if err != nil {
		return fmt.Errorf("encoding the base record of snapshot %q: %w", b.Snapshot, err)
	}

	stem := fmt.Sprintf("%s%s-%019d", prefix, b.LogID, b.Revision)
	return d.Put(ctx, s.signName(stem, baseExtension, content), content)
}

// FindBase returns the verified base record of the snapshot with a checksum. If identical snapshots were recorded, it
// returns the earliest record of the newest log.
//
// The namespace is the namespace in which the log was written. It must not come from a field that a tenant can write.
func FindBase(ctx context.Context, a Archive, keys Keys, namespace, checksum string) (Base, error) {
	base, _, err := FetchBase(ctx, a, keys, namespace, checksum)
	return base, err
}

// storedBase is a base record together with the object that it was read from.
type storedBase struct {
	Base
	// object has the record's name and content. The type Segment stands for any object in a Directory.
	object Segment
}

// FetchBase is like FindBase, and also returns the record's name and content.
func FetchBase(ctx context.Context, a Archive, keys Keys, namespace, checksum string) (Base, Segment, error) {
	records, err := findBases(ctx, a, keys, namespace, checksum)
	if err != nil {
		return Base{}, Segment{}, err
	}

	slices.SortStableFunc(records, func(a, b storedBase) int { return a.TakenBy.Compare(b.TakenBy) })
	newestLogID := records[len(records)-1].LogID
	earliest := slices.IndexFunc(records, func(record storedBase) bool { return record.LogID == newestLogID })
	return records[earliest].Base, records[earliest].object, nil
}

// findBases returns the verified base records for a checksum. It returns at least one record, or an error. A damaged
// record or an unknown key is an error only if no other record can be used. findBases ignores a name with a wrong
// signature, because such a name is forged.
func findBases(ctx context.Context, archive Archive, keys Keys, namespace, checksum string) ([]storedBase, error) {
	prefix, ok := checksumPrefix(checksum)
	if !ok {
		return nil, noLog("its checksum %.80q is not a SHA-256", checksum)
	}

	var records []storedBase
	var loadErr, unknownKeyErr error
	for name, err := range listNames(ctx, archive, prefix, baseExtension) {
		if err != nil {
			return nil, err
		}
		if !baseStem.MatchString(name.stem) {
			continue
		}
		if !keys.hasKeyOf(name) {
			unknownKeyErr = untrusted(name)
			continue
		}
		if !keys.hasSigned(name) {
			continue
		}

		record, err := loadBase(ctx, archive, name, namespace, checksum)
		if err != nil {
			if fault.ClassOf(err) != fault.Terminal {
				return nil, err
			}
			deletedMeanwhile := errors.Is(err, store.ErrNotFound)
			if !deletedMeanwhile {
				loadErr = err
			}
			continue
		}
		records = append(records, record)
	}
	if len(records) > 0 {
		return records, nil
	}

	notFoundErr := noLog("there is no base record for checksum %s; "+
		"only the Backups of a Plan become bases, so a manual Backup without planRef or a safety snapshot is not one. "+
		"Choose a Backup that a Plan took with the change log enabled, within changeLog.retention if that is set",
		checksum)
	return nil, cmp.Or(loadErr, unknownKeyErr, notFoundErr)
}

// loadBase downloads a base record whose name has been verified, and checks that it belongs to the snapshot.
func loadBase(ctx context.Context, archive Archive, name signedName, namespace, checksum string) (storedBase, error) {
	content, err := download(ctx, archive, name, nil)
	if err != nil {
		return storedBase{}, err
	}

	var record baseRecord
	if err := decodeVersioned(name, content, &record); err != nil {
		return storedBase{}, err
	}
	if record.Namespace != namespace || !strings.EqualFold(record.Checksum, checksum) {
		return storedBase{}, damaged("%s was not written for this snapshot in namespace %q", name, namespace)
	}
	return storedBase{Base: record.Base, object: Segment{Name: name.full, Content: content}}, nil
}
