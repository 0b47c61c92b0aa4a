package s3

import (
	"context"
	"errors"
	"hash/maphash"
	"iter"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// confirmation finds the objects that a listing of objects has left out.
//
// SeaweedFS before 4.39 reads only as many entries of a directory as the page has space for. Delete markers and empty
// directories count as entries, but do not fill the page. The store then skips the rest of the directory, and does not
// report that. Its listing of versions has no such fault, so that listing confirms every listing of objects.
type confirmation struct {
	prefix string
	// after is the key after which the listing began. It may be empty.
	after      string
	highestKey string
	// hasDirectories means that a listed key is in a directory below the prefix.
	hasDirectories bool
	// listed has a hash of each listed key. The keys themselves could take up all memory.
	listed map[uint64]struct{}
	seed   maphash.Seed
}

func newConfirmation(prefix, after string) *confirmation {
	return &confirmation{
		prefix:     prefix,
		after:      after,
		highestKey: after,
		listed:     map[uint64]struct{}{},
		seed:       maphash.MakeSeed(),
	}
}

// add records a key that the listing has yielded.
func (c *confirmation) add(key string) {
	c.listed[maphash.String(c.seed, key)] = struct{}{}
	c.highestKey = max(c.highestKey, key)
	if strings.Contains(strings.TrimPrefix(key, c.prefix), "/") {
		c.hasDirectories = true
	}
}

func (c *confirmation) has(key string) bool {
	_, found := c.listed[maphash.String(c.seed, key)]
	return found
}

// start returns the key after which objects may be missing. A single directory can lack only its end, which takes one
// request to confirm. A listing of several directories can lack the end of each.
func (c *confirmation) start() string {
	if c.hasDirectories {
		return c.after
	}
	return c.highestKey
}

// listMissing yields the current objects that a listing has not yielded.
func (s *Store) listMissing(ctx context.Context, c *confirmation) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		start := c.start()
		for version, err := range s.latestVersions(ctx, c.prefix, start) {
			if err != nil {
				yield(store.Listed{}, err)
				return
			}

			key := aws.ToString(version.Key)
			inRange := strings.HasPrefix(key, c.prefix) && key > start
			if !inRange || c.has(key) {
				continue
			}
			c.add(key)
			missing := store.Listed{
				Key:      key,
				Size:     aws.ToInt64(version.Size),
				Modified: aws.ToTime(version.LastModified),
			}
			if !yield(missing, nil) {
				return
			}
		}
	}
}

// latestVersions yields the current version of each object under a prefix and after a key. It may yield an object
// twice. It yields nothing if the store or the credentials do not list versions.
func (s *Store) latestVersions(ctx context.Context, prefix, after string) iter.Seq2[types.ObjectVersion, error] {
	return func(yield func(types.ObjectVersion, error) bool) {
		listsVersions := false
		prefixes := []string{prefix}
		// The loop appends to the prefixes.
		for i := 0; i < len(prefixes); i++ {
			current := prefixes[i]
			input := awss3.ListObjectVersionsInput{Prefix: &current, KeyMarker: nilIfEmpty(after)}
			for page, err := range s.versionPages(ctx, input) {
				refused := isRefusal(err) || errors.Is(err, store.ErrNotFound)
				if refused && !listsVersions {
					return
				}
				if err != nil {
					yield(types.ObjectVersion{}, err)
					return
				}
				listsVersions = true

				for _, version := range page.Versions {
					if aws.ToBool(version.IsLatest) && !yield(version, nil) {
						return
					}
				}
				for _, skipped := range prefixesSkippedAfter(page, current) {
					if !slices.Contains(prefixes, skipped) {
						prefixes = append(prefixes, skipped)
					}
				}
			}
		}
	}
}

// prefixesSkippedAfter returns the prefixes that a listing of versions may skip between a page and the next page.
//
// SeaweedFS fills a page directory by directory, but starts the next page by comparing whole keys. After a page that
// ends in "a/", it skips "a-b/" and "a.b/". No other character of a Kubernetes name sorts before a slash.
func prefixesSkippedAfter(page *awss3.ListObjectVersionsOutput, prefix string) []string {
	lastKey := aws.ToString(page.NextKeyMarker)
	if !aws.ToBool(page.IsTruncated) || !strings.HasPrefix(lastKey, prefix) {
		return nil
	}

	var skipped []string
	for i := len(prefix); i < len(lastKey); i++ {
		if lastKey[i] == '/' {
			directory := lastKey[:i]
			skipped = append(skipped, directory+"-", directory+".")
		}
	}
	return skipped
}
