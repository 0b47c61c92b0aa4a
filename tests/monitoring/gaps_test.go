package monitoring

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// gap is longer than the ranges in the rules, and than the time for which Prometheus returns the last sample of a series.
const gap = 30 * time.Minute

// unitTestFile is the part of promtool's format that checks alerts.
type unitTestFile struct {
	RuleFiles []string   `json:"rule_files"`
	Tests     []unitTest `json:"tests"`
}

type unitTest struct {
	Name     string        `json:"name"`
	Interval string        `json:"interval"`
	Input    []inputSeries `json:"input_series"`
	Checks   []alertCheck  `json:"alert_rule_test"`
}

type inputSeries struct {
	Series string `json:"series"`
	Values string `json:"values"`
}

type alertCheck struct {
	Alert    string `json:"alertname"`
	Time     string `json:"eval_time"`
	Expected []any  `json:"exp_alerts"`
}

func readUnitTests(t *testing.T, file string) unitTestFile {
	t.Helper()
	raw, err := os.ReadFile(file)
	require.NoError(t, err)
	var content unitTestFile
	require.NoError(t, yaml.Unmarshal(raw, &content))
	return content
}

// Each check that expects an alert is repeated half an hour later, with all series ending at the time of the check.
func TestFiringAlertsSurviveAGap(t *testing.T) {
	promtool := tool(t, "promtool")
	rules := map[string][]rule{}
	for name, objects := range ruleFiles(t) {
		rules[name] = rulesOf(t, objects)
	}
	for _, file := range unitTests(t, "testdata") {
		content := readUnitTests(t, file)
		for _, test := range content.Tests {
			for _, check := range test.Checks {
				if len(check.Expected) == 0 {
					continue
				}
				t.Run(check.Alert, func(t *testing.T) {
					// The rules of the other alerts would only take time.
					own := slices.DeleteFunc(slices.Clone(rules[content.RuleFiles[0]]), func(r rule) bool { return r.Alert != check.Alert })
					dir := t.TempDir()
					writeYAML(t, filepath.Join(dir, "rules.yaml"), ruleFile{Groups: []ruleGroup{{Name: "test", Rules: own}}})
					path := writeYAML(t, filepath.Join(dir, "test.yaml"), unitTestFile{
						RuleFiles: []string{"rules.yaml"},
						Tests:     []unitTest{withGap(t, test, check)},
					})
					out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", path).CombinedOutput()
					require.NoError(t, err, "%s: %s", test.Name, out)
				})
			}
		}
	}
}

func withGap(t *testing.T, test unitTest, check alertCheck) unitTest {
	t.Helper()
	interval, err := time.ParseDuration(test.Interval)
	require.NoError(t, err)
	start, err := time.ParseDuration(check.Time)
	require.NoError(t, err)
	test.Input = slices.Clone(test.Input)
	for i := range test.Input {
		test.Input[i].Values = firstSamples(t, test.Input[i].Values, int(start/interval)+1)
	}
	check.Time = (start + gap).String()
	test.Checks = []alertCheck{check}
	return test
}

var repetition = regexp.MustCompile(`^(.+)x(\d+)$`)

// firstSamples shortens values in promtool's notation. There, "_x3" is three missing samples, but "1x3" and "1+1x3" are four samples.
func firstSamples(t *testing.T, values string, count int) string {
	t.Helper()
	var kept []string
	for term := range strings.FieldsSeq(values) {
		if count == 0 {
			break
		}
		parts := repetition.FindStringSubmatch(term)
		if parts == nil {
			kept = append(kept, term)
			count--
			continue
		}
		repeats, err := strconv.Atoi(parts[2])
		require.NoError(t, err)
		initial := 1
		if parts[1] == "_" {
			initial = 0
		}
		repeats = min(repeats, count-initial)
		kept = append(kept, parts[1]+"x"+strconv.Itoa(repeats))
		count -= initial + repeats
	}
	return strings.Join(kept, " ")
}
