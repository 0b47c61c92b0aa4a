package observed

// etcd keeps up to five segments of its write-ahead log, and preallocates the next one.
const (
	walSegment     = 64_000_000
	maxWALSegments = 5
	typicalEntry   = 512
)

// WALSize estimates the write-ahead log from what was written, because neither etcd nor the Kubernetes API reports free disk space.
func (a MemberStatus) WALSize() int64 {
	entries := int64(min(a.Applied, maxWALSegments*walSegment/typicalEntry))
	written := max(a.DBSize, entries*typicalEntry)
	return (min(written/walSegment+1, maxWALSegments) + 1) * walSegment
}
