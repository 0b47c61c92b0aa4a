// "make soak" adds this file to the controller, through overlay.json.

package main

import (
	"os"
	"time"
)

// init puts the clock of both retentions ahead by the duration in the file that SOAK_CLOCK names, while that exists.
func init() {
	retentionNow = func() time.Time {
		text, _ := os.ReadFile(os.Getenv("SOAK_CLOCK"))
		ahead, _ := time.ParseDuration(string(text))
		return time.Now().Add(ahead)
	}
}
