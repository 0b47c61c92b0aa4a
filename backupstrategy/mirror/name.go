package mirror

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"time"
)

const (
	timeLayout = "20060102T150405Z"
	idLength   = 16
	// unknownLineage names the Backups that record no lineage.
	unknownLineage = "unknown"
)

var (
	// segment matches Kubernetes names and UIDs. It excludes slashes, "..", and all that needs quoting in a URL or a shell.
	segment  = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{0,252}$`)
	lastPart = regexp.MustCompile(`^([0-9]{8}T[0-9]{6}Z)-([0-9a-f]{16})$`)
	checksum = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)
)

// Name identifies a copy within a mirror. It is comparable, and its text is NAMESPACE/APPLICATION/LINEAGE/TIME-ID.
type Name struct {
	Namespace, Application, Lineage string
	Time                            time.Time // when the snapshot was taken, in whole seconds of UTC
	ID                              string
}

// Origin is what a name derives from. Only Namespace, UID and Created are out of a tenant's reach.
type Origin struct {
	Namespace, Application, Lineage string
	UID                             string // of the Backup
	Checksum                        string // of the snapshot, as sha256:<hex>
	TakenAt                         time.Time
	Created                         time.Time // the Backup's creationTimestamp
}

// NewName returns the name of a Backup's copy. Its time is never later than the Backup's creation, so a copy cannot outrank future ones.
// Its ID covers the UID and the checksum, so no other Backup and no other content can have the same name.
func NewName(o Origin) (Name, error) {
	switch {
	case !segment.MatchString(o.Namespace) || !segment.MatchString(o.Application):
		return Name{}, fmt.Errorf("namespace %q and application %q must be valid Kubernetes names", o.Namespace, o.Application)
	case o.UID == "" || o.Created.Unix() <= 0:
		return Name{}, fmt.Errorf("the Backup of %s/%s has no UID or creation time", o.Namespace, o.Application)
	case !checksum.MatchString(strings.ToLower(o.Checksum)):
		return Name{}, fmt.Errorf("the checksum %q is not sha256: and 64 hex digits", o.Checksum)
	}
	n := Name{
		Namespace: o.Namespace, Application: o.Application, Lineage: cmp.Or(o.Lineage, unknownLineage), Time: o.Created,
		ID: idOf(o.UID, o.Checksum),
	}
	if o.TakenAt.Unix() > 0 && o.TakenAt.Before(o.Created) {
		n.Time = o.TakenAt
	}
	n.Time = time.Unix(n.Time.Unix(), 0).UTC()
	if !segment.MatchString(n.Lineage) {
		n.Lineage = shortHash(n.Lineage)
	}
	return n, nil
}

// IsCopyOf reports whether the name is that of a Backup with this UID and a snapshot with this checksum.
func (n Name) IsCopyOf(uid, checksum string) bool { return n.ID == idOf(uid, checksum) }

func idOf(uid, checksum string) string { return shortHash(uid + " " + strings.ToLower(checksum)) }

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])[:idLength]
}

// ParseName is the inverse of Name.String.
func ParseName(text string) (Name, error) {
	parts := strings.Split(text, "/")
	if len(parts) == 4 && segment.MatchString(parts[0]) && segment.MatchString(parts[1]) && segment.MatchString(parts[2]) {
		if last := lastPart.FindStringSubmatch(parts[3]); last != nil {
			if at, err := time.Parse(timeLayout, last[1]); err == nil {
				return Name{Namespace: parts[0], Application: parts[1], Lineage: parts[2], Time: at, ID: last[2]}, nil
			}
		}
	}
	return Name{}, fmt.Errorf("%.300q is not the name of a copy, which is NAMESPACE/APPLICATION/LINEAGE/TIME-ID", text)
}

// String returns the name without the mirror's prefix and without a suffix.
func (n Name) String() string {
	return n.Namespace + "/" + n.Application + "/" + n.Lineage + "/" + n.Time.UTC().Format(timeLayout) + "-" + n.ID
}

// MarshalText implements encoding.TextMarshaler.
func (n Name) MarshalText() ([]byte, error) { return []byte(n.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *Name) UnmarshalText(text []byte) (err error) {
	*n, err = ParseName(string(text))
	return err
}
