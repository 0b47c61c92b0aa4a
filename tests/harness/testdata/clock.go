// The tests add this file to the controller, through overlay.json.

package main

import (
	"os"
	"time"
)

// init puts the clock of all retentions ahead by the duration in the file that FAKE_RETENTION_CLOCK names, while that
// file exists.
func init() {
	retentionNow = func() time.Time {
		text, _ := os.ReadFile(os.Getenv("FAKE_RETENTION_CLOCK"))
		ahead, _ := time.ParseDuration(string(text))
		return time.Now().Add(ahead)
	}
}
