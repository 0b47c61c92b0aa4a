package s3

import (
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// The functions in this file guess what a user has to correct. Each returns "" if it has no advice.

// permissionAdvice names the permission that a forbidden request needs.
func permissionAdvice(verb string) string {
	switch verb {
	case http.MethodDelete:
		return "the credentials lack s3:DeleteObject, or s3:DeleteObjectVersion on a versioned bucket, " +
			"or the bucket's retention protects the object"
	case http.MethodPut:
		return "the credentials lack s3:PutObject, or the bucket policy requires a header that is not sent: " +
			"use the bucket's default encryption instead of per-request encryption"
	case verbLock:
		return "the credentials lack s3:PutObjectRetention"
	case verbList:
		return "the credentials lack s3:ListBucket for this prefix, or s3:ListBucketVersions to list versions"
	}
	return "the credentials lack s3:GetObject"
}

// hostAdvice explains a host name that does not resolve, or that is not in the store's certificate. The usual cause is
// that the SDK has put the bucket's name in front of the endpoint's host.
func (s *Store) hostAdvice(err error) string {
	host := rejectedHost(err)
	if host == "" {
		return ""
	}
	if !strings.Contains(host, ".") {
		return " (a name without a dot resolves differently in each namespace: " +
			"write the Service with its namespace, as name.namespace.svc)"
	}

	bucketLabel := s.config.Bucket + "."
	if !strings.HasPrefix(host, bucketLabel) {
		return ""
	}
	namesBucketTwice := strings.HasPrefix(host, bucketLabel+bucketLabel)
	isEndpointItself := host == s.endpoint.Hostname()
	if namesBucketTwice || isEndpointItself {
		return " (does the endpoint name the bucket? If so, remove it from the endpoint)"
	}
	if s.config.ForcePathStyle {
		return ""
	}
	return " (the bucket is part of this host name: " +
		"set forcePathStyle to true, unless the store supports virtual-hosted addressing)"
}

// rejectedHost returns the host name that does not resolve or is not in the certificate, or "" for other errors.
func rejectedHost(err error) string {
	if dnsErr, ok := errors.AsType[*net.DNSError](err); ok && dnsErr.IsNotFound {
		return dnsErr.Name
	}
	if certificateErr, ok := errors.AsType[x509.HostnameError](err); ok {
		return certificateErr.Host
	}
	return ""
}

// proxyHint mentions the proxy that the environment sets for the store, because a proxy's responses cannot be
// distinguished from the store's responses.
func (s *Store) proxyHint() string {
	proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &s.endpoint})
	if err != nil {
		return ""
	}
	if proxy == nil {
		return ""
	}
	return fmt.Sprintf("; the request used the proxy %s from the environment: "+
		"add the store to NO_PROXY if it is directly reachable", proxy.Host)
}

// headerAdvice returns advice from the headers of the response in err. The sentinel is what classify returned for that
// response.
func (s *Store) headerAdvice(err, sentinel error) string {
	response := httpResponseOf(err)
	if response == nil {
		return ""
	}

	if errors.Is(sentinel, store.ErrRefused) {
		region := response.Header.Get("X-Amz-Bucket-Region")
		if region != "" && region != s.config.Region {
			return fmt.Sprintf("the bucket is in region %q, and the request was signed for %q: "+
				"correct the region, and the endpoint if it names one", s.redact(region), s.config.Region)
		}
		return s.redirectAdvice(response.Header.Get("Location"))
	}

	hasDeleteMarker := response.Header.Get("X-Amz-Delete-Marker") == "true"
	if errors.Is(sentinel, store.ErrNotFound) && hasDeleteMarker {
		return "it was deleted, but the bucket keeps previous versions: remove the delete marker to recover it"
	}
	return ""
}

// redirectAdvice explains a redirect that was not followed. The location is empty if the response is not a redirect.
func (s *Store) redirectAdvice(location string) string {
	target, err := url.Parse(location)
	if err != nil {
		return ""
	}
	if target.Hostname() == "" {
		return ""
	}

	if target.Hostname() != s.endpoint.Hostname() {
		return fmt.Sprintf("it redirects the request to %q: "+
			"if that is the same store, the bucket is in another region or was just created, "+
			"so check region and endpoint; otherwise an intermediary is responding", s.redact(target.Hostname()))
	}
	if s.endpoint.Scheme == "http" && target.Scheme == "https" {
		return "it redirects to https: write the endpoint with https://"
	}
	if s.endpoint.Scheme == "https" && target.Scheme == "http" {
		return "it redirects to plain http, which is not followed: correct the store or the proxy in front of it"
	}
	return ""
}

// credentialsAdvice describes credentials that look like a mistake. They are tried first and not refused outright,
// because the store may have been configured from the same Secret, and then accepts them.
func (s *Store) credentialsAdvice() string {
	return cmp.Or(
		malformedKeyAdvice("access key ID", s.config.AccessKeyID),
		malformedKeyAdvice("secret access key", s.config.SecretAccessKey),
	)
}

func malformedKeyAdvice(name, key string) string {
	if isQuoted(key) {
		return "the " + name + " has quotes around its value, " +
			"which kubectl create secret --from-env-file preserves: remove them"
	}
	if isBase64Text(key) {
		return "the " + name + " looks base64-encoded twice: " +
			"write it as plain text under stringData, or encode it once under data"
	}
	return ""
}

func isQuoted(key string) bool {
	if len(key) < len(`""`) {
		return false
	}
	first := key[0]
	last := key[len(key)-1]
	startsWithQuote := first == '"' || first == '\''
	return startsWithQuote && last == first
}

// isBase64Text reports whether a key is base64-encoded text. A real key decodes to unprintable bytes, if at all.
func isBase64Text(key string) bool {
	decoded, err := base64.StdEncoding.DecodeString(key)
	if err != nil {
		return false
	}
	text := strings.TrimSpace(string(decoded))
	return text != "" && !strings.ContainsFunc(text, isOutsideVisibleASCII)
}

func isOutsideVisibleASCII(r rune) bool { return r < '!' || r > '~' }
