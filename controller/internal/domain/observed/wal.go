package observed

// etcd keeps up to five segments of its write-ahead log, and preallocates the next one.
const (
	walSegment     = 64_000_000 // bytes
	maxWALSegments = 5
	typicalEntry   = 512 // bytes
)

// WALSize estimates the bytes of the write-ahead log from what was written, because neither etcd nor the Kubernetes API
// reports free disk space.
func (s MemberStatus) WALSize() int64 {
	// The count is capped at the entries that fill all segments. A higher count would not change the result.
	entries := int64(min(s.Applied, maxWALSegments*walSegment/typicalEntry))
	written := max(s.DBSize, entries*typicalEntry)
	const current = 1 // the segment that is being written
	const preallocated = 1
	full := written / walSegment
	kept := min(full+current, maxWALSegments)
	return (kept + preallocated) * walSegment
}
