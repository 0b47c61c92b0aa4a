package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

// chapter assigns a table of remedies to the parts of the page that list its reasons.
type chapter struct {
	// headings are second-level headings of the page.
	headings []string
	table    remedies.Table
}

var chapters = []chapter{
	{headings: []string{"BackupJob and RestoreJob", "BackupJob"}, table: remedies.Job},
	{headings: []string{"RestoreJob"}, table: remedies.Restore},
	{headings: []string{"RestoreJob"}, table: remedies.Recovery},
	{headings: []string{"S3 and snapshot errors"}, table: remedies.Store},
	{headings: []string{"Backup"}, table: remedies.Backup},
	{headings: []string{"Plan"}, table: remedies.Plan},
	{headings: []string{"Plan"}, table: remedies.ChangeLog},
	{headings: []string{"EtcdOpsRequest"}, table: remedies.Request},
	{headings: []string{"Etcd (GitOps)"}, table: remedies.GitOps},
	{headings: []string{"Other objects"}, table: remedies.Cluster},
}

// remedyLabel separates the meaning in a row from the generated remedy.
const remedyLabel = ". **Remedy:** "

var (
	// reasonRow matches a row of a table. Its groups are the cell with the reasons, and the cell with their meaning.
	reasonRow = regexp.MustCompile("^\\| (`[^|]+`) \\| (.*) \\|$")
	// quotedCommand matches a command of the plugin in a remedy, such as 'ops defrag', but no apostrophe.
	quotedCommand = regexp.MustCompile(`\B'([^']+)'\B`)
	// bareFlag matches a flag in a remedy, and the space before it.
	bareFlag = regexp.MustCompile(` (--[\w=-]+)`)
	// guideSection matches a reference to a section of a guide. Its groups are the heading, and the path below docs.
	guideSection = regexp.MustCompile(`"([^"]+)" at ` + regexp.QuoteMeta(manual.Base) + `docs/(\S+)`)
)

// row is a line of the page that lists reasons.
type row struct {
	lineIndex int
	heading   string
	reasons   []string
	// meaning does not include the generated remedy.
	meaning string
}

// withRemedies returns the page with the current remedies. Each remedy goes at the end of the row that lists its
// reason.
func withRemedies(page string, chapters []chapter) (string, error) {
	lines := strings.Split(page, "\n")
	rows := parseRows(lines)
	if err := requireRowForEachRemedy(rows, chapters); err != nil {
		return "", err
	}

	for _, r := range rows {
		remedy, err := r.remedy(chapters)
		if err != nil {
			return "", err
		}
		description := r.meaning
		if remedy.Text != "" {
			description += remedyLabel + markdown(remedy)
		}
		lines[r.lineIndex] = fmt.Sprintf("| `%s` | %s |", strings.Join(r.reasons, "`, `"), description)
	}
	return strings.Join(lines, "\n"), nil
}

func parseRows(lines []string) []row {
	var rows []row
	heading := ""
	for i, line := range lines {
		if title, isHeading := strings.CutPrefix(line, "## "); isHeading {
			heading = title
		}
		cells := reasonRow.FindStringSubmatch(line)
		if cells == nil {
			continue
		}
		reasons := strings.Split(strings.Trim(cells[1], "`"), "`, `")
		meaning, _, _ := strings.Cut(cells[2], remedyLabel)
		rows = append(rows, row{lineIndex: i, heading: heading, reasons: reasons, meaning: meaning})
	}
	return rows
}

func requireRowForEachRemedy(rows []row, chapters []chapter) error {
	for _, c := range chapters {
		for _, reason := range slices.Sorted(maps.Keys(c.table)) {
			listsReason := func(r row) bool {
				return slices.Contains(c.headings, r.heading) && slices.Contains(r.reasons, reason)
			}
			if !slices.ContainsFunc(rows, listsReason) {
				return fmt.Errorf("the reason %s has a remedy, but no row: add one under %q", reason, c.headings[0])
			}
		}
	}
	return nil
}

// remedy returns the remedy that all reasons of the row share. It is the zero value if they have none.
func (r row) remedy(chapters []chapter) (remedies.Remedy, error) {
	var tables []remedies.Table
	for _, c := range chapters {
		if slices.Contains(c.headings, r.heading) {
			tables = append(tables, c.table)
		}
	}

	first, _ := remedies.Lookup(r.reasons[0], tables...)
	for _, reason := range r.reasons[1:] {
		if other, _ := remedies.Lookup(reason, tables...); other != first {
			return remedies.Remedy{}, fmt.Errorf("line %d: %s and %s have different remedies: give each its own row",
				r.lineIndex+1, r.reasons[0], reason)
		}
	}
	return first, nil
}

// markdown formats a remedy, which is written for a terminal, with code spans and links.
func markdown(remedy remedies.Remedy) string {
	// A flag inside a quoted command loses its own code span again, because code spans cannot be nested.
	text := bareFlag.ReplaceAllString(remedy.Text, " `$1`")
	text = quotedCommand.ReplaceAllStringFunc(text, func(quoted string) string {
		withoutSpans := strings.ReplaceAll(quoted, "`", "")
		return "`" + strings.Trim(withoutSpans, "'") + "`"
	})
	text = guideSection.ReplaceAllString(text, "[$1](../$2)")

	switch {
	case remedy.AddFlag != "":
		return text + ": add `" + remedy.AddFlag + "`"
	case remedy.Command != "":
		return text + ": `kubectl " + remedy.Command + "`"
	default:
		return text
	}
}
