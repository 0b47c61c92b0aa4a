package storetest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"testing/iotest"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// Memory is an in-memory store with fault injection.
type Memory struct {
	mu      sync.Mutex
	objects map[string]object
	// writes counts the writes, so that each gets another ETag.
	writes int

	// BreakAfter fails every download with ErrUnavailable after this many bytes. Zero disables that.
	BreakAfter int64
	// Fail, if set, is called before each request (HEAD, GET, PUT, DELETE, LIST). An error from it fails the request.
	Fail func(verb, key string) error
}

type object struct {
	content []byte
	info    store.Info
}

var (
	_ store.Store           = (*Memory)(nil)
	_ store.Lister          = (*Memory)(nil)
	_ store.AfterLister     = (*Memory)(nil)
	_ store.Uploader        = (*Memory)(nil)
	_ store.Versions        = (*Memory)(nil)
	_ store.DirectoryLister = (*Memory)(nil)
)

// NewMemory returns an empty store.
func NewMemory() *Memory { return &Memory{objects: map[string]object{}} }

// Keys returns the keys of all objects, unsorted.
func (m *Memory) Keys() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.AppendSeq(make([]string, 0, len(m.objects)), maps.Keys(m.objects))
}

// List implements store.Lister. It yields directories in descending order, so that a caller that relies on their order
// fails its tests.
func (m *Memory) List(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return m.ListAfter(ctx, prefix, "")
}

// ListAfter implements store.AfterLister.
func (m *Memory) ListAfter(ctx context.Context, prefix, after string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		keys := m.Keys()
		slices.SortFunc(keys, listingOrder)

		for _, key := range keys {
			if !strings.HasPrefix(key, prefix) || key <= after {
				continue
			}
			stored, err := m.find(ctx, "LIST", key)
			if !yield(store.Listed{Key: key, Size: stored.info.Size, Modified: stored.info.Modified}, err) {
				return
			}
		}
	}
}

// listingOrder sorts directories in descending order, and the keys within a directory in ascending order.
func listingOrder(a, b string) int {
	return cmp.Or(strings.Compare(path.Dir(b), path.Dir(a)), strings.Compare(a, b))
}

// ListDirectories implements store.DirectoryLister.
func (m *Memory) ListDirectories(ctx context.Context, prefix string, _ bool) ([]string, error) {
	found := map[string]bool{}
	for _, key := range m.Keys() {
		rest, underPrefix := strings.CutPrefix(key, prefix)
		name, _, inDirectory := strings.Cut(rest, "/")
		if underPrefix && inDirectory {
			found[prefix+name+"/"] = true
		}
	}
	return slices.Collect(maps.Keys(found)), m.injectedError(ctx, "LIST", prefix)
}

// Head implements store.Reader.
func (m *Memory) Head(ctx context.Context, key string) (store.Info, error) {
	stored, err := m.find(ctx, "HEAD", key)
	return stored.info, err
}

// Get implements store.Reader.
func (m *Memory) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	stored, err := m.find(ctx, "GET", key)
	if err != nil {
		return nil, err
	}
	etagDiffers := r.ETag != "" && r.ETag != stored.info.ETag
	startsPastEnd := r.Offset > 0 && r.Offset >= stored.info.Size
	if etagDiffers || startsPastEnd {
		return nil, store.Failed("GET "+key, store.ErrChanged, "")
	}

	content := stored.content[r.Offset:]
	if m.BreakAfter > 0 && int64(len(content)) > m.BreakAfter {
		broken := store.Failed("GET "+key, store.ErrUnavailable,
			fmt.Sprintf("the connection broke after byte %d", r.Offset+m.BreakAfter))
		return io.NopCloser(io.MultiReader(bytes.NewReader(content[:m.BreakAfter]), iotest.ErrReader(broken))), nil
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

// Put implements store.Store.
func (m *Memory) Put(ctx context.Context, key string, c store.Content) error {
	if err := m.injectedError(ctx, "PUT", key); err != nil {
		return err
	}
	content := make([]byte, c.Size)
	if _, err := io.ReadFull(io.NewSectionReader(c.Body, 0, c.Size), content); err != nil {
		return fmt.Errorf("PUT %s: %w", key, err)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.writes++
	info := store.Info{
		Size:     c.Size,
		ETag:     fmt.Sprintf(`"write-%d"`, m.writes),
		Modified: time.Now(),
		Metadata: maps.Clone(c.Metadata),
	}
	m.objects[key] = object{content: content, info: info}
	return nil
}

// Upload implements store.Uploader. Like a store without Object Lock, it ignores the lock.
func (m *Memory) Upload(ctx context.Context, key string, u store.Upload) (store.Info, error) {
	body, err := io.ReadAll(u.Body)
	if err != nil {
		return store.Info{}, fmt.Errorf("PUT %s: %w", key, err)
	}

	content := Content(body)
	content.Metadata = u.Metadata
	if err := m.Put(ctx, key, content); err != nil {
		return store.Info{}, err
	}
	return m.Head(ctx, key)
}

// HeadVersion implements store.Versions for a bucket without versioning.
func (m *Memory) HeadVersion(ctx context.Context, key, version string) (store.Info, error) {
	if version != "" {
		return store.Info{}, store.Failed("HEAD "+key, store.ErrRefused, "invalid version ID")
	}
	return m.Head(ctx, key)
}

// ListVersions implements store.Versions for a bucket without versioning.
func (m *Memory) ListVersions(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return m.List(ctx, prefix)
}

// Delete implements store.Store.
func (m *Memory) Delete(ctx context.Context, key string) error {
	if err := m.injectedError(ctx, "DELETE", key); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.objects, key)
	return nil
}

// find returns the object that a request reads, or the error with which the request fails.
func (m *Memory) find(ctx context.Context, verb, key string) (object, error) {
	if err := m.injectedError(ctx, verb, key); err != nil {
		return object{}, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	stored, ok := m.objects[key]
	if !ok {
		return object{}, store.Failed(verb+" "+key, store.ErrNotFound, "")
	}
	return stored, nil
}

func (m *Memory) injectedError(ctx context.Context, verb, key string) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s %s: %w", verb, key, err)
	}
	if m.Fail != nil {
		return m.Fail(verb, key)
	}
	return nil
}
