package s3

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/aws/smithy-go/middleware"
)

// wholeResponses is the SDK's HTTP client. It reads each response that the SDK parses to its end, before the SDK sees
// it. A response that is cut off then counts as no response, and its request is retried. The SDK would report only the
// status, which looks like a refusal.
type wholeResponses struct {
	client *http.Client
	stall  time.Duration
}

// Do implements the SDK's HTTPClient.
func (c wholeResponses) Do(request *http.Request) (*http.Response, error) {
	response, err := c.client.Do(request) //nolint:gosec // the SDK has built the request for the store's endpoint
	if err != nil {
		return nil, err
	}
	succeeded := response.StatusCode < http.StatusMultipleChoices
	operation := middleware.GetOperationName(request.Context())
	if isDownload := succeeded && operation == "GetObject"; isDownload {
		return response, nil // downloadBody streams it
	}

	body, err := readUnlessStalled(response.Body, c.stall)
	isXML := succeeded && returnsDocument(operation) || startsAsXML(body)
	// Without a length, a response also ends cleanly if the store, or a proxy's connection to it, breaks.
	if err != nil || response.ContentLength < 0 && isXML && isUnfinishedXML(body) {
		return nil, &brokenTransferError{fmt.Errorf("the response with status %d was cut off", response.StatusCode)}
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

// readUnlessStalled reads and closes a body. It fails after a period without data.
func readUnlessStalled(body io.ReadCloser, stall time.Duration) ([]byte, error) {
	closeBody := func() { _ = body.Close() }
	defer closeBody()
	stallTimer := time.AfterFunc(stall, closeBody)
	defer stallTimer.Stop()

	return io.ReadAll(progressReader{Reader: body, onProgress: func() { stallTimer.Reset(stall) }})
}

// progressReader calls a function before each read.
type progressReader struct {
	io.Reader
	onProgress func()
}

// Read implements io.Reader.
func (r progressReader) Read(p []byte) (int, error) {
	r.onProgress()
	return r.Reader.Read(p)
}

// returnsDocument reports whether an operation answers with an XML document if it succeeds. The SDK takes an empty body
// for an empty listing, or for a completed upload.
func returnsDocument(operation string) bool {
	return strings.HasPrefix(operation, "List") ||
		operation == "CreateMultipartUpload" || operation == "CompleteMultipartUpload"
}

// startsAsXML tells a store's document from a proxy's error page, and from a body that is empty by design.
func startsAsXML(body []byte) bool {
	body = bytes.TrimSpace(body)
	return bytes.HasPrefix(body, []byte("<?xml")) || bytes.HasPrefix(body, []byte("<Error"))
}

// isUnfinishedXML reports whether a body ends before its XML document does.
func isUnfinishedXML(body []byte) bool {
	err := xml.Unmarshal(body, new(struct{}))
	syntaxErr, isSyntaxErr := errors.AsType[*xml.SyntaxError](err)
	return errors.Is(err, io.EOF) || isSyntaxErr && syntaxErr.Msg == "unexpected EOF"
}
