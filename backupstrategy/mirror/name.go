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
	// shortHashLength is the number of hex digits in a short hash, such as the ID of a copy.
	shortHashLength = 16
	// unknownLineage is the lineage in the names of Backups that record no lineage.
	unknownLineage = "unknown"
	// namePartCount is the number of parts in NAMESPACE/APPLICATION/LINEAGE/TIME-ID.
	namePartCount = 4
)

var (
	// namePartPattern matches Kubernetes names and UIDs. It excludes slashes, the name "..", and all characters that
	// need quoting in a URL or a shell.
	namePartPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{0,252}$`)
	// timeAndIDPattern matches the last part of a name, and captures the time and the ID.
	timeAndIDPattern = regexp.MustCompile(`^([0-9]{8}T[0-9]{6}Z)-([0-9a-f]{16})$`)
	checksumPattern  = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)
)

// Name identifies a copy within a mirror. It is comparable, and its text is NAMESPACE/APPLICATION/LINEAGE/TIME-ID.
type Name struct {
	Namespace, Application, Lineage string
	// Time is when the snapshot was taken, in whole seconds of UTC.
	Time time.Time
	ID   string
}

// Origin holds the facts about a Backup from which the name of its copy derives. A tenant can influence all of them
// except Namespace, UID and Created.
type Origin struct {
	Namespace, Application, Lineage string
	// UID is the Backup's UID.
	UID string
	// Checksum is the snapshot's checksum, as sha256:<hex>.
	Checksum string
	TakenAt  time.Time
	// Created is the Backup's creationTimestamp.
	Created time.Time
}

// NewName returns the name of a Backup's copy.
//
// The name's time is never later than the Backup's creation, so that a copy cannot appear newer than future copies.
// The name's ID covers the UID and the checksum, so that no other Backup and no other content can have the same name.
func NewName(o Origin) (Name, error) {
	if !namePartPattern.MatchString(o.Namespace) || !namePartPattern.MatchString(o.Application) {
		return Name{}, fmt.Errorf("namespace %q and application %q must be valid Kubernetes names",
			o.Namespace, o.Application)
	}
	if o.UID == "" || o.Created.Unix() <= 0 {
		return Name{}, fmt.Errorf("the Backup of %s/%s has no UID or creation time", o.Namespace, o.Application)
	}
	if !checksumPattern.MatchString(strings.ToLower(o.Checksum)) {
		return Name{}, fmt.Errorf("the checksum %q is not sha256: and 64 hex digits", o.Checksum)
	}

	lineage := cmp.Or(o.Lineage, unknownLineage)
	if !namePartPattern.MatchString(lineage) {
		lineage = shortHash(lineage)
	}

	taken := o.Created
	takenAtIsPlausible := o.TakenAt.Unix() > 0 && o.TakenAt.Before(o.Created)
	if takenAtIsPlausible {
		taken = o.TakenAt
	}

	return Name{
		Namespace:   o.Namespace,
		Application: o.Application,
		Lineage:     lineage,
		Time:        time.Unix(taken.Unix(), 0).UTC(),
		ID:          copyID(o.UID, o.Checksum),
	}, nil
}

// IsCopyOf reports whether the name belongs to a Backup with this UID and a snapshot with this checksum.
func (n Name) IsCopyOf(uid, checksum string) bool { return n.ID == copyID(uid, checksum) }

func copyID(uid, checksum string) string { return shortHash(uid + " " + strings.ToLower(checksum)) }

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])[:shortHashLength]
}

// ParseName is the inverse of Name.String.
func ParseName(text string) (Name, error) {
	parts := strings.Split(text, "/")
	if len(parts) != namePartCount {
		return Name{}, invalidName(text)
	}
	for _, directory := range parts[:namePartCount-1] {
		if !namePartPattern.MatchString(directory) {
			return Name{}, invalidName(text)
		}
	}

	timeAndID := timeAndIDPattern.FindStringSubmatch(parts[namePartCount-1])
	if timeAndID == nil {
		return Name{}, invalidName(text)
	}
	taken, err := time.Parse(timeLayout, timeAndID[1])
	if err != nil {
		return Name{}, invalidName(text)
	}
	return Name{Namespace: parts[0], Application: parts[1], Lineage: parts[2], Time: taken, ID: timeAndID[2]}, nil
}

func invalidName(text string) error {
	return fmt.Errorf("%.300q is not the name of a copy, which is NAMESPACE/APPLICATION/LINEAGE/TIME-ID", text)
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
