package s3

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

var (
	_ store.Versions        = (*Store)(nil)
	_ store.DirectoryLister = (*Store)(nil)
)

// ListVersions implements store.Versions.
//
// It lists one directory at a time, because a recursive listing of versions misses objects in SeaweedFS. That store
// fills a page directory by directory, but starts the next page by comparing whole keys. After a page that ends in
// "a/", it skips all of "a-b/".
func (s *Store) ListVersions(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		queue := []string{prefix}
		for len(queue) > 0 {
			versions, subdirectories, err := s.listVersionsIn(ctx, queue[0])
			if err != nil {
				yield(store.Listed{}, err)
				return
			}
			for _, version := range versions {
				if !yield(version, nil) {
					return
				}
			}
			queue = append(queue[1:], subdirectories.sorted()...)
		}
	}
}

// ListDirectories implements store.DirectoryLister.
func (s *Store) ListDirectories(ctx context.Context, prefix string, withVersions bool) ([]string, error) {
	if withVersions {
		_, found, err := s.listVersionsIn(ctx, prefix)
		return found.sorted(), err
	}

	found := directorySet{}
	err := s.addCurrentDirectories(ctx, prefix, found)
	return found.sorted(), err
}

// listVersionsIn returns the versions and the directories directly under a prefix.
func (s *Store) listVersionsIn(ctx context.Context, prefix string) ([]store.Listed, directorySet, error) {
	var versions []store.Listed
	subdirectories := directorySet{}
	hasSeveralPages := false

	input := awss3.ListObjectVersionsInput{Prefix: &prefix, Delimiter: aws.String("/")}
	for page, err := range s.versionPages(ctx, input) {
		if err != nil {
			return nil, nil, err
		}
		if aws.ToBool(page.IsTruncated) {
			hasSeveralPages = true
		}
		for _, commonPrefix := range page.CommonPrefixes {
			subdirectories.addDirectoryOf(prefix, aws.ToString(commonPrefix.Prefix))
		}

		for _, version := range page.Versions {
			key := aws.ToString(version.Key)
			// Older releases of SeaweedFS ignore the delimiter, and also return the keys in subdirectories.
			inSubdirectory := subdirectories.addDirectoryOf(prefix, key)
			if inSubdirectory {
				continue
			}
			versions = append(versions, store.Listed{
				Key:      key,
				Size:     aws.ToInt64(version.Size),
				Modified: aws.ToTime(version.LastModified),
				Version:  versionID(version.VersionId),
			})
		}
	}

	// SeaweedFS can also skip directories between two pages of versions. A listing of current objects has no such
	// fault, so such a listing adds the directories that may be missing.
	if hasSeveralPages && len(subdirectories) > 0 {
		err := s.addCurrentDirectories(ctx, prefix, subdirectories)
		return versions, subdirectories, err
	}
	return versions, subdirectories, nil
}

// addCurrentDirectories adds to a set the directories that a listing of current objects shows directly under a prefix.
func (s *Store) addCurrentDirectories(ctx context.Context, prefix string, directories directorySet) error {
	input := awss3.ListObjectsV2Input{Prefix: &prefix, Delimiter: aws.String("/")}
	for page, err := range s.objectPages(ctx, input) {
		if err != nil {
			return err
		}
		for _, commonPrefix := range page.CommonPrefixes {
			directories.addDirectoryOf(prefix, aws.ToString(commonPrefix.Prefix))
		}
	}
	return nil
}

// directorySet is a set of prefixes that end in a slash.
type directorySet map[string]bool

// addDirectoryOf adds the directory that is directly under a prefix and contains a key. It reports false if the key is
// in no such directory.
func (d directorySet) addDirectoryOf(prefix, key string) bool {
	rest, underPrefix := strings.CutPrefix(key, prefix)
	name, _, inDirectory := strings.Cut(rest, "/")
	if !underPrefix || !inDirectory {
		return false
	}
	d[prefix+name+"/"] = true
	return true
}

func (d directorySet) sorted() []string { return slices.Sorted(maps.Keys(d)) }

// versionID returns a version ID, or "" for the ID "null". S3 gives that ID to every object that is written while
// versioning is off.
func versionID(id *string) string {
	if aws.ToString(id) == "null" {
		return ""
	}
	return aws.ToString(id)
}
