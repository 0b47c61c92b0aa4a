package s3

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"time"
)

// Proxy simulates a faulty S3 service. It forwards requests to a real server, and can delay, reject or interrupt them.
type Proxy struct {
	Endpoint string // http://127.0.0.1:port, or https://…
	CA       []byte // the PEM certificate of the private CA, for StartTLSProxy

	server   *http.Server
	mu       sync.Mutex
	faults   []*Fault
	requests []string
	noList   bool
}

// Fault describes one injected failure. Only the first fault that matches a request applies.
type Fault struct {
	Match    func(*http.Request) bool // nil matches every request
	Delay    time.Duration            // before anything else
	Status   int                      // answer with this status and Code instead of forwarding; 0 forwards
	Code     string                   // S3 error code of the answer, such as SlowDown
	Break    bool                     // break the connection instead of forwarding or answering
	CutAfter int64                    // break the connection after this many bytes of the response body; 0 disables it
	Drip     time.Duration            // delay between two bytes of the response body
	Times    int                      // how often it applies; 0 means until removed
}

// Object matches requests of a method for one key of any bucket.
func Object(method, key string) func(*http.Request) bool {
	return func(r *http.Request) bool {
		_, k, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		return r.Method == method && k == key
	}
}

// StartProxy listens on a free loopback port and forwards to the endpoint of a server.
func StartProxy(endpoint string) (*Proxy, error) { return StartProxyOn(Loopback, endpoint) }

// Loopback is the address on which proxies listen by default.
const Loopback = "127.0.0.1"

// StartProxyOn is StartProxy on another IP address of this machine, such as one that the Pods of a test cluster can
// reach.
func StartProxyOn(address, endpoint string) (*Proxy, error) {
	return startProxy(address, endpoint, nil)
}

func startProxy(address, endpoint string, serving *tls.Config) (*Proxy, error) {
	target, err := url.Parse(endpoint)
	if err != nil {
		return nil, fmt.Errorf("S3 proxy: %w", err)
	}
	l, err := net.Listen("tcp", net.JoinHostPort(address, "0"))
	if err != nil {
		return nil, fmt.Errorf("S3 proxy: %w", err)
	}

	p := &Proxy{Endpoint: "http://" + l.Addr().String()}
	if serving != nil {
		p.Endpoint = "https://" + l.Addr().String()
		l = tls.NewListener(l, serving)
	}
	forward := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			// The signature covers the host that the client dialled.
			r.Out.Host = r.In.Host
		},
		ModifyResponse: p.modify,
		// Faults abort responses on purpose, so do not log that.
		ErrorLog: log.New(io.Discard, "", 0),
	}
	p.server = &http.Server{
		Handler:           p.handler(forward),
		ErrorLog:          log.New(io.Discard, "", 0),
		ReadHeaderTimeout: time.Minute,
	}
	go func() { _ = p.server.Serve(l) }()
	return p, nil
}

// Stop closes the listener and every connection.
func (p *Proxy) Stop() { _ = p.server.Close() }

// Inject appends a fault and returns a function that removes it.
func (p *Proxy) Inject(f Fault) (remove func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fault := &f
	p.faults = append(p.faults, fault)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.drop(fault)
	}
}

// ForbidListBucket simulates credentials without s3:ListBucket for all clients: listing is denied, and a missing key
// returns 403 instead of 404.
func (p *Proxy) ForbidListBucket(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noList = on
}

// Requests returns "METHOD /path" for every request so far.
func (p *Proxy) Requests() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]string(nil), p.requests...)
}

func (p *Proxy) handler(forward http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		f, noList := p.take(r)
		select {
		case <-r.Context().Done():
			return
		case <-time.After(f.Delay):
		}
		switch {
		case f.Break:
			panic(http.ErrAbortHandler)
		case f.Status != 0:
			refuse(w, r, f.Status, f.Code)
		case noList && isList(r):
			refuse(w, r, http.StatusForbidden, "AccessDenied")
		case f.CutAfter > 0:
			forward.ServeHTTP(&cutter{ResponseWriter: w, left: f.CutAfter}, r)
		case f.Drip > 0:
			forward.ServeHTTP(&dripper{ResponseWriter: w, ctx: r.Context(), pause: f.Drip}, r)
		default:
			forward.ServeHTTP(w, r)
		}
	}
}

// take records the request and returns its fault. The zero Fault does nothing.
func (p *Proxy) take(r *http.Request) (f Fault, noList bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests = append(p.requests, r.Method+" "+r.URL.Path)
	for _, candidate := range p.faults {
		if candidate.Match != nil && !candidate.Match(r) {
			continue
		}
		if candidate.Times > 0 {
			if candidate.Times--; candidate.Times == 0 {
				p.drop(candidate)
			}
		}
		return *candidate, p.noList
	}
	return Fault{}, p.noList
}

func (p *Proxy) drop(fault *Fault) {
	for i, f := range p.faults {
		if f == fault {
			p.faults = append(p.faults[:i:i], p.faults[i+1:]...)
			return
		}
	}
}

func (p *Proxy) modify(resp *http.Response) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.noList && resp.StatusCode == http.StatusNotFound {
		_ = resp.Body.Close()
		body := errorBody("AccessDenied")
		if resp.Request.Method == http.MethodHead {
			body = ""
		}
		resp.StatusCode = http.StatusForbidden
		resp.Status = "403 Forbidden"
		resp.Body = io.NopCloser(strings.NewReader(body))
		resp.ContentLength = int64(len(body))
		resp.Header.Set("Content-Length", fmt.Sprint(len(body)))
	}
	return nil
}

func isList(r *http.Request) bool {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	return r.Method == http.MethodGet && bucket != "" && key == ""
}

func refuse(w http.ResponseWriter, r *http.Request, status int, code string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	if r.Method != http.MethodHead {
		_, _ = io.WriteString(w, errorBody(code))
	}
}

func errorBody(code string) string {
	return "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error><Code>" + code +
		"</Code><Message>refused by the fake S3 service</Message></Error>"
}

// cutter breaks the connection in the middle of a body, so that the client sees an unexpected end and not a short
// object.
type cutter struct {
	http.ResponseWriter
	left int64
}

// Write implements io.Writer.
func (c *cutter) Write(b []byte) (int, error) {
	if int64(len(b)) < c.left {
		c.left -= int64(len(b))
		return c.ResponseWriter.Write(b)
	}
	_, _ = c.ResponseWriter.Write(b[:c.left])
	if f, ok := c.ResponseWriter.(http.Flusher); ok {
		f.Flush()
	}
	panic(http.ErrAbortHandler)
}

// dripper sends a body byte by byte.
type dripper struct {
	http.ResponseWriter
	ctx   context.Context //nolint:containedctx // the request's context, which also cancels the body
	pause time.Duration
}

// Write implements io.Writer.
func (d *dripper) Write(b []byte) (int, error) {
	for i := range b {
		if _, err := d.ResponseWriter.Write(b[i : i+1]); err != nil {
			return i, err
		}
		if f, ok := d.ResponseWriter.(http.Flusher); ok {
			f.Flush()
		}
		select {
		case <-time.After(d.pause):
		case <-d.ctx.Done():
			return i + 1, d.ctx.Err()
		}
	}
	return len(b), nil
}
