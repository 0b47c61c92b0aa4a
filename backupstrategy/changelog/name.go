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
	// signatureContext keeps a signature from being valid for another purpose.
	signatureContext = "cozy-etcd change log\n"
	// maxObjectBytes bounds a segment, and so the memory of a reader.
	maxObjectBytes = 256 << 20
	// maxListed bounds the time that a listing takes, whatever else was put into the directory.
	maxListed = 5_000_000
)

var nameEncoding = base64.RawURLEncoding

// signedName is an object's name: STEM.SIZE.HASH.KEYID.SIGNATURE.EXTENSION. A reader can therefore skip forged objects without
// downloading them, and knows from a listing alone that a genuine object exists, even if its content was replaced.
type signedName struct {
	full                                    string
	stem, hash, keyID, signature, extension string
	size                                    int64
}

func (s *Signer) name(stem, extension string, content []byte) string {
	signed := fmt.Sprintf("%s.%d.%s.%s", stem, len(content), hashOf(content), s.id)
	signature := ed25519.Sign(s.private, []byte(signatureContext+signed+"."+extension))
	return signed + "." + nameEncoding.EncodeToString(signature) + "." + extension
}

func hashOf(content []byte) string {
	sum := sha256.Sum256(content)
	return nameEncoding.EncodeToString(sum[:])
}

// parseName splits a name. It does not verify the signature.
func parseName(name, extension string) (signedName, bool) {
	parts := strings.SplitN(name, ".", 6)
	if len(parts) != 6 || parts[5] != extension || !logIDPattern.MatchString(parts[3]) {
		return signedName{}, false
	}
	size, err := strconv.ParseInt(parts[1], 10, 64)
	n := signedName{full: name, stem: parts[0], size: size, hash: parts[2], keyID: parts[3], signature: parts[4], extension: extension}
	return n, err == nil && size > 0 && size <= maxObjectBytes
}

// String returns the part of the name that identifies the object in messages.
func (n signedName) String() string { return "changelog/" + n.stem + ".*." + n.extension }

func (k Keys) knows(n signedName) bool { return len(k[n.keyID]) == ed25519.PublicKeySize }

// signed reports whether a trusted key signed a name. Only one spelling of the signature is accepted.
func (k Keys) signed(n signedName) bool {
	signature, err := nameEncoding.DecodeString(n.signature)
	if err != nil || !k.knows(n) || nameEncoding.EncodeToString(signature) != n.signature {
		return false
	}
	message := strings.TrimSuffix(n.full, n.signature+"."+n.extension) + n.extension
	return ed25519.Verify(k[n.keyID], []byte(signatureContext+message), signature)
}

// names yields the well-formed names under a prefix, without verifying them. It stops after an error.
func names(ctx context.Context, a Archive, prefix, extension string) iter.Seq2[signedName, error] {
	return func(yield func(signedName, error) bool) {
		listed := 0
		for e, err := range a.List(ctx, prefix) {
			if listed++; err == nil && listed > maxListed {
				err = damaged("changelog/%s holds more than %d objects: delete those that do not belong there", prefix, maxListed)
			}
			if err != nil {
				yield(signedName{}, err)
				return
			}
			if n, ok := parseName(e.Name, extension); ok && !yield(n, nil) {
				return
			}
		}
	}
}

// download returns the content of an object whose name has been verified, in buffer if that is large enough.
func download(ctx context.Context, a Archive, n signedName, buffer []byte) ([]byte, error) {
	body, err := a.Open(ctx, n.full)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	content := slices.Grow(buffer[:0], int(n.size)+1)[:n.size+1] // one more, to notice a longer object
	size, err := io.ReadFull(body, content)
	switch ended := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF); {
	case err == nil:
		return nil, damaged("%s is longer than the %d bytes that were signed", n, n.size)
	case !ended || errors.As(err, new(*fault.Error)):
		return nil, err
	case int64(size) != n.size:
		return nil, damaged("%s is truncated: it has %d of %d bytes", n, size, n.size)
	case hashOf(content[:size]) != n.hash:
		return nil, damaged("%s was changed after it was signed", n)
	}
	return content[:size], nil
}
