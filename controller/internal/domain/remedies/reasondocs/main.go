// Command reasondocs writes the remedies of package remedies into the manual's page of reasons. The rest of that page
// is written manually, and stays as it is.
package main

import (
	"errors"
	"fmt"
	"os"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "reasondocs:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: reasondocs PAGE")
	}
	path := args[0]

	page, err := os.ReadFile(path) //nolint:gosec // The path comes from hack/generate.sh.
	if err != nil {
		return err
	}
	updated, err := withRemedies(string(page), chapters)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.WriteFile(path, []byte(updated), 0o644) //nolint:gosec // The path comes from hack/generate.sh.
}
