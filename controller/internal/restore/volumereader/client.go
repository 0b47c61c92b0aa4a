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

// maxText bounds the headers and any response other than the database, because a tenant may control the reader.
const maxText = 16 << 10

// endpoint is a running reader.
type endpoint struct {
	address string
	config  *tls.Config
}

// get uses no proxy and follows no redirect.
func (e endpoint) get(ctx context.Context, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+e.address+path, nil)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{
		DialContext: (&net.Dialer{Timeout: callTimeout}).DialContext, TLSClientConfig: e.config, TLSHandshakeTimeout: callTimeout,
		DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxText,
	}
	response, err := transport.RoundTrip(request)
	if err != nil || response.StatusCode == http.StatusOK || response.StatusCode == http.StatusAccepted {
		return response, err
	}
	cause, err := io.ReadAll(io.LimitReader(response.Body, maxText))
	return nil, errors.Join(fmt.Errorf("%s: %s", response.Status, strings.TrimSpace(string(cause))), err, response.Body.Close())
}

// report returns nil while the reader is still working.
func (e endpoint) report(ctx context.Context) (*Report, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response, err := e.get(ctx, reportPath)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode == http.StatusAccepted {
		return nil, nil
	}
	report := &Report{}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxText)).Decode(report); err != nil {
		return nil, fmt.Errorf("decode the report: %w", err)
	}
	return report, nil
}

// Database is a database that a reader has begun to send.
type Database struct {
	Size int64 // in bytes

	response *http.Response
}

func (e endpoint) open(ctx context.Context) (*Database, error) {
	response, err := e.get(ctx, databasePath) //nolint:bodyclose // see Database.Close
	if err != nil {
		return nil, err
	}
	size, err := strconv.ParseInt(response.Header.Get(sizeHeader), 10, 64)
	if err != nil || size <= 0 {
		return nil, errors.Join(errors.New("the reader sent no valid size"), response.Body.Close())
	}
	return &Database{Size: size, response: response}, nil
}

// WriteSnapshot writes the database as an etcd snapshot, which is followed by its sha256. It fails, and omits that hash, unless the source
// had the hash of the copy both before and after it was sent.
func (d *Database) WriteSnapshot(to io.Writer) error {
	hash := sha256.New()
	if _, err := io.CopyN(io.MultiWriter(to, hash), d.response.Body, d.Size); err != nil {
		return fmt.Errorf("copy the database: %w", err)
	}
	// The trailer is available only after the end of the body.
	if _, err := io.Copy(io.Discard, io.LimitReader(d.response.Body, 1)); err != nil {
		return fmt.Errorf("read the hash of the database: %w", err)
	}
	sum := hash.Sum(nil)
	if copied := hex.EncodeToString(sum); d.response.Header.Get(hashBeforeHeader) != copied ||
		d.response.Trailer.Get(hashAfterTrailer) != copied {
		return errChanged
	}
	_, err := to.Write(sum)
	return err
}

// Close ends the transfer.
func (d *Database) Close() error { return d.response.Body.Close() }
