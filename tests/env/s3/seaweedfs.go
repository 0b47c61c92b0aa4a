package s3

import (
	"encoding/xml"
	"net/http"
	"slices"
	"strings"
)

// SeaweedFS answers listings of fixed keys as SeaweedFS 4.18 does. It walks its directories by name, so "a/" comes
// before "a-b/", unlike in S3. A listing of objects continues where the walk stopped. A listing of versions starts
// again, and skips keys below the marker.
type SeaweedFS struct {
	Keys   []string
	Hidden []string // behind delete markers, so only listed as versions
	// Unlisted are current objects that only a listing of versions shows. Before 4.39, a listing of objects can skip
	// the rest of a directory that has delete markers, and then continues with the next directory. A listing that asks
	// for pages of a given size shows them too, because the fake assumes that such a page holds the whole directory.
	Unlisted []string
	PageSize int
	// Collated sorts names as a PostgreSQL database with the locale en_US does, where a tilde comes before all letters.
	Collated bool
	// NoDelimiter ignores the delimiter in a listing of versions, as earlier releases do.
	NoDelimiter bool
}

type listedKey struct {
	Key       string
	VersionID string `xml:"VersionId"`
	IsLatest  bool
}

type listedPrefix struct{ Prefix string }

type listingPage struct {
	IsTruncated                          bool
	NextKeyMarker, NextContinuationToken string `xml:",omitempty"`
	Contents, Version                    []listedKey
	CommonPrefixes                       []listedPrefix
}

// ServeHTTP implements http.Handler.
func (s SeaweedFS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	prefix := q.Get("prefix")
	versions := q.Has("versions")
	ignoresDelimiter := versions && s.NoDelimiter
	grouped := q.Get("delimiter") == "/" && !ignoresDelimiter
	var names []string
	if versions {
		names = s.walk(slices.Concat(s.Keys, s.Hidden, s.Unlisted), prefix, grouped)
		names = slices.DeleteFunc(names, func(name string) bool { return name <= q.Get("key-marker") })
		names = names[:min(len(names), s.PageSize+1)]
		slices.Sort(names)
	} else {
		keys := s.Keys
		if q.Has("max-keys") {
			keys = slices.Concat(s.Keys, s.Unlisted)
		}
		names = s.walk(keys, prefix, grouped)
		names = names[slices.Index(names, q.Get("continuation-token"))+1:]
	}

	page := listingPage{IsTruncated: len(names) > s.PageSize}
	if page.IsTruncated {
		names = names[:s.PageSize]
		page.NextKeyMarker = names[s.PageSize-1]
		page.NextContinuationToken = names[s.PageSize-1]
	}
	for _, name := range names {
		switch {
		case strings.HasSuffix(name, "/"):
			page.CommonPrefixes = append(page.CommonPrefixes, listedPrefix{name})
		case versions:
			version := listedKey{Key: name, VersionID: "1", IsLatest: !slices.Contains(s.Hidden, name)}
			page.Version = append(page.Version, version)
		default:
			page.Contents = append(page.Contents, listedKey{Key: name})
		}
	}
	_ = xml.NewEncoder(w).Encode(page)
}

// walk returns the keys under a prefix in the order of the directories. If they are grouped, a directory stands for its
// keys.
func (s SeaweedFS) walk(keys []string, prefix string, grouped bool) (names []string) {
	for _, key := range keys {
		rest, under := strings.CutPrefix(key, prefix)
		if dir, _, nested := strings.Cut(rest, "/"); under && grouped && nested {
			names = append(names, prefix+dir+"/")
		} else if under {
			names = append(names, key)
		}
	}
	order := strings.NewReplacer("/", "\x00")
	if s.Collated {
		order = strings.NewReplacer("/", "\x00", "~", "\x01")
	}
	// The versions of an object are in a directory with this suffix, so "a.db.json" comes before "a.db".
	const versionsSuffix = ".versions"
	slices.SortFunc(names, func(a, b string) int {
		return strings.Compare(order.Replace(a+versionsSuffix), order.Replace(b+versionsSuffix))
	})
	return slices.Compact(names)
}
