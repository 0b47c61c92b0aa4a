package main

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// goLicense covers the standard library. Distributions of Go keep this file in different places.
//
//go:embed go-license.txt
var goLicense []byte

var (
	licenseName = regexp.MustCompile(`(?i)^(\w+[-_])?((un)?licen[cs]e|copying|copyright)([-_.].*)?$`)
	noticeName  = regexp.MustCompile(`(?i)^(notice|patents)([-_.].*)?$`)
)

// collectLicenses returns the license and notice files that apply to the packages in the output of go list -json: those in a package's
// directory and above it, up to its module's root. A module without a license is an error.
func collectLicenses(packages []byte) ([]file, error) {
	files := []file{{name: "go/LICENSE", data: goLicense}}
	visited, licensed := map[string]bool{}, map[string]bool{}
	var modules []string
	for decoder := json.NewDecoder(bytes.NewReader(packages)); decoder.More(); {
		var p struct {
			Dir    string
			Module *struct{ Path, Dir string }
		}
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("reading the output of go list: %w", err)
		}
		if p.Module == nil {
			continue
		}
		modules = append(modules, p.Module.Path)
		for dir := p.Dir; strings.HasPrefix(dir, p.Module.Dir) && !visited[dir]; dir = filepath.Dir(dir) {
			visited[dir] = true
			found, err := licensesIn(dir)
			if err != nil {
				return nil, err
			}
			if slices.ContainsFunc(found, func(f file) bool { return licenseName.MatchString(f.name) }) {
				licensed[p.Module.Path] = true
			}
			files = append(files, under(path.Join(p.Module.Path, filepath.ToSlash(strings.TrimPrefix(dir, p.Module.Dir))), found)...)
		}
	}
	for _, module := range modules {
		if !licensed[module] {
			return nil, fmt.Errorf("module %s has no license file, so it cannot be distributed: use another module or version", module)
		}
	}
	return files, nil
}

func licensesIn(dir string) ([]file, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []file
	for _, entry := range entries {
		name := entry.Name()
		isDocument := !entry.IsDir() && filepath.Ext(name) != ".go"
		namesLicense := licenseName.MatchString(name) || noticeName.MatchString(name)
		if !isDocument || !namesLicense {
			continue
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		files = append(files, file{name: name, data: data})
	}
	return files, nil
}
