package terminal

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// maxAlignedWidth is more than the longest name in Kubernetes. A wider cell shifts only the rest of its own row.
// Otherwise one huge name would pad all rows.
const maxAlignedWidth = 256

// Table aligns rows in columns, as kubectl does.
type Table struct {
	terminal *Terminal
	to       *stream
	rows     [][]cell
	widths   []int
}

type cell struct {
	// text may include the escape sequences of a color, which width does not count.
	text  string
	width int
}

// Table starts a table for stdout. Without a header it has no header line.
func (t *Terminal) Table(header ...any) *Table {
	return t.newTable(&t.out, header)
}

// NoteTable is like Table, but for stderr.
func (t *Terminal) NoteTable(header ...any) *Table {
	return t.newTable(&t.err, header)
}

func (t *Terminal) newTable(to *stream, header []any) *Table {
	table := &Table{terminal: t, to: to}
	if len(header) > 0 {
		table.Row(header...)
	}
	return table
}

// Row adds a row. Cells are formatted with %v, and may be Colored.
func (t *Table) Row(values ...any) {
	row := make([]cell, len(values))
	for i, value := range values {
		const noColor = false
		row[i] = cell{
			text:  sprintf(t.to.color, "%v", value),
			width: utf8.RuneCountInString(sprintf(noColor, "%v", value)),
		}
		if i == len(t.widths) {
			t.widths = append(t.widths, 0)
		}
		if row[i].width <= maxAlignedWidth {
			t.widths[i] = max(t.widths[i], row[i].width)
		}
	}
	t.rows = append(t.rows, row)
}

// KeepColumnIf removes the column with this header unless keep is set. Call it after the last row was added.
func (t *Table) KeepColumnIf(header string, keep bool) {
	column := slices.IndexFunc(t.rows[0], func(c cell) bool { return c.text == header })
	if keep || column < 0 {
		return
	}
	t.widths = slices.Delete(t.widths, column, column+1)
	for i := range t.rows {
		t.rows[i] = slices.Delete(t.rows[i], column, column+1)
	}
}

// Reserve sets the minimum widths of the first columns, so that a table that is printed in parts stays aligned. Call it
// after the header was added.
func (t *Table) Reserve(widths ...int) {
	for i, width := range widths {
		t.widths[i] = max(t.widths[i], width)
	}
}

// Print prints the rows that were added since the last call.
func (t *Table) Print() {
	const gap = 3
	for _, row := range t.rows {
		var line strings.Builder
		for i, c := range row {
			line.WriteString(c.text)
			if i < len(row)-1 {
				line.WriteString(strings.Repeat(" ", max(t.widths[i]-c.width, 0)+gap))
			}
		}
		_ = t.terminal.write(t.to, strings.TrimRight(line.String(), " ")+"\n")
	}
	t.rows = nil
}
