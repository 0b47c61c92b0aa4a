package artifact

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	trailerSize    = sha256.Size
	checksumPrefix = "sha256:"
	readBuffer     = 1 << 20
)

// Record holds the expected size and checksum of an object, from its Backup.
type Record struct {
	SizeBytes int64  // 0 if unknown
	Checksum  string // sha256:<hex> of the entire object; empty if unknown
	// AllowBare accepts a database without etcd's trailing sha256, such as one copied from a data directory.
	AllowBare bool
}

// Sums holds the size and checksums computed from an object.
type Sums struct {
	Size     int64
	Whole    [sha256.Size]byte // over all bytes
	Database [sha256.Size]byte // over all but the last 32
	Trailer  [sha256.Size]byte // the last 32
	Head     [headSize]byte    // the first bytes, which identify other file formats
}

// Checksum returns the checksum of the entire object in a Backup's format.
func (s Sums) Checksum() string { return checksumPrefix + hex.EncodeToString(s.Whole[:]) }

// Trailed reports whether the last 32 bytes are etcd's sha256 of the preceding ones.
func (s Sums) Trailed() bool { return s.Size >= trailerSize && s.Trailer == s.Database }

// DatabaseSize returns the object's size without the trailing sha256, if it has one.
func (s Sums) DatabaseSize() int64 {
	if s.Trailed() {
		return s.Size - trailerSize
	}
	return s.Size
}

// hasher computes Sums.Whole and Sums.Database in a single read. It holds back the last 32 bytes in tail, so that it
// can take the checksum of the database before it adds them.
type hasher struct {
	hash hash.Hash
	head [headSize]byte
	tail []byte
	size int64
}

func newHasher() *hasher { return &hasher{hash: sha256.New(), tail: make([]byte, 0, 2*trailerSize)} }

// Write implements io.Writer.
func (h *hasher) Write(b []byte) (int, error) {
	if h.size < headSize {
		copy(h.head[h.size:], b)
	}

	h.size += int64(len(b))
	if len(b) >= trailerSize {
		_, _ = h.hash.Write(h.tail)
		_, _ = h.hash.Write(b[:len(b)-trailerSize])
		h.tail = append(h.tail[:0], b[len(b)-trailerSize:]...)
		return len(b), nil
	}

	h.tail = append(h.tail, b...)
	if extra := len(h.tail) - trailerSize; extra > 0 {
		_, _ = h.hash.Write(h.tail[:extra])
		h.tail = append(h.tail[:0], h.tail[extra:]...)
	}
	return len(b), nil
}

// sums finishes the computation. It adds the bytes in tail to the hash, so tail must be emptied before the hasher is
// used again.
func (h *hasher) sums() Sums {
	out := Sums{Size: h.size, Head: h.head}
	h.hash.Sum(out.Database[:0])
	copy(out.Trailer[:], h.tail)
	_, _ = h.hash.Write(h.tail)
	h.hash.Sum(out.Whole[:0])
	return out
}

// seal finishes the computation for a database, appends the sha256 to its file, and returns the sums of the result.
func (h *hasher) seal(f io.WriterAt) (Sums, error) {
	trailer := h.sums().Whole
	if _, err := f.WriteAt(trailer[:], h.size); err != nil {
		return Sums{}, scratch.Failed(err)
	}

	// The call of sums has already hashed the old tail. The trailer becomes the new tail.
	h.tail = h.tail[:0]
	_, _ = h.Write(trailer[:])
	return h.sums(), nil
}

// Seal turns a database into a snapshot by appending its sha256, as etcd does.
func Seal(ctx context.Context, f *os.File) (Sums, error) {
	h := newHasher()
	if err := h.readFrom(ctx, f); err != nil {
		return Sums{}, err
	}
	return h.seal(f)
}

// HashStream computes the sums of what write produces.
func HashStream(write func(io.Writer) error) (Sums, error) {
	h := newHasher()
	err := write(h)
	return h.sums(), err
}

// HashFile computes the sums of a file.
func HashFile(ctx context.Context, path string) (Sums, error) {
	f, err := os.Open(path)
	if err != nil {
		return Sums{}, err
	}
	defer func() { _ = f.Close() }()
	h := newHasher()
	if err := h.readFrom(ctx, f); err != nil {
		return Sums{}, err
	}
	return h.sums(), nil
}

func (h *hasher) readFrom(ctx context.Context, f io.ReaderAt) error {
	buffer := make([]byte, readBuffer)
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		n, err := f.ReadAt(buffer, h.size)
		_, _ = h.Write(buffer[:n])
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read at byte %d: %w", h.size, err)
		}
	}
}

// Check compares the checksums with the expected values and with etcd's trailing sha256.
func (s Sums) Check(r Record) error {
	if err := checkSize(s.Size, r); err != nil {
		return err
	}
	if r.Checksum != "" {
		want, ok := strings.CutPrefix(r.Checksum, checksumPrefix)
		if !ok || len(want) != hex.EncodedLen(sha256.Size) {
			return fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid,
				"the recorded checksum %q is not sha256: and 64 hex digits", r.Checksum)
		}
		if got := hex.EncodeToString(s.Whole[:]); got != strings.ToLower(want) {
			return fault.Terminalf(backupsv1alpha1.ReasonArtifactChecksumMismatch,
				"sha256 over all %d bytes is %s, but the recorded one is %s: "+
					"the object was changed or damaged after the backup", s.Size, got, want)
		}
	}
	return s.checkTrailer(r.AllowBare)
}

// checkTrailer checks etcd's trailing sha256. If it does not match, the object's first bytes and size show the likely
// cause: a database fills whole sectors, so a snapshot has exactly 32 bytes after its last sector.
func (s Sums) checkTrailer(allowBare bool) error {
	format := detectFormat(s.Head[:])
	afterLastSector := s.Size % database.SectorSize
	switch {
	case s.Trailed():
		return nil
	case format != "":
		return packedError(format)
	case afterLastSector == 0 && allowBare:
		return nil
	case afterLastSector == 0:
		return fault.Terminalf(backupsv1alpha1.ReasonArtifactHashMismatch,
			"the object ends at byte %d without etcd's trailing sha256: it was truncated there, "+
				"or is a database file and not a snapshot. 'kubectl cozy-etcd inspect --bare FILE' tells them apart. "+
				"To restore an intact database file, append its sha256 in binary form", s.Size)
	case afterLastSector != trailerSize:
		return fault.Terminalf(backupsv1alpha1.ReasonArtifactTruncated,
			"the object is truncated: it ends at byte %d, %d bytes after a multiple of %d, "+
				"but a snapshot ends with 32 bytes of etcd's sha256",
			s.Size, afterLastSector, database.SectorSize)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonArtifactHashMismatch,
		"etcd's trailing sha256 at byte %d is %x, but the %d bytes before it have %x: the snapshot is damaged",
		s.Size-trailerSize, s.Trailer, s.Size-trailerSize, s.Database)
}

func packedError(format string) error {
	return fault.Terminalf(backupsv1alpha1.ReasonArtifactPacked,
		"the object is not a snapshot but a file in %s format: etcd restores only plain snapshots; "+
			"unpack it and store its content", format)
}

// databaseMagic is the magic number in the two meta pages with which a database starts.
const databaseMagic = "\xed\xda\x0c\xed"

// checkStart refuses a large file that does not start like a database, so that it need not be hashed.
func checkStart(f io.ReaderAt) error {
	start := make([]byte, readBuffer)
	// After a short read, the hasher either has little to do, or reports the error.
	n, _ := f.ReadAt(start, 0)
	if n < len(start) || bytes.Contains(start, []byte(databaseMagic)) {
		return nil
	}
	if format := detectFormat(start); format != "" {
		return packedError(format)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid,
		"the object is not a snapshot: it does not start like a database of etcd")
}

func checkSize(size int64, r Record) error {
	switch {
	case size == 0:
		return fault.Terminalf(backupsv1alpha1.ReasonArtifactTruncated, "the object is empty")
	case r.SizeBytes <= 0 || r.SizeBytes == size:
		return nil
	case size < r.SizeBytes:
		return fault.Terminalf(backupsv1alpha1.ReasonArtifactTruncated,
			"the object is truncated at byte %d of %d", size, r.SizeBytes)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonArtifactSizeMismatch, "the object has %d bytes, %d more than recorded",
		size, size-r.SizeBytes)
}

// headSize is the length of the longest magic number in fileFormats.
const headSize = 18

// fileFormats are the formats that other tools wrap snapshots in. No database is mistaken for one of them, because a
// database starts with zeros: the ID of its first page.
var fileFormats = []struct{ magic, name string }{
	{magic: "\x1f\x8b", name: "gzip"},
	{magic: "\x28\xb5\x2f\xfd", name: "zstd"},
	{magic: "\x04\x22\x4d\x18", name: "lz4"},
	{magic: "\xfd7zXZ\x00", name: "xz"},
	{magic: "BZh", name: "bzip2"},
	{magic: "PK\x03\x04", name: "zip"},
	{magic: "age-encryption.org", name: "encrypted age"},
	{magic: "Salted__", name: "encrypted openssl enc"},
	{magic: "-----BEGIN PGP", name: "encrypted PGP"},
}

// detectFormat returns the name of the file's format, or "" if it is not in fileFormats.
func detectFormat(head []byte) string {
	for _, format := range fileFormats {
		if bytes.HasPrefix(head, []byte(format.magic)) {
			return format.name
		}
	}
	return ""
}
