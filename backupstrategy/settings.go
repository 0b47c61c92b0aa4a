package backupstrategy

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// setting is what a class row or a Plan says, and where.
type setting struct{ value, from string }

// readers take the values of a family of parameters, by their names.
type readers map[string]func(string) error

// readFamily reads all parameters of a class row whose names begin with the family's, such as "retention.". A Plan's annotations come before them. A name that nobody
// knows is an error: it may be a rule with a slip in it.
func readFamily(family string, parameters, annotations map[string]string, known readers) error {
	for _, mistake := range slices.Concat(spelling.Parameters(parameters), spelling.Annotations(annotations)) {
		if strings.HasPrefix(mistake.Meant, family) {
			return errors.New(mistake.Message)
		}
	}
	settings := map[string]setting{}
	for name, value := range parameters {
		if strings.HasPrefix(name, family) {
			settings[name] = setting{value, fmt.Sprintf("parameter %q of the BackupClass", name)}
		}
	}
	for key, value := range annotations {
		if name, ours := strings.CutPrefix(key, spelling.Prefix); ours && strings.HasPrefix(name, family) {
			settings[name] = setting{value, fmt.Sprintf("annotation %q", key)}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		read, s := known[strings.TrimPrefix(name, family)], settings[name]
		if read == nil {
			return fmt.Errorf("%s is not known: there are %s", s.from, family+strings.Join(slices.Sorted(maps.Keys(known)), ", "+family))
		}
		if err := read(strings.TrimSpace(s.value)); err != nil {
			return fmt.Errorf("%s is %q: %w", s.from, s.value, err)
		}
	}
	return nil
}

func number(to *int) func(string) error {
	return func(text string) error {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 {
			return fmt.Errorf("write a whole number, such as 7, or 0 for no such rule")
		}
		*to = n
		return nil
	}
}

// span reads times as people write them: 30d, 12w, 36h. One below the least is refused, as m means minutes.
func span(to *time.Duration, least time.Duration) func(string) error {
	return func(text string) error {
		d, ok := spelling.Duration(text)
		if !ok {
			return fmt.Errorf("write a number and its unit, such as 30d, 12w or 36h (months are not supported), or 0 for no such rule")
		}
		if d != 0 && d < least {
			return fmt.Errorf("it must be %s at least (m means minutes), or 0 for no such rule", model.Duration(least))
		}
		*to = d
		return nil
	}
}

func yes(to *bool) func(string) error {
	return func(text string) error {
		b, ok := spelling.Bool(text)
		if !ok {
			return fmt.Errorf("write true or false")
		}
		*to = b
		return nil
	}
}
