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
	writes  int

	// BreakAfter fails every download with ErrUnavailable after this many bytes; 0 disables it.
	BreakAfter int64
	// Fail, if set, is called before each request (HEAD, GET, PUT, DELETE, LIST), and can fail it.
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

// List implements store.Lister. It yields directories in descending order, so that a caller that relies on their order fails its tests.
func (m *Memory) List(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return m.ListAfter(ctx, prefix, "")
}

// ListAfter implements store.AfterLister.
func (m *Memory) ListAfter(ctx context.Context, prefix, after string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		keys := m.Keys()
		slices.SortFunc(keys, func(a, b string) int { return cmp.Or(strings.Compare(path.Dir(b), path.Dir(a)), strings.Compare(a, b)) })
		for _, key := range keys {
			if !strings.HasPrefix(key, prefix) || key <= after {
				continue
			}
			o, err := m.find(ctx, "LIST", key)
			if !yield(store.Listed{Key: key, Size: o.info.Size, Modified: o.info.Modified}, err) {
				return
			}
		}
	}
}

// ListDirectories implements store.DirectoryLister.
func (m *Memory) ListDirectories(ctx context.Context, prefix string, _ bool) ([]string, error) {
	found := map[string]bool{}
	for _, key := range m.Keys() {
		rest, under := strings.CutPrefix(key, prefix)
		if name, _, nested := strings.Cut(rest, "/"); under && nested {
			found[prefix+name+"/"] = true
		}
	}
	return slices.Collect(maps.Keys(found)), m.injectedError(ctx, "LIST", prefix)
}

// Head implements store.Reader.
func (m *Memory) Head(ctx context.Context, key string) (store.Info, error) {
	o, err := m.find(ctx, "HEAD", key)
	return o.info, err
}

// Get implements store.Reader.
func (m *Memory) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	o, err := m.find(ctx, "GET", key)
	if err != nil {
		return nil, err
	}
	if r.ETag != "" && r.ETag != o.info.ETag || r.Offset > 0 && r.Offset >= o.info.Size {
		return nil, store.Failed("GET "+key, store.ErrChanged, "")
	}
	content := o.content[r.Offset:]
	if m.BreakAfter > 0 && int64(len(content)) > m.BreakAfter {
		broken := store.Failed("GET "+key, store.ErrUnavailable, fmt.Sprintf("the connection broke after byte %d", r.Offset+m.BreakAfter))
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
	m.objects[key] = object{content: content, info: store.Info{
		Size: c.Size, ETag: fmt.Sprintf("%q", fmt.Sprint("write-", m.writes)), Modified: time.Now(), Metadata: maps.Clone(c.Metadata),
	}}
	return nil
}

// Upload implements store.Uploader. Like a store without Object Lock, it ignores the lock.
func (m *Memory) Upload(ctx context.Context, key string, u store.Upload) (store.Info, error) {
	content, err := io.ReadAll(u.Body)
	if err != nil {
		return store.Info{}, fmt.Errorf("PUT %s: %w", key, err)
	}
	if err := m.Put(ctx, key, store.Content{Body: bytes.NewReader(content), Size: int64(len(content)), Metadata: u.Metadata}); err != nil {
		return store.Info{}, err
	}
	return m.Head(ctx, key)
}

// HeadVersion implements store.Versions for a bucket that keeps none.
func (m *Memory) HeadVersion(ctx context.Context, key, version string) (store.Info, error) {
	if version != "" {
		return store.Info{}, store.Failed("HEAD "+key, store.ErrRefused, "invalid version ID")
	}
	return m.Head(ctx, key)
}

// ListVersions implements store.Versions for a bucket that keeps none.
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

func (m *Memory) find(ctx context.Context, verb, key string) (object, error) {
	if err := m.injectedError(ctx, verb, key); err != nil {
		return object{}, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	o, ok := m.objects[key]
	if !ok {
		return object{}, store.Failed(verb+" "+key, store.ErrNotFound, "")
	}
	return o, nil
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
