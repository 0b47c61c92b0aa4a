package recovery

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
)

// fakeIndexedStore lists a prefix without looking at all other keys, as a real store does. It must not be written to.
type fakeIndexedStore struct {
	*storetest.Memory
	sortedKeys []string
}

func (s fakeIndexedStore) List(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		first, _ := slices.BinarySearch(s.sortedKeys, prefix)
		for _, key := range s.sortedKeys[first:] {
			if !strings.HasPrefix(key, prefix) {
				return
			}
			info, err := s.Head(ctx, key)
			if !yield(store.Listed{Key: key, Size: info.Size, Modified: info.Modified}, err) {
				return
			}
		}
	}
}

func (s fakeIndexedStore) ListVersions(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return s.List(ctx, prefix)
}

func (s fakeIndexedStore) ListDirectories(ctx context.Context, prefix string, _ bool) ([]string, error) {
	var directories []string
	for object := range s.List(ctx, prefix) { //nolint:errcheck // the fake store is in memory
		if name, _, found := strings.Cut(strings.TrimPrefix(object.Key, prefix), "/"); found {
			directories = append(directories, prefix+name+"/")
		}
	}
	return slices.Compact(directories), nil
}

// BenchmarkPlan plans for etcds that each have two copies, a control plane and a change log. The mirror is in memory.
// The goal is at most 12 times as long for 200 etcds as for 20.
func BenchmarkPlan(b *testing.B) {
	for _, etcds := range []int{20, 200} {
		b.Run(fmt.Sprint("etcds=", etcds), func(b *testing.B) {
			p := newFakeProduction(b)
			for i := range etcds {
				etcd := fmt.Sprint("tenant", i)
				p.hour = 0
				p.install(etcd, withLog)
				p.create(etcd, nameIn(etcd, "kube"))
				p.write(etcd, nameIn(etcd, "kube"))
				p.installed(etcd)
			}
			memory := p.bucket.Store.(*storetest.Memory)
			p.bucket.Store = fakeIndexedStore{Memory: memory, sortedKeys: slices.Sorted(slices.Values(memory.Keys()))}

			dryRun := options{Full: true, AllNamespaces: true, DryRun: true}
			// The first run sets up shared decoders.
			p.run(0, dryRun, "")

			b.ReportAllocs()
			for b.Loop() {
				p.run(0, dryRun, "")
			}
		})
	}
}
