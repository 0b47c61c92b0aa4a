package etcd

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
)

// Usage is what a member's metrics report about its database and its memory, in bytes.
type Usage struct {
	DBSize, DBInUse int64
	// Quota is the quota that the member runs with.
	Quota int64
	// Memory is what the Go runtime holds. Unlike the resident set, it excludes the mapped database file, which the
	// kernel can reclaim.
	Memory int64
}

const (
	// maxMetricsBytes bounds the response, because a tenant controls the server. The response of etcd has about 200 kB.
	maxMetricsBytes = 4 << 20
	maxHeaderBytes  = 16 << 10
	// maxUsage keeps arithmetic on reported values from overflowing.
	maxUsage = 1 << 50
)

// Usage reads a member's metrics from its client port. That needs neither quorum nor root's password.
func (d NetDialer) Usage(ctx context.Context, target Target) (Usage, error) {
	metricsURL := &url.URL{Scheme: target.scheme(), Host: target.address(), Path: "/metrics"}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, metricsURL.String(), nil)
	if err != nil {
		return Usage{}, err
	}

	// The transport is used without an http.Client, so no redirect is followed. It has no proxy either.
	transport := &http.Transport{
		TLSClientConfig:        target.TLS,
		DisableKeepAlives:      true,
		DisableCompression:     true,
		MaxResponseHeaderBytes: maxHeaderBytes,
		DialContext:            d.connect,
	}
	// Without this call, the transport would continue a TLS handshake after the request has ended.
	defer transport.CloseIdleConnections()

	response, err := transport.RoundTrip(request)
	if err != nil {
		return Usage{}, fmt.Errorf("read %s: %w", metricsURL, err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return Usage{}, fmt.Errorf("read %s: status %d", metricsURL, response.StatusCode)
	}

	usage, err := parseUsage(io.LimitReader(response.Body, maxMetricsBytes))
	if err != nil {
		return Usage{}, fmt.Errorf("read %s: %w", metricsURL, err)
	}
	return usage, nil
}

// parseUsage picks five gauges without labels from Prometheus' text format. A full parser would hold all series in
// memory.
func parseUsage(metrics io.Reader) (Usage, error) {
	var usage Usage
	var obtainedMemory, releasedMemory int64
	// missing maps each gauge that is still to be found to the variable for its value.
	missing := map[string]*int64{
		"etcd_mvcc_db_total_size_in_bytes":        &usage.DBSize,
		"etcd_mvcc_db_total_size_in_use_in_bytes": &usage.DBInUse,
		"etcd_server_quota_backend_bytes":         &usage.Quota,
		"go_memstats_sys_bytes":                   &obtainedMemory,
		"go_memstats_heap_released_bytes":         &releasedMemory,
	}

	lines := bufio.NewScanner(metrics)
	for len(missing) > 0 && lines.Scan() {
		name, text, _ := bytes.Cut(lines.Bytes(), []byte(" "))
		variable := missing[string(name)]
		if variable == nil {
			continue
		}
		if value, valid := parseGauge(string(text)); valid {
			*variable = value
			delete(missing, string(name))
		}
	}
	if err := lines.Err(); err != nil {
		return Usage{}, err
	}
	if len(missing) > 0 || usage.Quota == 0 {
		return Usage{}, errors.New("the metrics lack a valid database size, quota or memory usage")
	}

	usage.Memory = max(0, obtainedMemory-releasedMemory)
	return usage, nil
}

// parseGauge parses a number of bytes. A value is valid only if it is from 0 to maxUsage, which excludes NaN.
func parseGauge(text string) (value int64, valid bool) {
	number, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0, false
	}
	if number >= 0 && number <= maxUsage {
		return int64(number), true
	}
	return 0, false
}
