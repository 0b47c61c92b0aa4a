package main

import (
	"bytes"
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
	"golang.org/x/mod/modfile"
)

const (
	controllerName = "etcd-controller"
	imageArchive   = controllerName + ".oci.tar"
	binDir         = "usr/local/bin"
	licenseDir     = "usr/share/licenses"
	etcdServer     = "go.etcd.io/etcd/server/v3"
	etcdutl        = "go.etcd.io/etcd/etcdutl/v3"
)

// etcdModules pin one etcd version of each supported minor version.
var etcdModules = []string{"hack/tools/etcd35", "hack/tools/etcd36", "hack/tools/etcd37"}

// controllerImage is the image of all platforms.
type controllerImage struct {
	index    v1.ImageIndex
	digest   v1.Hash
	binaries map[platform][]binary
}

// image is the command that writes the image to dist.
func (r *release) image(ctx context.Context) error {
	image, err := r.buildImage(ctx)
	if err != nil {
		return err
	}
	archive, err := r.ociArchive(image)
	if err != nil {
		return err
	}
	if err := writeFiles(r.distDir(), archive); err != nil {
		return err
	}
	fmt.Fprintf(r.out, "%s: %s@%s\n", filepath.Join(r.distDir(), archive.name), r.imageName(), image.digest)
	return nil
}

func (r *release) imageName() string { return r.registry.image() + ":" + r.tag() }

// imagePrograms lists the programs of the image. The controller finds etcd and etcdutl beside itself, by the version in their names.
func (r *release) imagePrograms() ([]program, error) {
	var programs []program
	for _, dir := range etcdModules {
		path := filepath.Join(r.root, dir, "go.mod")
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		module, err := modfile.ParseLax(path, data, nil)
		if err != nil {
			return nil, err
		}
		for _, p := range []program{{"etcd", dir, etcdServer}, {"etcdutl", dir, etcdutl}} {
			i := slices.IndexFunc(module.Require, func(r *modfile.Require) bool { return r.Mod.Path == p.pkg })
			if i < 0 {
				return nil, fmt.Errorf("%s does not require %s", path, p.pkg)
			}
			p.name += "-" + strings.TrimPrefix(module.Require[i].Mod.Version, "v")
			programs = append(programs, p)
		}
	}
	return append(programs, program{controllerName, ".", "./controller/cmd/" + controllerName}), nil
}

func (r *release) buildImage(ctx context.Context) (controllerImage, error) {
	programs, err := r.imagePrograms()
	if err != nil {
		return controllerImage{}, err
	}
	index := mutate.Annotations(empty.Index, r.labels()).(v1.ImageIndex)
	binaries := map[platform][]binary{}
	for _, target := range r.imagePlatforms {
		for _, p := range programs {
			b, err := r.build(ctx, p, target)
			if err != nil {
				return controllerImage{}, err
			}
			binaries[target] = append(binaries[target], b)
		}
		image, err := r.assemble(target, binaries[target])
		if err != nil {
			return controllerImage{}, err
		}
		descriptor := v1.Descriptor{Platform: &v1.Platform{OS: target.os, Architecture: target.arch}}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: descriptor})
	}
	digest, err := index.Digest()
	return controllerImage{index: index, digest: digest, binaries: binaries}, err
}

// assemble gives each binary a layer, so that an upgrade pulls only the programs that changed.
func (r *release) assemble(target platform, binaries []binary) (v1.Image, error) {
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err := mutate.ConfigFile(image, &v1.ConfigFile{
		OS:           target.os,
		Architecture: target.arch,
		Created:      v1.Time{Time: r.created},
		RootFS:       v1.RootFS{Type: "layers"},
		Config: v1.Config{
			User:       "65532:65532",
			Entrypoint: []string{"/" + binDir + "/" + controllerName},
			Env:        []string{"PATH=/" + binDir},
			WorkingDir: "/",
			Labels:     r.labels(),
		},
	})
	if err != nil {
		return nil, err
	}
	if image, err = r.addLayer(image, "base", baseFiles()); err != nil {
		return nil, err
	}
	for _, b := range binaries {
		files := append(under(licenseDir+"/"+b.name, b.licenses), file{name: binDir + "/" + b.name, mode: 0o755, data: b.data})
		if image, err = r.addLayer(image, b.name, files); err != nil {
			return nil, err
		}
	}
	return image, nil
}

func (r *release) addLayer(image v1.Image, name string, files []file) (v1.Image, error) {
	data, err := tarGzipOf(withDirectories(files))
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(data)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	return mutate.Append(image, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: r.created}, CreatedBy: name}})
}

func baseFiles() []file {
	roots := []byte("# Mozilla's root certificates (MPL-2.0, https://mozilla.org/MPL/2.0/), from golang.org/x/crypto/x509roots/fallback.\n")
	// PEM cannot hold the date after which a root is distrusted. Linux distributions also keep such a root until Mozilla removes it.
	for root := range bundle.Roots() {
		roots = append(roots, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
	}
	return []file{
		{name: "etc/ssl/certs/ca-certificates.crt", data: roots},
		{name: "etc/passwd", data: []byte("root:x:0:0::/:/sbin/nologin\nnonroot:x:65532:65532::/:/sbin/nologin\n")},
		{name: "etc/group", data: []byte("root:x:0:\nnonroot:x:65532:\n")},
		{name: "tmp/", mode: 0o1777}, // for the default of --scratch-dir
	}
}

func (r *release) labels() map[string]string {
	labels := map[string]string{
		"org.opencontainers.image.title":       controllerName,
		"org.opencontainers.image.description": "Backs up, restores and operates tenants' etcd clusters.",
		"org.opencontainers.image.licenses":    "Apache-2.0",
		"org.opencontainers.image.source":      r.sourceURL,
		"org.opencontainers.image.version":     r.version,
		"org.opencontainers.image.created":     r.created.Format(time.RFC3339),
	}
	if r.revision != "" {
		labels["org.opencontainers.image.revision"] = r.revision
	}
	return labels
}

// ociArchive returns the image as a tar of an OCI layout, with its name in the annotations that containerd and Podman read.
func (r *release) ociArchive(image controllerImage) (file, error) {
	dir, err := os.MkdirTemp("", "cozy-etcd-release-")
	if err != nil {
		return file{}, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	names := map[string]string{"io.containerd.image.name": r.imageName(), "org.opencontainers.image.ref.name": r.imageName()}
	top := mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: image.index, Annotations: names})
	if _, err := layout.Write(dir, top); err != nil {
		return file{}, err
	}
	files, err := readFiles(dir, ".")
	if err != nil {
		return file{}, err
	}
	data, err := tarOf(withDirectories(files))
	return file{name: imageArchive, data: data}, err
}
