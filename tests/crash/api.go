package crash

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
)

// API is a proxy between the controller and the API server. It applies the journal's disturbance, and can delay watches and reject status
// writes.
type API struct {
	URL string

	journal   *Journal
	server    *http.Server
	transport *http.Transport
	mu        sync.Mutex
	lag       time.Duration
	refused   map[string]bool // by path, whether the last status write was rejected; nil disables conflicts
	count     int

	before, after func(write string)
	reads         func(read string)
}

// NewAPI forwards to the API server of config, and listens on loopback until Close. It adds the controller's bearer token, which a
// kubeconfig without TLS would drop.
func NewAPI(config *rest.Config, token string, j *Journal) (*API, error) {
	target, err := url.Parse(config.Host)
	if err != nil {
		return nil, err
	}
	ca := config.CAData
	if len(ca) == 0 {
		if ca, err = os.ReadFile(config.CAFile); err != nil {
			return nil, err
		}
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, errors.New("the API server's CA is not a PEM certificate")
	}
	a := &API{journal: j, before: func(string) {}, after: func(string) {}, reads: func(string) {}}
	a.transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, MaxIdleConnsPerHost: 25}
	forward := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Header.Set("Authorization", "Bearer "+token)
		},
		Transport:      a.transport,
		FlushInterval:  -1,
		ModifyResponse: a.onResponse,
		ErrorHandler:   fail,
		ErrorLog:       log.New(io.Discard, "", 0),
	}
	a.server, a.URL, err = serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		markDryRunDeletion(r)
		switch {
		case !a.isJournaled(r):
			a.callHook(&a.reads, r)
		case a.conflicts(r):
			w.WriteHeader(http.StatusConflict)
			_, _ = io.WriteString(w, `{"kind":"Status","apiVersion":"v1","status":"Failure",`+
				`"reason":"Conflict","message":"injected conflict","code":409}`)
			return
		case j.before(journalName(r)) != nil:
			fail(w, r, errDisturbed)
			return
		default:
			a.callHook(&a.before, r)
		}
		forward.ServeHTTP(w, r)
	}))
	return a, err
}

func serve(h http.Handler) (*http.Server, string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, "", err
	}
	server := &http.Server{Handler: h, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(listener) }()
	return server, "http://" + listener.Addr().String(), nil
}

func fail(w http.ResponseWriter, _ *http.Request, _ error) {
	w.WriteHeader(http.StatusInternalServerError)
}

// Close stops the proxy.
func (a *API) Close() {
	_ = a.server.Close()
	a.transport.CloseIdleConnections()
}

// Around sets hooks for each write, such as "DELETE pods/NAME". The second runs after the write, before the controller gets the response.
func (a *API) Around(before, after func(write string)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.before = before
	a.after = after
}

// BeforeReads sets a hook for all other calls.
func (a *API) BeforeReads(reads func(read string)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reads = reads
}

func (a *API) callHook(hook *func(string), r *http.Request) {
	a.mu.Lock()
	call := *hook
	a.mu.Unlock()
	call(requestName(r))
}

// Lag delays the events of new watches, so that the controller's caches are stale.
func (a *API) Lag(d time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lag = d
}

// Conflict rejects every other status write from now on, as if another client had written first.
func (a *API) Conflict() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refused = map[string]bool{}
}

// Conflicts returns the number of writes rejected since Conflict.
func (a *API) Conflicts() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.count
}

func (a *API) conflicts(r *http.Request) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.refused == nil || !strings.HasSuffix(r.URL.Path, "/status") {
		return false
	}
	a.refused[r.URL.Path] = !a.refused[r.URL.Path]
	if a.refused[r.URL.Path] {
		a.count++
	}
	return a.refused[r.URL.Path]
}

func (a *API) onResponse(r *http.Response) error {
	a.mu.Lock()
	lag := a.lag
	a.mu.Unlock()
	if lag > 0 && r.Request.URL.Query().Get("watch") != "" {
		r.Body = delay(r.Body, lag)
	}
	if !a.isJournaled(r.Request) || r.StatusCode >= 300 {
		return nil
	}
	a.callHook(&a.after, r.Request)
	return a.journal.after(journalName(r.Request))
}

// markDryRunDeletion copies the option dryRun from the body of a deletion to the query, where other verbs have it.
func markDryRunDeletion(r *http.Request) {
	if r.Method != http.MethodDelete {
		return
	}
	body, _ := io.ReadAll(r.Body) // The API server rejects an incomplete body.
	r.Body = io.NopCloser(bytes.NewReader(body))
	// Built-in kinds get their options as protobuf. Those of custom kinds are JSON, in a group that the scheme lacks.
	options := &metav1.DeleteOptions{}
	_, _, _ = scheme.Codecs.UniversalDeserializer().Decode(body, nil, options)
	if len(options.DryRun) > 0 || bytes.Contains(body, []byte(`"dryRun"`)) {
		r.URL.RawQuery = "dryRun=All"
	}
}

func (a *API) isJournaled(r *http.Request) bool { return isWrite(r) && !a.journal.ignores(r.URL.Path) }

func isWrite(r *http.Request) bool {
	switch r.Method {
	case http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
	default:
		return false
	}
	path := r.URL.Path
	labelsFinished := r.Method == http.MethodPatch && finishedLabelTargets.MatchString(path)
	return r.URL.Query().Get("dryRun") == "" &&
		!strings.Contains(path, "/events") &&
		!strings.HasSuffix(path, "/leases/etcd-controller.cozy-etcd.io") &&
		!assessmentTargets.MatchString(path) &&
		!strings.HasSuffix(path, "/rolebindings/cozy-etcd-takeover") &&
		!strings.Contains(path, "/authorization.k8s.io/") &&
		!labelsFinished
}

// assessmentTargets matches EtcdProtections, KubernetesProtections and their Lease. They are written at unpredictable times, and no
// operation depends on them.
var assessmentTargets = regexp.MustCompile(`/(etcd|kubernetes)protections(/|$)|/leases/cozy-etcd-protection$`)

// finishedLabelTargets matches the objects that are labelled 30 seconds after a job ends. Those writes occur at unpredictable times here,
// and have their own tests.
var finishedLabelTargets = regexp.MustCompile(`/(backupjobs|etcdsnapshots)/[^/]+$`)

// journalName returns the name of a write in the journal.
func journalName(r *http.Request) string { return Normalize(requestName(r)) }

func requestName(r *http.Request) string { return r.Method + " " + shortPath(r.URL.Path) }

// shortPath drops what is the same in every path: /apis/GROUP/VERSION/ and namespaces/NAMESPACE/.
func shortPath(path string) string {
	parts := strings.Split(strings.TrimPrefix(path, "/"), "/")
	skip := 3
	if parts[0] == "api" {
		skip = 2
	}
	parts = parts[min(skip, len(parts)):]
	if len(parts) == 2 && parts[0] == "namespaces" {
		return "namespace"
	}
	if len(parts) > 2 && parts[0] == "namespaces" {
		parts = parts[2:]
	}
	return strings.Join(parts, "/")
}

// delay passes on the data of body after the given time.
func delay(body io.ReadCloser, by time.Duration) io.ReadCloser {
	out, in := io.Pipe()
	type piece struct {
		due  time.Time
		data []byte
	}
	pieces := make(chan piece, 4096)
	go func() {
		defer close(pieces)
		buffer := make([]byte, 64<<10)
		for {
			n, err := body.Read(buffer)
			if n > 0 {
				pieces <- piece{time.Now().Add(by), append([]byte(nil), buffer[:n]...)}
			}
			if err != nil {
				return
			}
		}
	}()
	go func() {
		defer func() { _ = in.Close() }()
		for p := range pieces {
			time.Sleep(time.Until(p.due))
			if _, err := in.Write(p.data); err != nil {
				break
			}
		}
		_ = body.Close()
		for range pieces { //nolint:revive // drain the channel, so that the reading goroutine can end
		}
	}()
	return out
}
