package s3

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"sync"
)

// Versioned is a fake versioned bucket that follows the AWS documentation: DELETE adds a delete marker, DELETE with a
// version ID removes that version, and the newest remaining version is the current one.
type Versioned struct {
	Keep bool // versions may not be deleted

	mu       sync.Mutex
	versions []version
	writes   int
}

type version struct {
	id      string
	content []byte // nil for a delete marker
}

func (v *Versioned) add(content []byte) {
	v.writes++
	v.versions = append(v.versions, version{fmt.Sprint("v", v.writes), content})
}

func (v *Versioned) current() *version {
	if len(v.versions) == 0 {
		return nil
	}
	return &v.versions[len(v.versions)-1]
}

// Versions returns the number of all versions, and of those that are not delete markers.
func (v *Versioned) Versions() (all, data int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, one := range v.versions {
		if one.content != nil {
			data++
		}
	}
	return len(v.versions), data
}

// ServeHTTP implements http.Handler. It supports a single key and no listing.
func (v *Versioned) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v.mu.Lock()
	defer v.mu.Unlock()
	id := r.URL.Query().Get("versionId")
	switch {
	case r.Method == http.MethodPut:
		content, _ := io.ReadAll(r.Body)
		v.add(content)
	case r.Method == http.MethodDelete && id == "":
		v.add(nil)
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodDelete && v.Keep:
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code></Error>")
	case r.Method == http.MethodDelete:
		for i := range v.versions {
			if v.versions[i].id == id {
				v.versions = append(v.versions[:i:i], v.versions[i+1:]...)
				break
			}
		}
		w.WriteHeader(http.StatusNoContent)
	default:
		v.read(w, r)
	}
}

func (v *Versioned) read(w http.ResponseWriter, r *http.Request) {
	now := v.current()
	if now != nil {
		w.Header().Set("X-Amz-Version-Id", now.id)
	}
	if now == nil || now.content == nil {
		if now != nil {
			w.Header().Set("X-Amz-Delete-Marker", "true")
		}
		w.WriteHeader(http.StatusNotFound)
		if r.Method == http.MethodGet {
			_, _ = io.WriteString(w, "<Error><Code>NoSuchKey</Code></Error>")
		}
		return
	}
	w.Header().Set("ETag", `"`+now.id+`"`)
	w.Header().Set("Content-Length", fmt.Sprint(len(now.content)))
	_, _ = io.Copy(w, bytes.NewReader(now.content))
}
