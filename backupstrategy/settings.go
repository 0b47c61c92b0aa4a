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

// setting is a value, and the parameter or annotation that it came from.
type setting struct{ value, from string }

// settingParsers maps the names of a family's settings, without the prefix, to their parsers.
type settingParsers map[string]func(string) error

// parseSettings parses the parameters and annotations of one family. A family is the settings whose names share a
// prefix, such as "retention.". Annotations take precedence.
// An unknown name is an error, because it may be a misspelled rule.
func parseSettings(family string, parameters, annotations map[string]string, known settingParsers) error {
	// The mistake may be in the prefix itself. So the name that was probably meant decides which family reports it.
	for _, mistake := range slices.Concat(spelling.Parameters(parameters), spelling.Annotations(annotations)) {
		if strings.HasPrefix(mistake.Meant, family) {
			return errors.New(mistake.Message)
		}
	}

	settings := collectSettings(family, parameters, annotations)
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		s := settings[name]
		parse := known[strings.TrimPrefix(name, family)]
		if parse == nil {
			validNames := family + strings.Join(slices.Sorted(maps.Keys(known)), ", "+family)
			return fmt.Errorf("%s is unknown: valid names are %s", s.from, validNames)
		}
		if err := parse(strings.TrimSpace(s.value)); err != nil {
			return fmt.Errorf("%s is %q: %w", s.from, s.value, err)
		}
	}
	return nil
}

// collectSettings returns the settings of a family by their full names. An annotation replaces the parameter of the
// same name.
func collectSettings(family string, parameters, annotations map[string]string) map[string]setting {
	settings := map[string]setting{}
	for name, value := range parameters {
		if strings.HasPrefix(name, family) {
			settings[name] = setting{value: value, from: fmt.Sprintf("parameter %q of the BackupClass", name)}
		}
	}

	for key, value := range annotations {
		name, ours := strings.CutPrefix(key, spelling.Prefix)
		if ours && strings.HasPrefix(name, family) {
			settings[name] = setting{value: value, from: fmt.Sprintf("annotation %q", key)}
		}
	}
	return settings
}

var errNotWholeNumber = errors.New("write a whole number, such as 7, or 0 to disable the rule")

// intSetting parses a number that is not negative.
func intSetting(to *int) func(string) error {
	return func(text string) error {
		n, err := strconv.Atoi(text)
		if err != nil {
			return errNotWholeNumber
		}
		if n < 0 {
			return errNotWholeNumber
		}
		*to = n
		return nil
	}
}

// durationSetting parses durations such as 30d, 12w or 36h. The minimum catches an "m" that was meant as months.
func durationSetting(to *time.Duration, minimum time.Duration) func(string) error {
	return func(text string) error {
		d, ok := spelling.Duration(text)
		if !ok {
			return fmt.Errorf("write a number and its unit, such as 30d, 12w or 36h (months are not supported), " +
				"or 0 to disable the rule")
		}
		if d != 0 && d < minimum {
			return fmt.Errorf("it must be at least %s (m means minutes), or 0 to disable the rule",
				model.Duration(minimum))
		}
		*to = d
		return nil
	}
}

func boolSetting(to *bool) func(string) error {
	return func(text string) error {
		b, ok := spelling.Bool(text)
		if !ok {
			return fmt.Errorf("write true or false")
		}
		*to = b
		return nil
	}
}

// Schedule spreads out the runs of Plans. The zero value has no effect.
type Schedule struct {
	// Window is the period over which runs that are due at the same time are spread.
	Window time.Duration
	// CatchUp is how late a run may still start if no controller was running when it was due.
	CatchUp time.Duration
	// MaxRunning is the maximum number of concurrent snapshots per store.
	MaxRunning int
}

// ParseSchedule reads the settings from the parameters of a BackupClass entry and the annotations of a Plan, which take
// precedence.
func ParseSchedule(parameters, annotations map[string]string) (Schedule, error) {
	var s Schedule
	err := parseSettings("schedule.", parameters, annotations, settingParsers{
		"window":     durationSetting(&s.Window, time.Minute),
		"catchUp":    durationSetting(&s.CatchUp, time.Minute),
		"maxRunning": intSetting(&s.MaxRunning),
	})
	if err != nil {
		return Schedule{}, err
	}
	return s, nil
}
