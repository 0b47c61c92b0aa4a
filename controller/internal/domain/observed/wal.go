package observed

// etcd keeps up to five segments of its write-ahead log, and preallocates the next one.
const (
	walSegment     = 64_000_000
	maxWALSegments = 5
	typicalEntry   = 512
)

// WALSize estimates the write-ahead log from what was written, because neither etcd nor the Kubernetes API reports free
// disk space.
func (s MemberStatus) WALSize() int64 {
	entries := int64(min(s.Applied, maxWALSegments*walSegment/typicalEntry))
	written := max(s.DBSize, entries*typicalEntry)
	kept := min(written/walSegment+1, maxWALSegments)
	const preallocated = 1
	return (kept + preallocated) * walSegment
}
