package main

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

var (
	// A host without a dot or a port would be taken for a user of Docker Hub.
	hostPattern = regexp.MustCompile(`^(localhost|[a-z0-9-]+(\.[a-z0-9-]+)+|([a-z0-9.-]+|\[[0-9a-f:]+\]):\d+)$`)
	pathPattern = regexp.MustCompile(`^(/[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*)*$`)
)

// registry is where the image and the charts are published.
type registry struct {
	host, path string // path is empty or starts with /
	plainHTTP  bool
}

// parseRegistry parses [SCHEME://]HOST[:PORT][/PATH]. Only http:// and a loopback host without a scheme use plain HTTP.
func parseRegistry(text string) (registry, error) {
	if strings.Contains(text, "@") {
		return registry{}, errors.New("REGISTRY must not contain credentials or a digest: log in with docker login or podman login")
	}
	scheme, rest, ok := strings.Cut(strings.ToLower(text), "://")
	if !ok {
		scheme, rest = "oci", scheme
	}
	rest = strings.TrimRight(rest, "/")
	host, _, _ := strings.Cut(rest, "/")
	r := registry{host: host, path: strings.TrimPrefix(rest, host)}
	if !hostPattern.MatchString(r.host) || !pathPattern.MatchString(r.path) || scheme != "oci" && scheme != "http" && scheme != "https" {
		return registry{}, fmt.Errorf("REGISTRY=%q: use HOST[:PORT][/PATH] without a tag, such as ghcr.io/OWNER or localhost:5000", text)
	}
	hostname := (&url.URL{Host: host}).Hostname()
	r.plainHTTP = scheme == "http" || scheme == "oci" && (hostname == "localhost" || net.ParseIP(hostname).IsLoopback())
	return r, nil
}

func (r registry) image() string { return r.host + r.path + "/" + controllerName }

// chart has its own path, because the controller's chart and image have the same name.
func (r registry) chart(name string) string { return r.host + r.path + "/charts/" + name }

func (r registry) reference(repository, tag string) (name.Tag, error) {
	if r.plainHTTP {
		return name.NewTag(repository+":"+tag, name.Insecure)
	}
	return name.NewTag(repository + ":" + tag)
}

// RoundTrip fixes the scheme. go-containerregistry would fall back to HTTP for private addresses, and send the credentials unencrypted.
func (r registry) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Host == r.host {
		request = request.Clone(request.Context())
		request.URL.Scheme = "https"
		if r.plainHTTP {
			request.URL.Scheme = "http"
		}
	}
	return remote.DefaultTransport.RoundTrip(request)
}
