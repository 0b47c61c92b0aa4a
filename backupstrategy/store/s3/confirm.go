package s3

import (
	"context"
	"errors"
	"hash/maphash"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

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
	// mayHaveGaps means that objects may be missing before the highest key too.
	mayHaveGaps bool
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

// firstRequest returns the request for the listing that is to be confirmed.
func (c *confirmation) firstRequest() awss3.ListObjectsV2Input {
	return awss3.ListObjectsV2Input{Prefix: &c.prefix, StartAfter: nilIfEmpty(c.after)}
}

// add records a key that the listing has yielded.
func (c *confirmation) add(key string) {
	c.listed[maphash.String(c.seed, key)] = struct{}{}
	c.highestKey = max(c.highestKey, key)
	if !isNumberedFile(strings.TrimPrefix(key, c.prefix)) {
		c.mayHaveGaps = true
	}
}

// isNumberedFile reports whether a name has no directory and begins with a digit, as the segments in a log do.
func isNumberedFile(name string) bool {
	return strings.IndexAny(name, "0123456789") == 0 && !strings.Contains(name, "/")
}

func (c *confirmation) has(key string) bool {
	_, found := c.listed[maphash.String(c.seed, key)]
	return found
}

// start returns the key after which objects may be missing. A directory of numbered files can lack only its end, which
// takes one request to confirm. Any other listing can lack the end of each directory, or whole directories.
func (c *confirmation) start() string {
	if c.mayHaveGaps {
		return c.after
	}
	return c.highestKey
}

// onlyMissing yields the objects of a second listing that the first listing has not yielded, each once.
func (c *confirmation) onlyMissing(listing iter.Seq2[store.Listed, error]) iter.Seq2[store.Listed, error] {
	start := c.start()
	return func(yield func(store.Listed, error) bool) {
		for listed, err := range listing {
			if err != nil {
				yield(store.Listed{}, err)
				return
			}

			inRange := strings.HasPrefix(listed.Key, c.prefix) && listed.Key > start
			if !inRange || c.has(listed.Key) {
				continue
			}
			c.add(listed.Key)
			if !yield(listed, nil) {
				return
			}
		}
	}
}

// listMissing yields the current objects that a listing has not yielded.
func (s *Store) listMissing(ctx context.Context, c *confirmation) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		for missing, err := range c.onlyMissing(s.latestVersions(ctx, c.prefix, c.start())) {
			if errors.Is(err, errVersionsDenied) {
				s.listMissingWithoutVersions(ctx, c)(yield)
				return
			}
			if !yield(missing, err) {
				return
			}
		}
	}
}

// errVersionsDenied means that the credentials may not list versions.
var errVersionsDenied = errors.New("the credentials may not list versions")

// latestVersions yields the current version of each object under a prefix and after a key. It may yield an object
// twice. It yields nothing if the store does not list versions, and errVersionsDenied if it denies the first request.
func (s *Store) latestVersions(ctx context.Context, prefix, after string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		listsVersions := false
		prefixes := []string{prefix}
		// The loop appends to the prefixes.
		for i := 0; i < len(prefixes); i++ {
			current := prefixes[i]
			input := awss3.ListObjectVersionsInput{Prefix: &current, KeyMarker: nilIfEmpty(after)}
			for page, err := range s.versionPages(ctx, input) {
				if errors.Is(err, store.ErrForbidden) && !listsVersions {
					yield(store.Listed{}, errVersionsDenied)
					return
				}
				unsupported := errors.Is(err, store.ErrRefused) || errors.Is(err, store.ErrNotFound)
				if unsupported && !listsVersions {
					return
				}
				if err != nil {
					yield(store.Listed{}, err)
					return
				}
				listsVersions = true

				for _, version := range page.Versions {
					listed := store.Listed{
						Key:      aws.ToString(version.Key),
						Size:     aws.ToInt64(version.Size),
						Modified: aws.ToTime(version.LastModified),
					}
					if aws.ToBool(version.IsLatest) && !yield(listed, nil) {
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
//
// It also reads "a.db.json" and "a.db.secrets" before "a.db". After a page that ends in one of them, it skips "a.db".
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
	withoutExtension := strings.TrimSuffix(lastKey, path.Ext(lastKey))
	if withoutExtension != lastKey && len(withoutExtension) > len(prefix) {
		skipped = append(skipped, withoutExtension)
	}
	return skipped
}
