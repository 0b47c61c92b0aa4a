package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// minSharers is how many commands must have the same flag for the page to list it only once.
const minSharers = 3

// topics name the paragraphs that several help texts repeat, by their first words.
var topics = []struct{ title, start string }{
	{"Sources", "A source is the name of a Backup"},
	{"Times", "--at takes the place of a source"},
	{"Namespaces", "-n is the tenant's namespace"},
}

// shared is what the page says once for several commands.
type shared struct {
	// flagRows has a row by its flag's name. If commands describe a flag differently, it is the most frequent row.
	flagRows map[string]string
	// paragraphs has the text of each topic by its title.
	paragraphs map[string]string
}

func findShared(commands []*cobra.Command) shared {
	s := shared{flagRows: map[string]string{}, paragraphs: map[string]string{}}
	uses := map[string]int{}
	for _, cmd := range commands {
		for _, flag := range flagsOf(cmd) {
			row := flagRow(flag)
			uses[row]++
			if uses[row] >= minSharers && uses[row] > uses[s.flagRows[flag.Name]] {
				s.flagRows[flag.Name] = row
			}
		}
		for paragraph := range strings.SplitSeq(cmd.Long, "\n\n") {
			for _, topic := range topics {
				if strings.HasPrefix(paragraph, topic.start) {
					s.paragraphs[topic.title] = paragraph
				}
			}
		}
	}
	return s
}

// shorten replaces the shared paragraphs of a description with links.
func (s shared) shorten(description string) string {
	paragraphs := strings.Split(description, "\n\n")
	var links []string
	for _, topic := range topics {
		if i := slices.Index(paragraphs, s.paragraphs[topic.title]); i >= 0 {
			paragraphs = slices.Delete(paragraphs, i, i+1)
			links = append(links, fmt.Sprintf("[%[1]s](#%[1]s)", strings.ToLower(topic.title)))
		}
	}
	if len(links) > 0 {
		paragraphs = append(paragraphs, "See also: "+strings.Join(links, ", ")+".")
	}
	return strings.Join(paragraphs, "\n\n")
}

func (s shared) sections() string {
	var text strings.Builder
	text.WriteString("\n## Shared flags\n" + flagTable)
	for _, name := range slices.Sorted(maps.Keys(s.flagRows)) {
		text.WriteString(s.flagRows[name])
	}
	for _, topic := range topics {
		if paragraph, found := s.paragraphs[topic.title]; found {
			fmt.Fprintf(&text, "\n## %s\n\n%s\n", topic.title, markdownEscaper.Replace(paragraph))
		}
	}
	return text.String()
}
