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

// ListVersions implements store.Versions. It lists one directory at a time, because SeaweedFS fills a page of versions directory by
// directory, but starts the next page by comparing whole keys. After a page that ends in "a/", it skips all of "a-b/".
func (s *Store) ListVersions(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		for pending := []string{prefix}; len(pending) > 0; pending = pending[1:] {
			objects, below, err := s.readDirectory(ctx, pending[0])
			if err != nil {
				yield(store.Listed{}, err)
				return
			}
			for _, o := range objects {
				if !yield(o, nil) {
					return
				}
			}
			pending = append(pending, below.sorted()...)
		}
	}
}

// ListDirectories implements store.DirectoryLister.
func (s *Store) ListDirectories(ctx context.Context, prefix string, versions bool) ([]string, error) {
	if versions {
		_, found, err := s.readDirectory(ctx, prefix)
		return found.sorted(), err
	}
	found := directories{}
	err := s.addCurrentDirectories(ctx, prefix, found)
	return found.sorted(), err
}

// readDirectory returns the versions and the directories directly under a prefix.
func (s *Store) readDirectory(ctx context.Context, prefix string) (objects []store.Listed, below directories, _ error) {
	below, paged := directories{}, false
	for page, err := range s.versionPages(ctx, prefix) {
		if err != nil {
			return nil, nil, err
		}
		paged = paged || aws.ToBool(page.IsTruncated)
		for _, p := range page.CommonPrefixes {
			below.add(prefix, aws.ToString(p.Prefix))
		}
		for _, v := range page.Versions {
			if key := aws.ToString(v.Key); !below.add(prefix, key) { // older releases of SeaweedFS ignore the delimiter
				objects = append(objects, store.Listed{
					Key: key, Size: aws.ToInt64(v.Size), Modified: aws.ToTime(v.LastModified), Version: versionID(v.VersionId),
				})
			}
		}
	}
	if paged && len(below) > 0 { // directories can be skipped between two pages too, but not in a listing of current objects
		return objects, below, s.addCurrentDirectories(ctx, prefix, below)
	}
	return objects, below, nil
}

func (s *Store) addCurrentDirectories(ctx context.Context, prefix string, to directories) error {
	for page, err := range s.objectPages(ctx, awss3.ListObjectsV2Input{Prefix: &prefix, Delimiter: aws.String("/")}) {
		if err != nil {
			return err
		}
		for _, p := range page.CommonPrefixes {
			to.add(prefix, aws.ToString(p.Prefix))
		}
	}
	return nil
}

// directories is a set of prefixes that end in a slash.
type directories map[string]bool

// add records the directory directly under a prefix that contains a key, and reports whether there is one.
func (d directories) add(prefix, key string) bool {
	rest, under := strings.CutPrefix(key, prefix)
	name, _, nested := strings.Cut(rest, "/")
	if under && nested {
		d[prefix+name+"/"] = true
	}
	return under && nested
}

func (d directories) sorted() []string { return slices.Sorted(maps.Keys(d)) }

// versionID drops the ID "null", which S3 gives to every object that is written while versioning is off.
func versionID(id *string) string {
	if aws.ToString(id) == "null" {
		return ""
	}
	return aws.ToString(id)
}

func optional(value string) *string {
	if value == "" {
		return nil
	}
	return &value
}
