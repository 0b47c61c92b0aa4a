package hack

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// sampleRows runs in a child process, so that the script reads the output of real tests.
func sampleRows(t *testing.T) {
	t.Run("passes", func(*testing.T) {})
	t.Run("skips", func(t *testing.T) {
		t.Run("operation", func(t *testing.T) { t.Skip("needs a setting") })
	})
}

func TestARowThatRunsNoTestFails(t *testing.T) {
	if os.Getenv("SAMPLE_ROWS") != "" {
		sampleRows(t)
		return
	}
	for filter, runsATest := range map[string]bool{
		"/passes":           true,
		"/(passes|skips)":   true,
		"/skips":            false,
		"/misspelled":       false,
		"/skips/misspelled": false,
		"Misspelled":        false,
	} {
		const script = `SAMPLE_ROWS=1 "$0" -test.v -test.run "$1" 2>&1 | ./require-tests.sh "nothing was tested"`
		output, err := exec.CommandContext(t.Context(), "bash", "-c", script, os.Args[0], t.Name()+filter).CombinedOutput()
		if runsATest {
			require.NoError(t, err, "%s: %s", filter, output)
		} else {
			require.Error(t, err, "%s: %s", filter, output)
			require.Contains(t, string(output), "nothing was tested")
		}
	}
}
