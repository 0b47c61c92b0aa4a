package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// epoch is the time of all files in archives, so that equal contents give equal bytes. Zip has no earlier one.
var epoch = time.Date(1980, time.January, 1, 0, 0, 0, 0, time.UTC)

// file is an entry of an archive. A name that ends in / is a directory. The default mode is 0644.
type file struct {
	name string
	mode int64
	data []byte
}

func under(dir string, files []file) []file {
	moved := slices.Clone(files)
	for i := range moved {
		moved[i].name = path.Join(dir, moved[i].name)
	}
	return moved
}

func sorted(files []file) []file {
	return slices.SortedFunc(slices.Values(files), func(a, b file) int { return strings.Compare(a.name, b.name) })
}

// withDirectories adds the missing parent directories, whose mode would otherwise depend on the container runtime.
func withDirectories(files []file) []file {
	all, known := slices.Clone(files), map[string]bool{".": true}
	for _, f := range files {
		known[path.Clean(f.name)] = true
	}
	for _, f := range files {
		for dir := path.Dir(path.Clean(f.name)); !known[dir]; dir = path.Dir(dir) {
			known[dir] = true
			all = append(all, file{name: dir + "/", mode: 0o755})
		}
	}
	return all
}

func tarOf(files []file) ([]byte, error) {
	var buffer bytes.Buffer
	w := tar.NewWriter(&buffer)
	for _, f := range sorted(files) {
		header := &tar.Header{Typeflag: tar.TypeReg, Name: f.name, Mode: cmp.Or(f.mode, 0o644), Size: int64(len(f.data)), ModTime: epoch}
		if strings.HasSuffix(f.name, "/") {
			header.Typeflag = tar.TypeDir
		}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return buffer.Bytes(), err
}

func tarGzipOf(files []file) ([]byte, error) {
	plain, err := tarOf(files)
	if err != nil {
		return nil, err
	}
	var buffer bytes.Buffer
	w := gzip.NewWriter(&buffer)
	_, err = w.Write(plain)
	err = errors.Join(err, w.Close())
	return buffer.Bytes(), err
}

func zipOf(files []file) ([]byte, error) {
	var buffer bytes.Buffer
	w := zip.NewWriter(&buffer)
	for _, f := range sorted(files) {
		header := &zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: epoch}
		header.SetMode(fs.FileMode(cmp.Or(f.mode, 0o644)))
		entry, err := w.CreateHeader(header)
		if err != nil {
			return nil, err
		}
		if _, err := entry.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return buffer.Bytes(), err
}

// readFiles reads the named files and directories below root.
func readFiles(root string, names ...string) ([]file, error) {
	var files []file
	tree := os.DirFS(root)
	for _, name := range names {
		err := fs.WalkDir(tree, name, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			data, err := fs.ReadFile(tree, name)
			files = append(files, file{name: name, data: data})
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// writeFiles writes each file through a rename, so that an interrupted run leaves no truncated file under its final name.
func writeFiles(dir string, files ...file) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, f := range files {
		partial := filepath.Join(dir, ".partial")
		if err := os.WriteFile(partial, f.data, 0o644); err != nil {
			return err
		}
		if err := os.Rename(partial, filepath.Join(dir, f.name)); err != nil {
			return err
		}
	}
	return nil
}
