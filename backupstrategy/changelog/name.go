package changelog

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	segmentExtension = "seg"
	baseExtension    = "base"
	// signatureContext precedes each signed name, so that the signature is not valid for any other purpose.
	signatureContext = "cozy-etcd change log\n"
	// maxObjectBytes limits the size of a segment, and with it the memory of a reader.
	maxObjectBytes = 256 << 20
	// maxListed limits the number of objects in a listing, and with it the time that the listing takes. Other clients
	// may have put any number of objects into the directory.
	maxListed = 5_000_000
)

// Dots separate the fields of a signedName. These are the positions of the fields.
const (
	nameStem = iota
	nameSize
	nameHash
	nameKeyID
	nameSignature
	nameExtension
	nameFieldCount
)

var nameEncoding = base64.RawURLEncoding

// signedName is the parsed name of an object: STEM.SIZE.HASH.KEYID.SIGNATURE.EXTENSION. Because the signature is in the
// name, a reader can skip forged objects without downloading them. A listing alone also shows that a genuine object
// exists, even if its content was replaced.
type signedName struct {
	// full is the name under which the object is stored.
	full string

	// stem says what the object is: the log and the revisions of a segment, or the snapshot and the log of a base.
	stem      string
	size      int64
	hash      string
	keyID     string
	signature string
	extension string
}

// signName returns the full, signed name for an object.
func (s *Signer) signName(stem, extension string, content []byte) string {
	beforeSignature := fmt.Sprintf("%s.%d.%s.%s", stem, len(content), hashOf(content), s.id)
	signature := ed25519.Sign(s.private, []byte(signatureContext+beforeSignature+"."+extension))
	return beforeSignature + "." + nameEncoding.EncodeToString(signature) + "." + extension
}

func hashOf(content []byte) string {
	sum := sha256.Sum256(content)
	return nameEncoding.EncodeToString(sum[:])
}

// parseName splits a name into its fields, and reports whether it is well-formed. It does not verify the signature.
func parseName(full, extension string) (signedName, bool) {
	fields := strings.SplitN(full, ".", nameFieldCount)
	if len(fields) != nameFieldCount {
		return signedName{}, false
	}
	if fields[nameExtension] != extension || !idPattern.MatchString(fields[nameKeyID]) {
		return signedName{}, false
	}

	size, err := strconv.ParseInt(fields[nameSize], 10, 64)
	name := signedName{
		full:      full,
		stem:      fields[nameStem],
		size:      size,
		hash:      fields[nameHash],
		keyID:     fields[nameKeyID],
		signature: fields[nameSignature],
		extension: extension,
	}
	if err != nil {
		return name, false
	}
	return name, size > 0 && size <= maxObjectBytes
}

// String returns the part of the name that identifies the object in messages.
func (n signedName) String() string { return "changelog/" + n.stem + ".*." + n.extension }

// hasKeyOf reports whether the key that claims to have signed a name is trusted. It does not verify the signature.
func (k Keys) hasKeyOf(name signedName) bool { return len(k[name.keyID]) == ed25519.PublicKeySize }

// hasSigned reports whether a trusted key has signed a name.
func (k Keys) hasSigned(name signedName) bool {
	signature, err := nameEncoding.DecodeString(name.signature)
	if err != nil {
		return false
	}
	if !k.hasKeyOf(name) {
		return false
	}
	// Base64 has several spellings for the same bytes. Only one is accepted, so that an object has only one valid name.
	if nameEncoding.EncodeToString(signature) != name.signature {
		return false
	}

	withoutSignature := strings.TrimSuffix(name.full, name.signature+"."+name.extension) + name.extension
	return ed25519.Verify(k[name.keyID], []byte(signatureContext+withoutSignature), signature)
}

// listNames yields the well-formed names under a prefix. It does not verify the signatures, and stops after an error.
func listNames(ctx context.Context, archive Archive, prefix, extension string) iter.Seq2[signedName, error] {
	return func(yield func(signedName, error) bool) {
		listed := 0
		for entry, err := range archive.List(ctx, prefix) {
			if err != nil {
				yield(signedName{}, err)
				return
			}
			listed++
			if listed > maxListed {
				tooMany := damaged("changelog/%s holds more than %d objects: delete those that do not belong there",
					prefix, maxListed)
				yield(signedName{}, tooMany)
				return
			}

			name, ok := parseName(entry.Name, extension)
			if !ok {
				continue
			}
			if !yield(name, nil) {
				return
			}
		}
	}
}

// download returns the content of an object whose name has been verified, and checks it against the size and the hash
// in the name. It reads into buffer if the buffer is large enough.
func download(ctx context.Context, archive Archive, name signedName, buffer []byte) ([]byte, error) {
	body, err := archive.Open(ctx, name.full)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()

	// The read asks for one byte more than was signed. So ReadFull returns no error only if the object is too long. An
	// intact object ends with an EOF.
	content := slices.Grow(buffer[:0], int(name.size)+1)[:name.size+1]
	size, err := io.ReadFull(body, content)
	if err == nil {
		return nil, damaged("%s is longer than the %d bytes that were signed", name, name.size)
	}
	if !isEndOfObject(err) {
		return nil, err
	}

	if int64(size) != name.size {
		return nil, damaged("%s is truncated: it has %d of %d bytes", name, size, name.size)
	}
	if hashOf(content[:size]) != name.hash {
		return nil, damaged("%s was changed after it was signed", name)
	}
	return content[:size], nil
}

// isEndOfObject reports whether a read failed only because the object has no more bytes. A fault.Error comes from the
// store and means that the stream broke, even if it wraps an EOF.
func isEndOfObject(err error) bool {
	isEOF := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	return isEOF && !errors.As(err, new(*fault.Error))
}
