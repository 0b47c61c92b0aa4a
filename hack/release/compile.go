package main

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const versionSymbol = "github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/version.stamped"

// program is a main package, and the directory of the module that pins it.
type program struct{ name, dir, pkg string }

// binary is a compiled program.
type binary struct {
	name     string
	data     []byte
	info     *buildinfo.BuildInfo
	licenses []file // named MODULE/FILE
}

type compiler struct{ command, root, version string }

// buildEnv overrides the settings of a developer's machine that would change a binary.
func buildEnv(target platform) []string {
	return []string{
		"GOOS=" + target.os, "GOARCH=" + target.arch, "CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0", "GOFIPS140=off", "GOEXPERIMENT=",
		"GOWORK=off", "GOFLAGS=-mod=readonly -trimpath -buildvcs=false",
	}
}

func (c compiler) compile(ctx context.Context, p program, target platform) (binary, error) {
	scratch, err := os.MkdirTemp("", "cozy-etcd-release-")
	if err != nil {
		return binary{}, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	dir, env, path := filepath.Join(c.root, p.dir), buildEnv(target), filepath.Join(scratch, p.name)
	// The flags are part of the build ID. Without our version in them, releases share the layers with etcd.
	link := "-s -w"
	if p.dir == "." {
		link += " -X " + versionSymbol + "=" + c.version
	}
	if _, err := output(ctx, dir, env, c.command, "build", "-ldflags", link, "-o", path, p.pkg); err != nil {
		return binary{}, fmt.Errorf("building %s for %s: %w", p.name, target, err)
	}
	b := binary{name: p.name}
	if b.data, err = os.ReadFile(path); err != nil {
		return binary{}, err
	}
	if b.info, err = buildinfo.Read(bytes.NewReader(b.data)); err != nil {
		return binary{}, fmt.Errorf("%s: %w", p.name, err)
	}
	packages, err := output(ctx, dir, env, c.command, "list", "-deps", "-json=Dir,Module", p.pkg)
	if err != nil {
		return binary{}, err
	}
	b.licenses, err = collectLicenses(packages)
	return b, err
}

func (r *release) build(ctx context.Context, p program, target platform) (binary, error) {
	fmt.Fprintf(r.log, "building %s for %s\n", p.name, target)
	return r.compile(ctx, p, target)
}

// output runs a command and returns its standard output. An error includes its standard error.
func output(ctx context.Context, dir string, env []string, name string, args ...string) ([]byte, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w\n%s", name, args[0], err, strings.TrimSpace(stderr.String()))
	}
	return out, nil
}
