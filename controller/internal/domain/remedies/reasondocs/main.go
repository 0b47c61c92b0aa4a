// Command reasondocs writes the remedies of package remedies into the manual's page of reasons, and into its guide to
// failed restores. The rest of these pages is written manually, and stays as it is.
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "reasondocs:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: reasondocs REASONS_PAGE FAILED_RESTORE_GUIDE")
	}
	updateReasons := func(page string) (string, error) { return withRemedies(page, chapters) }
	if err := rewrite(args[0], updateReasons); err != nil {
		return err
	}
	updateGuide := func(guide string) (string, error) { return guideWithRemedies(guide, remedies.Restore) }
	return rewrite(args[1], updateGuide)
}

func rewrite(path string, update func(page string) (string, error)) error {
	page, err := os.ReadFile(path) //nolint:gosec // The path comes from hack/generate.sh.
	if err != nil {
		return err
	}
	updated, err := update(string(page))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.WriteFile(path, []byte(updated), 0o644) //nolint:gosec // The path comes from hack/generate.sh.
}
