package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"unicode"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// maxStoreMessage is the number of characters that an error quotes from a store's message.
const maxStoreMessage = 200

// Messages name a listing and a lock request by these verbs. Their HTTP methods are GET and PUT, but they need other
// permissions than the GET and PUT of an object.
const (
	verbList = "LIST"
	verbLock = "LOCK"
)

// localError is a failure to read the data to upload. The store is not at fault.
type localError struct{ error }

// isRefusal reports whether a converted error is the store's final answer to a request, as opposed to an outage.
func isRefusal(err error) bool {
	return errors.Is(err, store.ErrForbidden) || errors.Is(err, store.ErrRefused)
}

// convertError converts an error of the SDK to an error of package store. It drops the SDK's text, because stores echo
// credentials and signatures.
func (s *Store) convertError(ctx context.Context, verb, key string, err error) error {
	request := s.describeRequest(verb, key)
	if ctx.Err() != nil {
		return fmt.Errorf("%s: %w", request, ctx.Err())
	}
	if local, ok := errors.AsType[*localError](err); ok {
		return fmt.Errorf("%s: read the data to upload: %w", request, local.error)
	}

	if detail, untrusted := describeTLSError(err); untrusted {
		if errors.As(err, new(x509.UnknownAuthorityError)) {
			detail += ": " + cmp.Or(s.config.TrustAdvice, defaultTrustAdvice)
		}
		return store.Failed(request, store.ErrTrust, detail+s.hostAdvice(err)+s.proxyHint())
	}
	if !parseResponse(err).received() {
		return store.Failed(request, store.ErrUnavailable, s.describeNetworkError(err)+s.hostAdvice(err)+s.proxyHint())
	}
	return s.convertResponseError(request, verb, err)
}

// convertResponseError converts an error response. The response may come from the store or from a proxy.
func (s *Store) convertResponseError(request, verb string, err error) error {
	response := parseResponse(err)
	advice, sentinel := classify(verb, response)
	if headerAdvice := s.headerAdvice(err, sentinel); headerAdvice != "" {
		advice = headerAdvice
	}

	// A malformed access key can make the Authorization header unparsable. The store then answers with the same code as
	// for a wrong region.
	mayBeMalformedKey := errors.Is(sentinel, store.ErrUnauthorized) || response.code == codeMalformedAuth
	if credentialsAdvice := s.credentialsAdvice(); credentialsAdvice != "" && mayBeMalformedKey {
		advice = credentialsAdvice
		sentinel = store.ErrUnauthorized
	}

	if errors.Is(sentinel, store.ErrUnauthorized) && !response.lacksErrorCode() {
		// The store's message only repeats its code at length.
		response.message = ""
	}

	detail := s.describeResponse(response)
	if advice != "" {
		detail += " (" + advice + ")"
	}
	mayComeFromProxy := errors.Is(sentinel, store.ErrUnavailable) || errors.Is(sentinel, store.ErrRefused)
	if mayComeFromProxy {
		detail += s.proxyHint()
	}
	concernsCredentials := errors.Is(sentinel, store.ErrUnauthorized) || errors.Is(sentinel, store.ErrForbidden)
	if concernsCredentials && s.config.CredentialsFrom != "" {
		detail += ". The credentials come from " + s.config.CredentialsFrom
	}
	return store.Failed(request, sentinel, detail)
}

// describeResponse returns the status of a response, followed by its code and its message if it has them.
func (s *Store) describeResponse(response errorResponse) string {
	text := fmt.Sprintf("status %d", response.status)
	if response.code != "" {
		text += " " + response.code
	}
	if response.message != "" {
		text += ": " + s.redact(response.message)
	}
	return text
}

// describeTLSError describes what is wrong with the store's certificate, or returns false for other errors.
func describeTLSError(err error) (string, bool) {
	var (
		verification *tls.CertificateVerificationError
		unknownCA    x509.UnknownAuthorityError
		wrongHost    x509.HostnameError
		invalid      x509.CertificateInvalidError
	)
	switch {
	case errors.As(err, &unknownCA):
		return "x509: it is signed by a CA that is not among the trusted roots", true
	case errors.As(err, &wrongHost):
		return wrongHost.Error(), true
	case errors.As(err, &invalid):
		return invalid.Error(), true
	case errors.As(err, &verification):
		return verification.Err.Error(), true
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the endpoint serves plain http: write http:// if that is intended", true
	}
	return "", false
}

// describeNetworkError describes the error of a request that got no response.
func (s *Store) describeNetworkError(err error) string {
	// A connection error contains only addresses. It is not redacted, because an access key such as "minio" is often
	// part of the host name.
	if connectionErr, ok := errors.AsType[*net.OpError](err); ok {
		// The source is left out, because its port changes with each attempt, which would change the message.
		withoutSource := *connectionErr
		withoutSource.Source = nil
		return withoutSource.Error()
	}
	return s.redact(innermostError(err).Error())
}

func innermostError(err error) error {
	for {
		inner := errors.Unwrap(err)
		if inner == nil {
			return err
		}
		err = inner
	}
}

// redact removes credentials and control characters from a store's message, and truncates it.
func (s *Store) redact(text string) string {
	for _, secret := range []string{s.config.SessionToken, s.config.SecretAccessKey, s.config.AccessKeyID} {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "***")
		}
	}

	text = strings.Map(spaceIfUnprintable, text)
	if characters := []rune(text); len(characters) > maxStoreMessage {
		text = string(characters[:maxStoreMessage]) + "…"
	}
	return text
}

func spaceIfUnprintable(r rune) rune {
	if unicode.IsPrint(r) {
		return r
	}
	return ' '
}
