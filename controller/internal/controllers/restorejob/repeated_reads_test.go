package restorejob

import (
	"bytes"
	"io"
	"net/http"
	"regexp"
	"sync"
)

// repeatedReads is a transport that answers a repeated read from memory, until the fixture writes to that resource or waits. A restore
// reconciles many times in a row and reads the same dozen objects each time, which would be most of this package's CPU time.
//
// Only kube-controller-manager writes to a test's objects besides the fixture. Its changes are seen after the next wait, as if it had
// acted that much later.
type repeatedReads struct {
	next http.RoundTripper

	mu sync.Mutex
	// responses maps a resource to its responses by request. It is nil while nothing is remembered.
	responses map[string]*sync.Map
}

type storedResponse struct {
	http.Response
	body []byte
}

// start forgets all responses, and remembers those that follow.
func (r *repeatedReads) start() { r.reset(map[string]*sync.Map{}) }

// stop sends all reads to the API server again.
func (r *repeatedReads) stop() { r.reset(nil) }

func (r *repeatedReads) reset(responses map[string]*sync.Map) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.responses = responses
}

// of returns the responses of a resource. A write replaces them, so a read that overlaps it is stored where no later read looks.
func (r *repeatedReads) of(resource string) *sync.Map {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.responses == nil {
		return nil
	}
	if r.responses[resource] == nil {
		r.responses[resource] = &sync.Map{}
	}
	return r.responses[resource]
}

func (r *repeatedReads) forget(resource string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.responses, resource)
}

var resourceInPath = regexp.MustCompile(`^/(?:api|apis/[^/]+)/[^/]+/(?:namespaces/[^/]+/)?([^/]+)`)

func (r *repeatedReads) RoundTrip(request *http.Request) (*http.Response, error) {
	match := resourceInPath.FindStringSubmatch(request.URL.Path)
	if match == nil || request.URL.Query().Has("watch") {
		return r.next.RoundTrip(request)
	}
	if request.Method != http.MethodGet {
		defer r.forget(match[1])
		return r.next.RoundTrip(request)
	}
	responses, key := r.of(match[1]), request.URL.String()+" "+request.Header.Get("Accept")
	if responses == nil || request.Context().Err() != nil {
		return r.next.RoundTrip(request)
	}
	if stored, ok := responses.Load(key); ok {
		return stored.(storedResponse).open(), nil
	}
	response, err := r.next.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusOK && response.StatusCode != http.StatusNotFound {
		return response, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	stored := storedResponse{*response, body}
	responses.Store(key, stored)
	return stored.open(), nil
}

func (s storedResponse) open() *http.Response {
	s.Body = io.NopCloser(bytes.NewReader(s.body))
	return &s.Response
}
