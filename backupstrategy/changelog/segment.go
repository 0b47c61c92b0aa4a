package changelog

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"regexp"
	"strconv"
	"time"
)

var segmentStem = regexp.MustCompile(`^[0-9a-f]{16}/([0-9]{19})-([0-9]{19})$`)

// Segment is an object to store in a Directory.
type Segment struct {
	Name    string
	Content []byte
}

// SegmentInfo describes a stored segment.
type SegmentInfo struct {
	Name string
	// From and To are the first and last revision that it covers, including those with nothing to record.
	From, To int64
	Size     int64
}

// header is the first line of a segment.
type header struct {
	Version int `json:"version"`
	Identity
	From    int64     `json:"from"`
	To      int64     `json:"to"`
	Before  Chain     `json:"chainBefore"`
	After   Chain     `json:"chainAfter"`
	Through time.Time `json:"through"`
}

func (h header) stem() string { return fmt.Sprintf("%s/%019d-%019d", h.LogID, h.From, h.To) }

func (h header) seal(s *Signer, body *bodyWriter) (Segment, error) {
	if err := checkLogID(h.LogID); err != nil {
		return Segment{}, err
	}
	h.Version = formatVersion
	line, err := json.Marshal(h)
	if err != nil {
		return Segment{}, fmt.Errorf("encoding the header of a segment: %w", err)
	}
	content := body.after(append(line, '\n'))
	if len(content) > maxObjectBytes {
		return Segment{}, fmt.Errorf("%w: revisions %d to %d take %d bytes", ErrTooLarge, h.From, h.To, len(content))
	}
	return Segment{Name: s.name(h.stem(), segmentExtension, content), Content: content}, nil
}

// segmentName is the parsed name of a segment.
type segmentName struct {
	signedName
	from, to int64
}

func parseSegmentName(n signedName) (segmentName, bool) {
	m := segmentStem.FindStringSubmatch(n.stem)
	if m == nil {
		return segmentName{}, false
	}
	from, fromErr := strconv.ParseInt(m[1], 10, 64)
	to, toErr := strconv.ParseInt(m[2], 10, 64)
	return segmentName{n, from, to}, fromErr == nil && toErr == nil && 0 < from && from <= to
}

// SegmentRange returns the first and last revision in a segment's name. It does not verify the name.
func SegmentRange(name string) (from, to int64, ok bool) {
	n, named := parseName(name, segmentExtension)
	s, ok := parseSegmentName(n)
	return s.from, s.to, named && ok
}

// segmentName parses and verifies the name of a segment.
func (k Keys) segmentName(name string) (segmentName, error) {
	n, named := parseName(name, segmentExtension)
	if s, ok := parseSegmentName(n); named && ok && k.signed(n) {
		return s, nil
	}
	return segmentName{}, damaged("%.300q is not the name of a segment that a trusted key has signed", name)
}

// segmentNames yields the well-formed names of a log's segments, without verifying them, by first and then by last revision.
func segmentNames(ctx context.Context, a Archive, logID string) iter.Seq2[segmentName, error] {
	return func(yield func(segmentName, error) bool) {
		if err := checkLogID(logID); err != nil {
			yield(segmentName{}, err)
			return
		}
		for n, err := range names(ctx, a, logID+"/", segmentExtension) {
			if s, ok := parseSegmentName(n); (ok || err != nil) && !yield(s, err) {
				return
			}
		}
	}
}

// skipping returns an Archive whose listings may leave out the segments of a log that begin before a revision.
func skipping(a Archive, logID string, before int64) Archive {
	if before <= 0 {
		return a
	}
	return listingAfter(a, fmt.Sprintf("%s/%019d", logID, before))
}

// Segments yields the segments of a log whose names a trusted key has signed, by first and then by last revision. They may overlap. It
// stops after an error.
func Segments(ctx context.Context, a Archive, keys Keys, logID string) iter.Seq2[SegmentInfo, error] {
	return func(yield func(SegmentInfo, error) bool) {
		for s, err := range segmentNames(ctx, a, logID) {
			if (err != nil || keys.signed(s.signedName)) && !yield(SegmentInfo{Name: s.full, From: s.from, To: s.to, Size: s.size}, err) {
				return
			}
		}
	}
}

// SegmentsBetween returns those of Segments that have a revision after a first one, up to a last one, and reports whether they cover all of
// these revisions. If they do, its cost does not depend on the age of the log.
//
// It begins to list at the range. A merged segment may begin earlier, so it lists from further back while a revision is missing.
func SegmentsBetween(ctx context.Context, a Archive, keys Keys, logID string, after, to int64) ([]SegmentInfo, bool, error) {
	_, canSkip := a.(directory)
	for back := int64(0); after < to; back = max(back*16, 1<<12) {
		from := after + 1 - back
		if !canSkip || back > math.MaxInt64/16 {
			from = 0
		}
		found, complete, err := listBetween(ctx, skipping(a, logID, from), keys, logID, after, to)
		if err != nil || complete || from <= 1 {
			return found, complete, err
		}
	}
	return nil, true, nil
}

// listBetween is one listing of SegmentsBetween. It verifies only the names in the range.
func listBetween(ctx context.Context, a Archive, keys Keys, logID string, after, to int64) (found []SegmentInfo, complete bool, _ error) {
	reach := after
	for s, err := range segmentNames(ctx, a, logID) {
		if err != nil {
			return nil, false, err
		}
		if s.from > to {
			break
		}
		if s.to <= after || !keys.signed(s.signedName) {
			continue
		}
		if s.from <= reach+1 {
			reach = max(reach, s.to)
		}
		found = append(found, SegmentInfo{Name: s.full, From: s.from, To: s.to, Size: s.size})
	}
	return found, reach >= to, nil
}

// FetchSegment returns the content of a segment, after verifying that it is unchanged and belongs to the log.
func FetchSegment(ctx context.Context, a Archive, keys Keys, id Identity, s SegmentInfo) ([]byte, error) {
	n, err := keys.segmentName(s.Name)
	if err != nil {
		return nil, err
	}
	content, err := download(ctx, a, n.signedName, nil)
	if err != nil {
		return nil, err
	}
	if _, _, err := parseSegment(id, n.signedName, content); err != nil {
		return nil, err
	}
	return content, nil
}

// parseSegment splits the verified content of a segment.
func parseSegment(id Identity, n signedName, content []byte) (h header, body []byte, err error) {
	line, body, _ := bytes.Cut(content, []byte("\n"))
	if err := decodeVersioned(n, line, &h); err != nil {
		return header{}, nil, err
	}
	if h.Identity != id || h.stem() != n.stem {
		return header{}, nil, damaged("%s belongs to another namespace, application, lineage, cluster or log", n)
	}
	return h, body, nil
}

func decodeVersioned(n signedName, text []byte, into any) error {
	var v struct {
		Version int `json:"version"`
	}
	if json.Unmarshal(text, &v) == nil && v.Version != formatVersion {
		return damaged("%s has format version %d, but this release reads only %d: upgrade it", n, v.Version, formatVersion)
	}
	if err := json.Unmarshal(text, into); err != nil {
		return damaged("%s is malformed: %v", n, err)
	}
	return nil
}
