package main

import (
	"context"
	"fmt"
	"os/exec"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// parseSign reads the setting SIGN, which hack/publish.sh reads too.
func parseSign(text string) (bool, error) {
	switch text {
	case "", "0":
		return false, nil
	case "1":
		if _, err := exec.LookPath("cosign"); err != nil {
			return false, fmt.Errorf("SIGN=1 needs cosign 3 or later: %w", err)
		}
		return true, nil
	}
	return false, fmt.Errorf("SIGN=%q: use 1 or 0", text)
}

// signPushed signs the manifest that a tag points to, if it has the content that this run has built.
func (r *release) signPushed(ctx context.Context, ref name.Tag, content string) error {
	pushed, err := remote.Get(ref, r.remoteOptions(ctx)...)
	if err != nil {
		return fmt.Errorf("reading %s: %w", ref, err)
	}
	unchanged, err := hasContent(pushed, content)
	if err != nil {
		return fmt.Errorf("reading %s: %w", ref, err)
	}
	if !unchanged {
		return fmt.Errorf("%s was replaced after the push, and is not signed: find out who else pushes there", ref)
	}

	args := []string{"sign", "--yes", ref.Context().Digest(pushed.Digest.String()).String()}
	if r.registry.plainHTTP {
		args = append(args, "--allow-http-registry")
	}
	fmt.Fprintln(r.log, "signing", ref)
	cosign := exec.CommandContext(ctx, "cosign", args...)
	cosign.Stdout = r.log
	cosign.Stderr = r.log
	if err := cosign.Run(); err != nil {
		return fmt.Errorf("%s is pushed but not signed; repeat the command: cosign: %w", ref, err)
	}
	return nil
}
