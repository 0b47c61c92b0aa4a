// Command release builds and pushes the image, the charts and the plugin's archives. It needs only Go, and runs in the repository's root.
//
//	VERSION=$(hack/version.sh) go run ./hack/release image|push|dist
//
// docs/development/releasing.md describes the environment variables.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

var commands = map[string]func(*release, context.Context) error{
	"image": (*release).image,
	"push":  (*release).push,
	"dist":  (*release).dist,
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 || commands[args[0]] == nil {
		return errors.New("usage: release image|push|dist")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	r, err := newRelease(ctx, ".", args[0], os.Getenv)
	if err != nil {
		return err
	}
	return commands[args[0]](r, ctx)
}
