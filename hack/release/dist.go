package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

func (r *release) distDir() string { return filepath.Join(r.root, "dist") }

// dist is the command that writes all files of a release.
func (r *release) dist(ctx context.Context) error {
	files, err := r.pluginFiles(ctx)
	if err != nil {
		return err
	}
	image, err := r.buildImage(ctx)
	if err != nil {
		return err
	}
	archive, err := r.ociArchive(image)
	if err != nil {
		return err
	}
	charts, err := r.packageCharts(image.digest)
	if err != nil {
		return err
	}
	cozystack, err := r.cozystackPackage()
	if err != nil {
		return err
	}
	files = slices.AppendSeq(append(files, archive, cozystack), maps.Values(charts))
	for target, binaries := range image.binaries {
		bom, err := r.sbom(controllerName, target, binaries)
		if err != nil {
			return err
		}
		files = append(files, bom)
	}
	files = sorted(files)
	sums := file{name: "checksums.txt"}
	for _, f := range files {
		sums.data = fmt.Appendf(sums.data, "%s  %s\n", checksum(f.data), f.name)
	}
	files = append(files, sums)
	// Everything in the directory is published, so no file of another version may stay.
	if err := os.RemoveAll(r.distDir()); err != nil {
		return err
	}
	if err := writeFiles(r.distDir(), files...); err != nil {
		return err
	}
	for _, f := range files {
		fmt.Fprintln(r.out, filepath.Join(r.distDir(), f.name))
	}
	fmt.Fprintf(r.out, "Image: %s@%s\n", r.imageName(), image.digest)
	return nil
}

// fileName returns the name of a file for one platform.
func (r *release) fileName(product string, target platform, extension string) string {
	return fmt.Sprintf("%s_%s_%s_%s%s", product, r.tag(), target.os, target.arch, extension)
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }
