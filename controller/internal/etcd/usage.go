package etcd

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
)

// Usage is what a member's metrics report about its database and its memory, in bytes.
type Usage struct {
	DBSize, DBInUse int64
	Quota           int64 // that it runs with
	// Memory is what the Go runtime holds. Unlike the resident set, it excludes the mapped database file, which the kernel can reclaim.
	Memory int64
}

const (
	// maxMetricsBytes bounds the response of a tenant's server. etcd's has about 200 kB.
	maxMetricsBytes = 4 << 20
	maxHeaderBytes  = 16 << 10
	// maxUsage keeps arithmetic on reported values from overflowing.
	maxUsage = 1 << 50
)

// Usage reads a member's metrics from its client port. That needs neither quorum nor root's password.
func (d NetDialer) Usage(ctx context.Context, t Target) (Usage, error) {
	address := url.URL{Scheme: "http", Host: net.JoinHostPort(t.Host, strconv.Itoa(t.Port)), Path: "/metrics"}
	if t.TLS != nil {
		address.Scheme = "https"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return Usage{}, err
	}
	// A bare transport uses no proxy and follows no redirect. It continues a handshake after the request has ended, unless it is told not to.
	transport := &http.Transport{
		TLSClientConfig: t.TLS, DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxHeaderBytes,
		DialContext: d.connect,
	}
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	if err != nil {
		return Usage{}, fmt.Errorf("read %s: %w", &address, err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return Usage{}, fmt.Errorf("read %s: status %d", &address, response.StatusCode)
	}
	usage, err := parseUsage(io.LimitReader(response.Body, maxMetricsBytes))
	if err != nil {
		return Usage{}, fmt.Errorf("read %s: %w", &address, err)
	}
	return usage, nil
}

// parseUsage picks five gauges without labels from Prometheus' text format. A full parser would hold all series in memory.
func parseUsage(metrics io.Reader) (Usage, error) {
	var u Usage
	var released int64
	missing := map[string]*int64{
		"etcd_mvcc_db_total_size_in_bytes": &u.DBSize, "etcd_mvcc_db_total_size_in_use_in_bytes": &u.DBInUse,
		"etcd_server_quota_backend_bytes": &u.Quota, "go_memstats_sys_bytes": &u.Memory, "go_memstats_heap_released_bytes": &released,
	}
	lines := bufio.NewScanner(metrics)
	for len(missing) > 0 && lines.Scan() {
		name, text, _ := bytes.Cut(lines.Bytes(), []byte(" "))
		into := missing[string(name)]
		if into == nil {
			continue
		}
		if value, err := strconv.ParseFloat(string(text), 64); err == nil && value >= 0 && value <= maxUsage {
			*into = int64(value)
			delete(missing, string(name))
		}
	}
	if err := lines.Err(); err != nil {
		return Usage{}, err
	}
	if len(missing) > 0 || u.Quota == 0 {
		return Usage{}, errors.New("the metrics lack a valid database size, quota or memory usage")
	}
	u.Memory = max(0, u.Memory-released)
	return u, nil
}
