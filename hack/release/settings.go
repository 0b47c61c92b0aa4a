package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/Masterminds/semver/v3"
)

const (
	defaultRegistry  = "ghcr.io/cozy-etcd"
	defaultSourceURL = "https://github.com/cozy-etcd/cozy-etcd"
	maxTagLength     = 128
)

type platform struct{ os, arch string }

func (p platform) String() string { return p.os + "/" + p.arch }

var (
	allImagePlatforms  = []platform{{"linux", "amd64"}, {"linux", "arm64"}}
	allPluginPlatforms = []platform{{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}, {"windows", "amd64"}}
)

// release is what to build, and from which sources.
type release struct {
	root            string
	version         string // without the v of the Git tag
	revision        string // empty outside a Git checkout
	created         time.Time
	sourceURL       string
	registry        registry
	overwrite       bool
	sign            bool
	imagePlatforms  []platform
	pluginPlatforms []platform
	compile         func(context.Context, program, platform) (binary, error)
	out, log        io.Writer
}

// newRelease reads and checks all settings, so that none fails after a build of several minutes.
func newRelease(ctx context.Context, root, command string, getenv func(string) string) (*release, error) {
	setting := func(name string) string { return strings.TrimSpace(getenv(name)) }
	if command == "push" && setting("REGISTRY") == "" {
		return nil, errors.New("REGISTRY is not set: use make push REGISTRY=registry.example.com/PATH")
	}
	imagePlatforms := setting("IMAGE_PLATFORMS")
	if command == "image" {
		imagePlatforms = cmp.Or(imagePlatforms, runtime.GOARCH)
	}
	r := &release{root: root, out: os.Stdout, log: os.Stderr}
	var errs [8]error
	r.version, errs[0] = parseVersion(setting("VERSION"))
	r.registry, errs[1] = parseRegistry(cmp.Or(setting("REGISTRY"), defaultRegistry))
	r.sourceURL, errs[2] = parseSourceURL(cmp.Or(setting("SOURCE_URL"), defaultSourceURL))
	r.imagePlatforms, errs[3] = parsePlatforms("IMAGE_PLATFORMS", imagePlatforms, allImagePlatforms)
	r.pluginPlatforms, errs[4] = parsePlatforms("PLUGIN_PLATFORMS", setting("PLUGIN_PLATFORMS"), allPluginPlatforms)
	r.revision, r.created, errs[5] = readCommit(ctx, root)
	if r.overwrite, errs[6] = strconv.ParseBool(cmp.Or(setting("OVERWRITE"), "0")); errs[6] != nil {
		errs[6] = fmt.Errorf("OVERWRITE=%q: use 1 or 0", setting("OVERWRITE"))
	}
	r.sign, errs[7] = parseSign(setting("SIGN"))
	r.compile = compiler{command: cmp.Or(setting("GO"), "go"), root: root, version: "v" + r.version}.compile
	return r, errors.Join(errs[:]...)
}

// tag returns the version as an OCI tag, in which Helm also writes _ for +.
func (r *release) tag() string { return strings.ReplaceAll(r.version, "+", "_") }

func parseVersion(text string) (string, error) {
	version := strings.TrimPrefix(text, "v")
	if _, err := semver.StrictNewVersion(version); err != nil || len(version) > maxTagLength {
		return "", fmt.Errorf("VERSION=%q: use a semantic version of at most %d characters, such as v1.2.3", text, maxTagLength)
	}
	return version, nil
}

func parseSourceURL(text string) (string, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" || u.Host == "" || u.User != nil {
		// The value may contain a token.
		return "", errors.New("SOURCE_URL: use an https URL without credentials, such as " + defaultSourceURL)
	}
	return strings.TrimSuffix(strings.TrimRight(text, "/"), ".git"), nil
}

// parsePlatforms parses a list of OS/ARCH, in which a bare ARCH means Linux. The result has the order of supported, so that the order of
// the list does not change a digest. An empty list selects all.
func parsePlatforms(setting, list string, supported []platform) ([]platform, error) {
	var chosen []platform
	for text := range strings.FieldsSeq(strings.ReplaceAll(strings.ToLower(list), ",", " ")) {
		p := platform{"linux", text}
		if system, arch, ok := strings.Cut(text, "/"); ok {
			p = platform{system, arch}
		}
		if !slices.Contains(supported, p) {
			return nil, fmt.Errorf("%s: %q is not supported: choose from %v", setting, text, supported)
		}
		chosen = append(chosen, p)
	}
	return slices.DeleteFunc(slices.Clone(supported), func(p platform) bool { return chosen != nil && !slices.Contains(chosen, p) }), nil
}

// readCommit returns the hash and the time of the commit. A source archive has neither.
func readCommit(ctx context.Context, root string) (string, time.Time, error) {
	if _, err := os.Stat(filepath.Join(root, ".git")); errors.Is(err, os.ErrNotExist) {
		return "", epoch, nil
	}
	out, err := output(ctx, root, nil, "git", "log", "-1", "--no-show-signature", "--format=%H %ct")
	if err != nil {
		return "", epoch, err
	}
	var hash string
	var seconds int64
	if _, err := fmt.Sscan(string(out), &hash, &seconds); err != nil {
		return "", epoch, fmt.Errorf("git log printed %q: %w", out, err)
	}
	return hash, time.Unix(seconds, 0).UTC(), nil
}
