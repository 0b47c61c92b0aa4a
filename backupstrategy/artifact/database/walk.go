package database

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
)

// visitor is called once at the start of each bucket, see isBucketStart, and then for the bucket's entries in key
// order. The slices are valid only during the call, and at is the key's offset in the file.
type visitor func(bucket, key, value []byte, at int64) error

// isBucketStart reports whether a call of a visitor announces a bucket. Such a call has no key and no value.
func isBucketStart(key []byte) bool { return key == nil }

// database reads a bbolt file page by page.
type database struct {
	file io.ReaderAt
	meta meta
	// Each page is either reached from a tree or on the free list. Without a stored free list, all unreached pages are
	// free.
	reached, free bitmap
	reachedCount  uint64
	buffers       [][]byte // one for each depth
	large         []byte   // for the one large leaf that is being read
	depthLimit    int      // depth that the current tree must not reach
}

// newDatabase counts the two meta pages as reached.
func newDatabase(file io.ReaderAt, m meta) *database {
	d := &database{
		file:         file,
		meta:         m,
		reached:      newBitmap(m.pages),
		free:         newBitmap(m.pages),
		reachedCount: metaPages,
		depthLimit:   maxRootDepth,
	}

	d.reached.set(0)
	d.reached.set(1)
	return d
}

// keyRange is the range that a page may contain: from ≤ key < to. A nil bound is open.
type keyRange struct{ from, to []byte }

// anyKey is the range of the top page of a tree.
var anyKey = keyRange{}

// walk visits all entries and checks the file's structure: meta pages, page headers and bounds, key order within and
// across pages, and that no page is reached twice or lost.
func walk(ctx context.Context, file io.ReaderAt, size int64, v visitor) (*database, error) {
	m, err := readMeta(file, size)
	if err != nil {
		return nil, err
	}

	d := newDatabase(file, m)
	if m.freelist != noFreelist {
		if err := d.readFreelist(); err != nil {
			return nil, err
		}
	}
	visitBucket := func(bucket element) error { return d.visitBucket(ctx, bucket, v) }
	if err := d.eachBucket(ctx, visitBucket); err != nil {
		return nil, err
	}
	return d, d.checkLost()
}

// eachBucket calls visit for each entry of the root bucket. In an intact file, these entries are etcd's buckets.
func (d *database) eachBucket(ctx context.Context, visit func(element) error) error {
	const rootDepth = 0
	_, err := d.walkTree(ctx, d.meta.root, rootDepth, anyKey, visit)
	return err
}

// visitBucket checks that an entry of the root bucket is itself a bucket, and calls v for that bucket and its contents.
func (d *database) visitBucket(ctx context.Context, e element, v visitor) error {
	if !e.bucket {
		return damagedAt(e.at, "the root contains %s, which is not a bucket", quoteKey(e.key))
	}

	// The first call has no key, and so announces the bucket.
	name := bytes.Clone(e.key)
	if err := v(name, nil, nil, e.at); err != nil {
		return err
	}

	return d.walkBucketTree(ctx, e, func(inner element) error {
		if inner.bucket {
			return damagedAt(inner.at,
				"bucket %s contains another bucket, %s, which etcd never writes",
				quoteKey(name), quoteKey(inner.key))
		}
		return v(name, inner.key, inner.value, inner.at)
	})
}

// walkBucketTree walks a bucket's tree. Each depth has one buffer, and the root bucket's pages still occupy the buffers
// below maxRootDepth. So this tree starts at depth maxRootDepth. A small bucket's only page is inline in its value.
func (d *database) walkBucketTree(ctx context.Context, e element, each func(element) error) error {
	if len(e.value) < bucketHeaderSize {
		return damagedAt(e.at, "bucket %s has a header of %d bytes", quoteKey(e.key), len(e.value))
	}

	root := binary.LittleEndian.Uint64(e.value)
	if root != 0 {
		d.depthLimit = maxDepth
		defer func() { d.depthLimit = maxRootDepth }()
		_, err := d.walkTree(ctx, root, maxRootDepth, anyKey, each)
		return err
	}

	inline := e.value[bucketHeaderSize:]
	if len(inline) < pageHeaderSize {
		return damagedAt(e.at, "bucket %s has an inline page of %d bytes", quoteKey(e.key), len(inline))
	}

	p := headerOf(inline, e.at+int64(len(e.key))+bucketHeaderSize)
	if p.flags != flagLeaf {
		return damagedAt(p.at, "the inline page of bucket %s has flags %#x", quoteKey(e.key), p.flags)
	}

	_, err := d.walkLeaf(p, anyKey, each)
	return err
}

// walkTree walks a page and its descendants, and returns the last key.
func (d *database) walkTree(
	ctx context.Context,
	id uint64,
	depth int,
	within keyRange,
	each func(element) error,
) ([]byte, error) {
	if depth == d.depthLimit {
		return nil, damagedAt(d.offset(id), "page %d is deeper than any tree that etcd writes", id)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	p, err := d.load(id, depth)
	if err != nil {
		return nil, err
	}

	switch p.flags {
	case flagLeaf:
		return d.walkLeaf(p, within, each)
	case flagBranch:
		return d.walkBranch(ctx, p, depth, within, each)
	}
	return nil, damagedAt(p.at, "page %d of a tree has flags %#x, which is neither branch nor leaf", id, p.flags)
}

// walkLeaf visits the entries of a leaf page, and returns the last key.
func (d *database) walkLeaf(p *page, within keyRange, each func(element) error) (last []byte, err error) {
	last = within.from
	for i := range p.count {
		e, err := p.orderedElement(i, last, within.to)
		if err != nil {
			return nil, err
		}
		last = e.key
		if err := each(e); err != nil {
			return nil, err
		}
	}
	return last, nil
}

// walkBranch walks the children of a branch page, and returns the last key below it. A child may contain the keys from
// its own entry up to the next entry.
func (d *database) walkBranch(
	ctx context.Context,
	p *page,
	depth int,
	within keyRange,
	each func(element) error,
) (last []byte, err error) {
	if p.count == 0 {
		return nil, damagedAt(p.at, "branch page %d has no entries", p.id)
	}

	last = within.from
	for i := range p.count {
		e, err := p.orderedElement(i, last, within.to)
		if err != nil {
			return nil, err
		}
		below := keyRange{from: e.key, to: within.to}
		if i+1 < p.count {
			next, err := p.element(i + 1)
			if err != nil {
				return nil, err
			}
			below.to = next.key
		}
		lastBelow, err := d.walkTree(ctx, e.child, depth+1, below, each)
		if err != nil {
			return nil, err
		}
		// The key points into the next level's buffer, which the next child overwrites.
		last = bytes.Clone(lastBelow)
	}
	return last, nil
}

// orderedElement returns the i-th entry, checked against the previous key and the upper bound. For the first entry,
// before is the page's lower bound, which that entry may equal.
func (p *page) orderedElement(i int, before, to []byte) (element, error) {
	e, err := p.element(i)
	if err != nil {
		return e, err
	}
	if len(e.key) == 0 {
		return e, damagedAt(e.at, "entry %d of page %d has an empty key", i, p.id)
	}

	order := bytes.Compare(before, e.key)
	repeatsKey := order == 0 && i > 0
	outOfOrder := order > 0 || repeatsKey
	if before != nil && outOfOrder {
		return e, damagedAt(e.at,
			"entry %d of page %d, key %s, does not come after %s", i, p.id, quoteKey(e.key), quoteKey(before))
	}
	if to != nil && bytes.Compare(e.key, to) >= 0 {
		return e, damagedAt(e.at,
			"entry %d of page %d, key %s, belongs after %s in the next page", i, p.id, quoteKey(e.key), quoteKey(to))
	}
	return e, nil
}

// quoteKey quotes the first bytes of a key for a message.
func quoteKey(key []byte) string {
	const limit = 40
	if len(key) > limit {
		return fmt.Sprintf("%q…", key[:limit])
	}
	return fmt.Sprintf("%q", key)
}
