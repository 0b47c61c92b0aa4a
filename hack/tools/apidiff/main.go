// Command apidiff prints the incompatible changes between the public packages of a module and those of its releases.
// Unlike the upstream command, it loads each tree once, and only the packages that others can import.
//
// usage: apidiff CURRENT RELEASE...
package main

import (
	"fmt"
	"go/types"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if err := run(os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "apidiff:", err)
		os.Exit(1)
	}
}

func run(dir string, releases []string) error {
	current, err := load(dir)
	if err != nil {
		return err
	}
	for _, release := range releases {
		released, err := load(release)
		if err != nil {
			return err
		}
		for _, change := range apidiff.ModuleChanges(released, current).Changes {
			if !change.Compatible {
				fmt.Printf("%s: %s\n", filepath.Base(release), strings.ReplaceAll(change.Message, current.Path+"/", ""))
			}
		}
	}
	return nil
}

func load(dir string) (*apidiff.Module, error) {
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedModule}, "./backupstrategy/...", "./controller/...")
	if err != nil {
		return nil, err
	}
	var public []string
	for _, p := range all {
		if p.Module != nil && p.Name != "main" && !strings.Contains(p.PkgPath+"/", "/internal/") {
			public = append(public, p.PkgPath)
		}
	}
	if len(public) == 0 {
		return nil, fmt.Errorf("%s has no public packages", dir)
	}
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedModule | packages.NeedTypes}, public...)
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(loaded) > 0 {
		return nil, fmt.Errorf("the packages in %s do not compile", dir)
	}
	var typed []*types.Package
	for _, p := range loaded {
		typed = append(typed, p.Types)
	}
	return &apidiff.Module{Path: loaded[0].Module.Path, Packages: typed}, nil
}
