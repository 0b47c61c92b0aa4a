package changelog

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"time"
)

// segmentStem matches the stem of a segment's name, LOGID/FROM-TO, and captures the two revisions.
var segmentStem = regexp.MustCompile(`^[0-9a-f]{16}/([0-9]{19})-([0-9]{19})$`)

// Segment is an object to store in a Directory.
type Segment struct {
	Name    string
	Content []byte
}

// SegmentInfo describes a stored segment.
type SegmentInfo struct {
	Name string
	// From and To are the first and last revision that the segment covers, including revisions with nothing to record.
	From, To int64
	Size     int64
}

// segmentHeader is the first line of a segment.
type segmentHeader struct {
	Version int `json:"version"`
	Identity
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Before is the chain's value before the revision From, and After is its value after the revision To.
	Before Chain `json:"chainBefore"`
	After  Chain `json:"chainAfter"`
	// Through is the time up to which the log is complete with this segment.
	Through time.Time `json:"through"`
}

// stem returns the stem of the segment's name.
func (h segmentHeader) stem() string { return fmt.Sprintf("%s/%019d-%019d", h.LogID, h.From, h.To) }

// seal returns the segment that consists of the header and a body, with a signed name.
func (h segmentHeader) seal(signer *Signer, body *bodyWriter) (Segment, error) {
	if err := checkLogID(h.LogID); err != nil {
		return Segment{}, err
	}

	h.Version = formatVersion
	line, err := json.Marshal(h)
	if err != nil {
		return Segment{}, fmt.Errorf("encoding the header of a segment: %w", err)
	}
	content := body.withHeader(append(line, '\n'))
	if len(content) > maxObjectBytes {
		return Segment{}, fmt.Errorf("%w: revisions %d to %d take %d bytes", ErrTooLarge, h.From, h.To, len(content))
	}
	return Segment{Name: signer.signName(h.stem(), segmentExtension, content), Content: content}, nil
}

// segmentName is the parsed name of a segment.
type segmentName struct {
	signedName
	from, to int64
}

func (n segmentName) info() SegmentInfo {
	return SegmentInfo{Name: n.full, From: n.from, To: n.to, Size: n.size}
}

// parseSegmentName reads the range of revisions from a name. It does not verify the signature.
func parseSegmentName(name signedName) (segmentName, bool) {
	match := segmentStem.FindStringSubmatch(name.stem)
	if match == nil {
		return segmentName{}, false
	}

	from, fromErr := strconv.ParseInt(match[1], 10, 64)
	to, toErr := strconv.ParseInt(match[2], 10, 64)
	parsed := fromErr == nil && toErr == nil
	validRange := 0 < from && from <= to
	return segmentName{signedName: name, from: from, to: to}, parsed && validRange
}

// parseFullSegmentName parses the name under which a segment is stored. It does not verify the signature.
func parseFullSegmentName(full string) (segmentName, bool) {
	name, wellFormed := parseName(full, segmentExtension)
	segment, hasRange := parseSegmentName(name)
	return segment, wellFormed && hasRange
}

// SegmentRange returns the first and last revision in a segment's name. It does not verify the name.
func SegmentRange(name string) (from, to int64, ok bool) {
	segment, ok := parseFullSegmentName(name)
	return segment.from, segment.to, ok
}

// verifySegmentName parses the name of a segment, and verifies its signature.
func (k Keys) verifySegmentName(name string) (segmentName, error) {
	segment, ok := parseFullSegmentName(name)
	if !ok || !k.hasSigned(segment.signedName) {
		return segmentName{}, damaged("%.300q is not the name of a segment that a trusted key has signed", name)
	}
	return segment, nil
}

// FetchSegment returns the content of a segment, after verifying that it is unchanged and belongs to the log.
func FetchSegment(ctx context.Context, a Archive, keys Keys, id Identity, s SegmentInfo) ([]byte, error) {
	name, err := keys.verifySegmentName(s.Name)
	if err != nil {
		return nil, err
	}
	content, err := download(ctx, a, name.signedName, nil)
	if err != nil {
		return nil, err
	}
	if _, _, err := parseSegment(id, name.signedName, content); err != nil {
		return nil, err
	}
	return content, nil
}

// parseSegment splits the verified content of a segment into its header and its compressed body. It checks that the
// header matches the log's identity and the segment's name.
func parseSegment(id Identity, name signedName, content []byte) (segmentHeader, []byte, error) {
	line, body, _ := bytes.Cut(content, []byte("\n"))

	var header segmentHeader
	if err := decodeVersioned(name, line, &header); err != nil {
		return segmentHeader{}, nil, err
	}
	if header.Identity != id || header.stem() != name.stem {
		return segmentHeader{}, nil,
			damaged("%s belongs to another namespace, application, lineage, cluster or log", name)
	}
	return header, body, nil
}

// decodeVersioned decodes a segment header or a base record. It reads the version first, so that a newer format is
// reported as newer and not as malformed.
func decodeVersioned(name signedName, text []byte, into any) error {
	var versioned struct {
		Version int `json:"version"`
	}
	versionReadable := json.Unmarshal(text, &versioned) == nil
	if versionReadable && versioned.Version != formatVersion {
		return damaged("%s has format version %d, but this release reads only %d: upgrade it",
			name, versioned.Version, formatVersion)
	}

	if err := json.Unmarshal(text, into); err != nil {
		return damaged("%s is malformed: %v", name, err)
	}
	return nil
}
