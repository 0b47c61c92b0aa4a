package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"time"
)

// idleTimeout is how long a server may send nothing. There is no limit on the total time of a download.
var idleTimeout = time.Minute

// download fetches the checksum and the file, and verifies the file.
func (r *release) download(ctx context.Context, file string) error {
	var list strings.Builder
	if err := get(ctx, r.sums, func(body io.Reader) error {
		_, err := io.Copy(&list, io.LimitReader(body, 1<<20))
		return err
	}); err != nil {
		return r.unreachable(err)
	}
	want, err := checksum(list.String(), path.Base(r.url))
	if err != nil {
		return r.unreachable(fmt.Errorf("%s %w", r.sums, err))
	}
	sum := sha256.New()
	if err := get(ctx, r.url, func(body io.Reader) error { return write(file, io.TeeReader(body, sum)) }); err != nil {
		return r.unreachable(err)
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != want {
		return fmt.Errorf("%s has the checksum %s, but the release lists %s; the file was discarded. Try again; if the error persists, "+
			"a proxy or mirror is changing the file", r.url, got, want)
	}
	return nil
}

func (r *release) unreachable(err error) error {
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted; partial downloads were removed")
	}
	return fmt.Errorf("%w\nCheck network access (HTTPS_PROXY is honored), set a mirror in %s, or unset PREBUILT to build from source",
		err, r.mirror)
}

// checksum returns a file's sum from a list of "SUM  FILE" lines, or from a line with only a sum.
func checksum(list, file string) (string, error) {
	for line := range strings.Lines(list) {
		fields := strings.Fields(line)
		if len(fields) == 0 || len(fields) > 1 && strings.TrimPrefix(fields[1], "*") != file {
			continue
		}
		if sum, err := hex.DecodeString(fields[0]); err == nil && len(sum) == sha256.Size {
			return strings.ToLower(fields[0]), nil
		}
	}
	return "", fmt.Errorf("has no sha256 checksum of %s; it may be a proxy's login page", file)
}

// get passes the response body to use. It fails if the server sends nothing for idleTimeout.
func get(ctx context.Context, url string, use func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	errIdle := fmt.Errorf("GET %s: no data received for %s", url, idleTimeout)
	timer := time.AfterFunc(idleTimeout, func() { cancel(errIdle) })
	defer timer.Stop()
	err := func() error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("GET %s: %s", url, response.Status)
		}
		if err := use(idleReader{response.Body, timer}); err != nil {
			return fmt.Errorf("GET %s: %w", url, err)
		}
		return nil
	}()
	if err != nil && errors.Is(context.Cause(ctx), errIdle) {
		return errIdle
	}
	return err
}

// idleReader resets the idle timer whenever data arrives.
type idleReader struct {
	io.Reader
	timer *time.Timer
}

func (w idleReader) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if n > 0 {
		w.timer.Reset(idleTimeout)
	}
	return n, err
}
