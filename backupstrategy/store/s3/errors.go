package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"unicode"

	smithy "github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

const maxStoreMessage = 200

// These stand for requests in messages. They need other permissions than the GET and PUT of an object.
const (
	verbList = "LIST"
	verbLock = "LOCK"
)

// S3 error codes.
const (
	codeMalformedAuth = "AuthorizationHeaderMalformed" // the wrong region, or an unparsable access key
	codeBadDigest     = "BadDigest"                    // the body does not match its checksum
	codeNoSuchUpload  = "NoSuchUpload"                 // the multipart upload was completed or aborted
)

// convertError converts an SDK error to a store error. It drops the SDK's text, because stores echo credentials and signatures.
func (s *Store) convertError(ctx context.Context, verb, key string, err error) error {
	what := s.describeRequest(verb, key)
	if ctx.Err() != nil {
		return fmt.Errorf("%s: %w", what, ctx.Err())
	}
	if local := (*localError)(nil); errors.As(err, &local) {
		return fmt.Errorf("%s: read the data to upload: %w", what, local.error)
	}
	if detail, untrusted := describeTLSError(err); untrusted {
		if errors.As(err, new(x509.UnknownAuthorityError)) {
			detail += ": " + cmp.Or(s.config.TrustAdvice, defaultTrustAdvice)
		}
		return store.Failed(what, store.ErrTrust, detail+s.hostAdvice(err)+s.proxyHint())
	}
	status, code, message := parseResponse(err)
	if status == 0 {
		return store.Failed(what, store.ErrUnavailable, s.describeNetworkError(err)+s.hostAdvice(err)+s.proxyHint())
	}
	advice, sentinel := classify(verb, status, code)
	if hint := s.headerAdvice(err, sentinel); hint != "" {
		advice = hint
	}
	if hint := s.credentialsAdvice(); hint != "" && (errors.Is(sentinel, store.ErrUnauthorized) || code == codeMalformedAuth) {
		advice, sentinel = hint, store.ErrUnauthorized // such a key makes the header unparsable, which looks like a wrong region
	}
	detail := fmt.Sprintf("status %d", status)
	if code != "" {
		detail += " " + code
	}
	if message != "" {
		detail += ": " + s.redact(message)
	}
	if advice != "" {
		detail += " (" + advice + ")"
	}
	if errors.Is(sentinel, store.ErrUnavailable) || errors.Is(sentinel, store.ErrRefused) {
		detail += s.proxyHint()
	}
	if s.config.CredentialsFrom != "" && (errors.Is(sentinel, store.ErrUnauthorized) || errors.Is(sentinel, store.ErrForbidden)) {
		detail += ". The credentials come from " + s.config.CredentialsFrom
	}
	return store.Failed(what, sentinel, detail)
}

// hostAdvice explains a host name that does not resolve or is not in the certificate, usually because the bucket was prepended to it.
func (s *Store) hostAdvice(err error) string {
	var host string
	if unknown, ok := errors.AsType[*net.DNSError](err); ok && unknown.IsNotFound {
		host = unknown.Name
	} else if certificate, ok := errors.AsType[x509.HostnameError](err); ok {
		host = certificate.Host
	}
	front := s.config.Bucket + "."
	switch {
	case host == "":
		return ""
	case !strings.Contains(host, "."):
		return " (a name without a dot resolves differently in each namespace: write the Service with its namespace, as name.namespace.svc)"
	case strings.HasPrefix(host, front+front), host == s.endpoint.Hostname() && strings.HasPrefix(host, front):
		return " (does the endpoint name the bucket? If so, remove it from the endpoint)"
	case s.config.ForcePathStyle || !strings.HasPrefix(host, front):
		return ""
	}
	return " (the bucket is part of this host name: set forcePathStyle to true, unless the store supports virtual-hosted addressing)"
}

// proxyHint mentions a proxy from the environment, if there is one. Its responses cannot be distinguished from the store's.
func (s *Store) proxyHint() string {
	proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &s.endpoint})
	if err != nil || proxy == nil {
		return ""
	}
	return fmt.Sprintf("; the request used the proxy %s from the controller's environment: "+
		"add the store to NO_PROXY if it is directly reachable", proxy.Host)
}

// headerAdvice returns advice that is based on the response headers.
func (s *Store) headerAdvice(err, sentinel error) string {
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if !ok || response.Response == nil {
		return ""
	}
	header := response.Response.Header
	region, refused := header.Get("X-Amz-Bucket-Region"), errors.Is(sentinel, store.ErrRefused)
	to, invalid := url.Parse(header.Get("Location"))
	redirected := refused && invalid == nil && to.Hostname() != ""
	switch {
	case refused && region != "" && region != s.config.Region:
		return fmt.Sprintf("the bucket is in region %q, and the request was signed for %q: correct the region, and the endpoint if it names one",
			s.redact(region), s.config.Region)
	case redirected && to.Hostname() == s.endpoint.Hostname() && s.endpoint.Scheme == "http" && to.Scheme == "https":
		return "it redirects to https: write the endpoint with https://"
	case redirected && to.Hostname() != s.endpoint.Hostname():
		return fmt.Sprintf("it redirects the request to %q: if that is the same store, the bucket is in another region or was just created, "+
			"so check region and endpoint; otherwise an intermediary is responding", s.redact(to.Hostname()))
	case errors.Is(sentinel, store.ErrNotFound) && header.Get("X-Amz-Delete-Marker") == "true":
		return "it was deleted, but the bucket keeps previous versions: remove the delete marker to recover it"
	}
	return ""
}

// credentialsAdvice describes unusual credentials. They are not always wrong: a store configured from the same Secret accepts them.
func (s *Store) credentialsAdvice() string {
	for _, key := range []struct{ name, value string }{
		{"access key ID", s.config.AccessKeyID}, {"secret access key", s.config.SecretAccessKey},
	} {
		switch {
		case isQuoted(key.value):
			return "the " + key.name + " has quotes around its value, which kubectl create secret --from-env-file preserves: remove them"
		case isBase64Text(key.value):
			return "the " + key.name + " looks base64-encoded twice: write it as plain text under stringData, or encode it once under data"
		}
	}
	return ""
}

func isQuoted(key string) bool {
	return len(key) > 1 && strings.ContainsRune(`"'`, rune(key[0])) && key[0] == key[len(key)-1]
}

// isBase64Text reports whether a key is base64-encoded text. A real key decodes to unprintable bytes, if at all.
func isBase64Text(key string) bool {
	plain, err := base64.StdEncoding.DecodeString(key)
	text := strings.TrimSpace(string(plain))
	return err == nil && text != "" && strings.IndexFunc(text, func(r rune) bool { return r < '!' || r > '~' }) < 0
}

// needsErrorBody reports whether a response to HEAD is a rejection or a redirect that only a response body would explain.
func needsErrorBody(err error) bool {
	status, _, _ := parseResponse(err)
	return status >= http.StatusMultipleChoices && status < http.StatusInternalServerError && status != http.StatusTooManyRequests
}

// isRefusal reports whether a converted error is the store's final answer to a request, as opposed to an outage.
func isRefusal(err error) bool {
	return errors.Is(err, store.ErrForbidden) || errors.Is(err, store.ErrRefused)
}

// isNotFound reports whether the object does not exist. A 404 alone is not enough: some stores return it for an unknown access key, and an
// ingress returns it, without an error code, for an unknown host.
func isNotFound(err error) bool {
	status, code, _ := parseResponse(err)
	return status == http.StatusNotFound && isNotFoundCode(code)
}

func isNotFoundCode(code string) bool { return code == "NoSuchKey" || code == "NoSuchVersion" }

// notS3 is the advice for a response without an S3 error code.
const notS3 = "the response does not come from an S3 store: check the endpoint's scheme, host and port, and any proxy in between"

// lacksErrorCode reports whether the body had no S3 error code, in which case the SDK derives one from the status.
func lacksErrorCode(status int, code string) bool {
	return code == "" || code == strings.ReplaceAll(http.StatusText(status), " ", "")
}

// localError is a failure to read the data to upload. The store is not at fault.
type localError struct{ error }

// parseResponse returns the status, S3 error code and message of a response. Status 0 means that there was no response.
func parseResponse(err error) (status int, code, message string) {
	if response, ok := errors.AsType[*smithyhttp.ResponseError](err); ok {
		status = response.HTTPStatusCode()
	}
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		code, message = api.ErrorCode(), api.ErrorMessage()
	}
	return status, code, message
}

// classify maps a response to a sentinel, and adds advice if the response does not explain itself.
func classify(verb string, status int, code string) (advice string, sentinel error) { //nolint:revive // the error is a result
	switch code {
	case "NoSuchBucket":
		return "", store.ErrBucketNotFound
	case "SignatureDoesNotMatch":
		return "the secret key does not belong to this access key, or a proxy changes what was signed, such as the host or path",
			store.ErrUnauthorized
	case "InvalidAccessKeyId", "AuthFailure", "XAdminUserNotFound":
		return "", store.ErrUnauthorized
	case "ExpiredToken", "InvalidToken", "InvalidTokenId", "TokenRefreshRequired":
		return "temporary credentials are not supported, because no session token is sent: use long-lived credentials", store.ErrUnauthorized
	case "RequestTimeTooSkewed", "RequestExpired":
		return "the local clock and the store's clock differ", store.ErrUnauthorized
	case codeMalformedAuth, "PermanentRedirect", "TemporaryRedirect", "IllegalLocationConstraintException":
		return "check region and endpoint", store.ErrRefused
	case "InvalidObjectState":
		return "the object is archived: first restore it to a storage class that can be read immediately", store.ErrRefused
	case "QuotaExceeded", "XMinioAdminBucketQuotaExceeded":
		return "the quota of the bucket or of its user is used up", store.ErrRefused
	case codeNoSuchUpload:
		return "", store.ErrUnavailable // the upload can be restarted
	case "SlowDown", "RequestTimeout", "InternalError", "ServiceUnavailable", codeBadDigest, "IncompleteBody", "XAmzContentSHA256Mismatch",
		"OperationAborted":
		return "", store.ErrUnavailable
	}
	return classifyStatus(verb, status, code)
}

func classifyStatus(verb string, status int, code string) (advice string, sentinel error) { //nolint:revive // as above
	switch {
	case status < http.StatusBadRequest:
		return "check region and endpoint", store.ErrRefused
	case (status == http.StatusUnauthorized || status == http.StatusForbidden) && lacksErrorCode(status, code):
		return notS3, store.ErrRefused // a firewall or proxy, which does not check the credentials
	case status == http.StatusUnauthorized:
		return "", store.ErrUnauthorized
	case status == http.StatusForbidden && verb == http.MethodDelete:
		return "the credentials lack s3:DeleteObject, or s3:DeleteObjectVersion on a versioned bucket, " +
			"or the bucket's retention protects the object", store.ErrForbidden
	case status == http.StatusForbidden && verb == http.MethodPut:
		return "the credentials lack s3:PutObject, or the bucket policy requires a header that is not sent: " +
			"use the bucket's default encryption instead of per-request encryption", store.ErrForbidden
	case status == http.StatusForbidden && verb == verbLock:
		return "the credentials lack s3:PutObjectRetention", store.ErrForbidden
	case status == http.StatusForbidden && verb == verbList:
		return "the credentials lack s3:ListBucket for this prefix, or s3:ListBucketVersions to list versions", store.ErrForbidden
	case status == http.StatusForbidden:
		return "the credentials lack s3:GetObject", store.ErrForbidden
	case status == http.StatusNotFound && isNotFoundCode(code):
		return "", store.ErrNotFound
	case status == http.StatusPreconditionFailed, status == http.StatusRequestedRangeNotSatisfiable:
		return "", store.ErrChanged
	case status == http.StatusTooManyRequests, status == http.StatusRequestTimeout, status >= 500 && status != http.StatusNotImplemented:
		return "", store.ErrUnavailable
	case status == http.StatusRequestEntityTooLarge:
		return "a proxy in front of the store rejects requests of this size: raise its limit to at least 16 MiB", store.ErrRefused
	case lacksErrorCode(status, code):
		return notS3, store.ErrRefused
	}
	return "", store.ErrRefused
}

// describeTLSError describes what is wrong with the store's certificate, or returns false for other errors.
func describeTLSError(err error) (string, bool) {
	var (
		verification *tls.CertificateVerificationError
		unknownCA    x509.UnknownAuthorityError
		host         x509.HostnameError
		invalid      x509.CertificateInvalidError
	)
	switch {
	case errors.As(err, &unknownCA):
		return "x509: it is signed by a CA that is not among the trusted roots", true
	case errors.As(err, &host):
		return host.Error(), true
	case errors.As(err, &invalid):
		return invalid.Error(), true
	case errors.As(err, &verification):
		return verification.Err.Error(), true
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the endpoint serves plain http: write http:// if that is intended", true
	}
	return "", false
}

// describeNetworkError describes an error without a response. Connection errors contain only addresses and are not redacted, because an
// access key such as "minio" is often part of the host name.
func (s *Store) describeNetworkError(err error) string {
	if op := (*net.OpError)(nil); errors.As(err, &op) {
		stable := *op
		stable.Source = nil // the source port changes with each attempt, which would change the message
		return stable.Error()
	}
	for {
		inner := errors.Unwrap(err)
		if inner == nil {
			return s.redact(err.Error())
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
	text = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
	if cut := []rune(text); len(cut) > maxStoreMessage {
		text = string(cut[:maxStoreMessage]) + "…"
	}
	return text
}
