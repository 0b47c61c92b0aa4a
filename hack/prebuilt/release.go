package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// sites holds the base URLs of the release sites and the architecture to download.
type sites struct{ kubernetes, etcd, arch string }

// release is one file of a release site.
type release struct {
	url     string
	sums    string            // URL of its checksum or checksum list
	archive bool              // a tar.gz with the binaries in it
	files   map[string]string // destination of each binary, by name
	folder  string            // parent of the temporary directory; a rename cannot cross file systems
	mirror  string            // the environment variable that selects a mirror
}

func (s sites) release(name, version string) *release {
	if strings.HasPrefix(name, "etcd") {
		folder := s.etcd + "/" + version
		return &release{
			url: fmt.Sprintf("%s/etcd-%s-linux-%s.tar.gz", folder, version, s.arch), sums: folder + "/SHA256SUMS",
			archive: true, files: map[string]string{}, mirror: "ETCD_RELEASES",
		}
	}
	url := fmt.Sprintf("%s/%s/bin/linux/%s/%s", s.kubernetes, version, s.arch, name)
	return &release{url: url, sums: url + ".sha256", files: map[string]string{}, mirror: "KUBERNETES_RELEASES"}
}

// unpack extracts the requested binaries into folder and returns their paths by name.
func (r *release) unpack(archive, folder string) (map[string]string, error) {
	f, err := os.Open(archive)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.url, err)
	}
	found := map[string]string{}
	for files := tar.NewReader(unzipped); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r.url, err)
		}
		name := path.Base(header.Name)
		if r.files[name] == "" || header.Typeflag != tar.TypeReg {
			continue
		}
		found[name] = filepath.Join(folder, "unpacked-"+name)
		if err := write(found[name], files); err != nil {
			return nil, fmt.Errorf("%s: %w", r.url, err)
		}
	}
	for name := range r.files {
		if found[name] == "" {
			return nil, fmt.Errorf("%s does not contain %s", r.url, name)
		}
	}
	return found, nil
}

func write(file string, from io.Reader) error {
	to, err := os.Create(file)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close())
}
