package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	// quietPeriod is how long background work must be absent to count as finished.
	quietPeriod = 2 * time.Second

	manyObjectsLine = "many-objects"

	speedHeader = "| Line | Time | Rounds | Read | Small | Goal | Controller | Worker |\n" +
		"|---|---|---|---|---|---|---|---|"
)

var (
	replaceLines  = []string{"replace", "replace-no-safety", "replace-two-servers"}
	gigabyteLines = append([]string{"1gb-undelete", "1gb-defragment"}, gigabyteRestoreLines...)
	undeleteLines = []string{"small", "log", "base", "large", "own"}

	gigabyteRestoreLines = []string{"1gb-replace", "1gb-plugin", "1gb-live"}
)

// TestSpeed prints how long backups, restores and undeletes take. It asserts only that the data came back.
func TestSpeed(t *testing.T) {
	c := connect(t)
	run := newSpeedRun(t)
	if run.selects(applicationLine) {
		t.Run(applicationLine, func(t *testing.T) { run.compareRollbacks(t, c) })
	}
	if slices.ContainsFunc(storeLines, run.selects) {
		t.Run("stores", func(t *testing.T) { run.compareStores(t, c) })
	}
	if slices.ContainsFunc(replaceLines, run.selects) {
		t.Run("replace", func(t *testing.T) { run.measureReplaces(t, c) })
	}
	if slices.ContainsFunc(gigabyteLines, run.selects) {
		t.Run("1gb", func(t *testing.T) { run.measureGigabyte(t, c) })
	}
	if slices.ContainsFunc(undeleteLines, run.selects) {
		t.Run("undelete", func(t *testing.T) { run.measureUndeletes(t, c) })
	}
	if run.selects(manyObjectsLine) {
		t.Run(manyObjectsLine, func(t *testing.T) { run.measureBesideManyObjects(t, c) })
	}
	t.Logf("\n%s\n\n%s\n%s\n\n%s",
		strings.Join(run.phases, "\n"), speedHeader, strings.Join(run.table, "\n"), strings.Join(run.ratios, "\n"))
}

// speedRun has the settings and the results of TestSpeed.
type speedRun struct {
	selected              []string
	rounds, percent       int
	table, phases, ratios []string
}

func newSpeedRun(t *testing.T) *speedRun {
	known := slices.Concat(storeLines, replaceLines, gigabyteLines, undeleteLines, []string{applicationLine, manyObjectsLine})
	selected := strings.Split(setting("OPERATION", strings.Join(known, ",")), ",")
	require.Subset(t, known, selected, "OPERATION: write names of lines, separated by commas")
	return &speedRun{
		selected: selected,
		rounds:   positiveSetting(t, "ROUNDS", "3"),
		percent:  positiveSetting(t, "PERCENT", "100"),
	}
}

func positiveSetting(t *testing.T, name, fallback string) int {
	text := setting(name, fallback)
	number, err := strconv.Atoi(text)
	require.True(t, err == nil && number > 0, "%s=%s: write a whole number above 0", name, text)
	return number
}

func (r *speedRun) selects(line string) bool { return slices.Contains(r.selected, line) }

// scaled applies PERCENT to a size, and returns it in bytes.
func (r *speedRun) scaled(megabytes int64) int64 { return megabytes * 1e6 * int64(r.percent) / 100 }

// speedLine is one line of the table. Fields that do not apply to it are zero.
type speedLine struct {
	title             string
	rounds            []timing
	read, small, goal time.Duration
	memoryGoal        int64
}

// add adds a round that has only a time.
func (l *speedLine) add(total time.Duration) { l.rounds = append(l.rounds, timing{total: total}) }

func (l speedLine) medianOf(part func(timing) time.Duration) time.Duration {
	if len(l.rounds) == 0 {
		return 0
	}
	var durations []time.Duration
	for _, round := range l.rounds {
		durations = append(durations, part(round))
	}
	return medianDuration(durations)
}

func (l speedLine) median() time.Duration {
	return l.medianOf(func(round timing) time.Duration { return round.total })
}

func (l speedLine) tableRow() string {
	var totals []string
	var peak peakMemory
	for _, round := range l.rounds {
		totals = append(totals, formatSeconds(round.total))
		peak.controller = max(peak.controller, round.memory.controller)
		peak.worker = max(peak.worker, round.memory.worker)
	}

	goal := formatSeconds(l.goal)
	if l.goal > 0 {
		goal += goalOutcome(l.median() <= l.goal)
	}
	if l.memoryGoal > 0 && peak.controller > 0 {
		goal += "; " + formatMemory(l.memoryGoal) + goalOutcome(max(peak.controller, peak.worker) < l.memoryGoal)
	}
	cells := []string{
		l.title, formatSeconds(l.median()), strings.Join(totals, ", "),
		formatSeconds(l.read), formatSeconds(l.small), goal,
		formatMemory(peak.controller), formatMemory(peak.worker),
	}
	return "| " + strings.Join(cells, " | ") + " |"
}

func (l speedLine) phaseList() string {
	var names []string
	for _, round := range l.rounds {
		for _, p := range round.phases {
			if !slices.Contains(names, p.name) {
				names = append(names, p.name)
			}
		}
	}

	lines := []string{l.title}
	for _, name := range names {
		median := l.medianOf(func(round timing) time.Duration { return round.timeIn(name) })
		lines = append(lines, fmt.Sprintf("%8s  %s", formatSeconds(median), name))
	}
	return strings.Join(lines, "\n")
}

// report prints the lines that have rounds, and keeps them for the table.
func (r *speedRun) report(t *testing.T, lines ...speedLine) {
	for _, line := range lines {
		if len(line.rounds) == 0 {
			continue
		}
		r.table = append(r.table, line.tableRow())
		t.Logf("RESULT %s", line.tableRow())
		if len(line.rounds[0].phases) > 0 {
			r.phases = append(r.phases, line.phaseList())
			t.Log(line.phaseList())
		}
	}
}

// logLastRound prints the newest round of each line that has one.
func logLastRound(t *testing.T, lines ...speedLine) {
	for _, line := range lines {
		if count := len(line.rounds); count > 0 {
			t.Logf("RESULT round %d, %s: %s", count, line.title, formatSeconds(line.rounds[count-1].total))
		}
	}
}

func goalOutcome(met bool) string {
	if met {
		return ", met"
	}
	return ", missed"
}

func formatSeconds(d time.Duration) string {
	if d == 0 {
		return "-"
	}
	if d == notRecovered {
		return "not recovered"
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}

func formatMemory(bytes int64) string {
	if bytes == 0 {
		return "-"
	}
	return fmt.Sprintf("%d MiB", bytes>>20)
}

func formatSize(bytes int64) string { return fmt.Sprintf("%.1f MB", float64(bytes)/1e6) }

// awaitIdle waits until the verifications of the tenant's Backups have ended.
func (tn *tenant) awaitIdle() {
	lastBusy := time.Now()
	eventually(tn.t, "the background work to end", func(ctx context.Context) error {
		if err := tn.checkIdle(ctx); err != nil {
			lastBusy = time.Now()
			return err
		}
		return unless(time.Since(lastBusy) >= quietPeriod, "it has only just ended")
	})
	tn.awaitNoWorker()
}

func (tn *tenant) checkIdle(ctx context.Context) error {
	backups := &backupsv1alpha1.BackupList{}
	pending := client.MatchingLabels{backupsv1alpha1.LabelVerification: backupsv1alpha1.VerificationPending}
	if err := tn.List(ctx, backups, client.InNamespace(tn.namespace), pending); err != nil {
		return err
	}
	if len(backups.Items) > 0 {
		return fmt.Errorf("Backup %s is not verified", backups.Items[0].Name)
	}

	workers := &batchv1.JobList{}
	if err := tn.List(ctx, workers, client.MatchingLabels{workerTenantLabel: tn.namespace}); err != nil {
		return err
	}
	return unless(len(workers.Items) == 0, "%d workers are running", len(workers.Items))
}
