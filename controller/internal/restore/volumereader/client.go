package volumereader

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// callTimeout bounds a connection attempt, and a call for the report.
const callTimeout = 10 * time.Second

// maxTextBytes bounds the headers and any response other than the database, because a tenant may control the reader.
const maxTextBytes = 16 << 10

// endpoint is the address of a running reader, with the TLS configuration for it.
type endpoint struct {
	address string
	config  *tls.Config
}

// get sends a request, and returns a response with status 200 or 202. It uses no proxy and follows no redirect.
func (e endpoint) get(ctx context.Context, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+e.address+path, nil)
	if err != nil {
		return nil, err
	}
	dialer := &net.Dialer{Timeout: callTimeout}
	transport := &http.Transport{
		DialContext:            dialer.DialContext,
		TLSClientConfig:        e.config,
		TLSHandshakeTimeout:    callTimeout,
		DisableKeepAlives:      true,
		DisableCompression:     true,
		MaxResponseHeaderBytes: maxTextBytes,
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK || response.StatusCode == http.StatusAccepted {
		return response, nil
	}

	cause, readErr := io.ReadAll(io.LimitReader(response.Body, maxTextBytes))
	statusErr := fmt.Errorf("%s: %s", response.Status, strings.TrimSpace(string(cause)))
	return nil, errors.Join(statusErr, readErr, response.Body.Close())
}

// fetchReport returns the reader's report, or nil while the reader is still working on it.
func (e endpoint) fetchReport(ctx context.Context) (*Report, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response, err := e.get(ctx, reportURLPath)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode == http.StatusAccepted {
		return nil, nil
	}

	report := &Report{}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxTextBytes)).Decode(report); err != nil {
		return nil, fmt.Errorf("decode the report: %w", err)
	}
	return report, nil
}

// Database is a database that a reader has begun to send.
type Database struct {
	Size int64 // in bytes

	response *http.Response
}

// openDatabase begins the transfer of the database.
func (e endpoint) openDatabase(ctx context.Context) (*Database, error) {
	response, err := e.get(ctx, databaseURLPath) //nolint:bodyclose // see Database.Close
	if err != nil {
		return nil, err
	}
	size, valid := announcedSize(response.Header)
	if !valid {
		return nil, errors.Join(errors.New("the reader sent no valid size"), response.Body.Close())
	}
	return &Database{Size: size, response: response}, nil
}

func announcedSize(header http.Header) (size int64, valid bool) {
	size, err := strconv.ParseInt(header.Get(sizeHeader), 10, 64)
	if err != nil {
		return 0, false
	}
	return size, size > 0
}

// WriteSnapshot writes the database in the format of an etcd snapshot: the pages, followed by their sha256. The copy
// must match the hashes that the reader took before and after sending it. Otherwise WriteSnapshot fails, and does not
// write the sha256.
func (d *Database) WriteSnapshot(to io.Writer) error {
	hash := sha256.New()
	if _, err := io.CopyN(io.MultiWriter(to, hash), d.response.Body, d.Size); err != nil {
		return fmt.Errorf("copy the database: %w", err)
	}
	// The trailer is available only after a read has reached the end of the body.
	if _, err := io.Copy(io.Discard, io.LimitReader(d.response.Body, 1)); err != nil {
		return fmt.Errorf("read the hash of the database: %w", err)
	}

	sum := hash.Sum(nil)
	hashOfCopy := hex.EncodeToString(sum)
	hashBefore := d.response.Header.Get(hashBeforeHeader)
	hashAfter := d.response.Trailer.Get(hashAfterTrailer)
	if hashBefore != hashOfCopy || hashAfter != hashOfCopy {
		return errChanged
	}

	_, err := to.Write(sum)
	return err
}

// Close ends the transfer.
func (d *Database) Close() error { return d.response.Body.Close() }
