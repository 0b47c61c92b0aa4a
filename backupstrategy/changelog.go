package backupstrategy

import (
	"errors"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

const (
	defaultFlushInterval = time.Minute
	minFlushInterval     = 10 * time.Second
	maxFlushInterval     = time.Hour
)

// ChangeLog says whether the changes between a Plan's Backups are recorded.
type ChangeLog struct {
	Enabled bool
	// FlushInterval is the longest time that a change waits before it is stored.
	FlushInterval time.Duration
	// Retention is how far back every moment stays restorable. If it is 0, the change log is kept for as long as the
	// Backups that it starts from.
	Retention time.Duration
}

// ParseChangeLog reads the settings from the parameters of a BackupClass entry and the annotations of a Plan, which
// take precedence.
func ParseChangeLog(parameters, annotations map[string]string) (ChangeLog, error) {
	c := ChangeLog{FlushInterval: defaultFlushInterval}
	err := parseSettings("changeLog.", parameters, annotations, settingParsers{
		"enabled":   boolSetting(&c.Enabled),
		"retention": durationSetting(&c.Retention, minRetentionAge),
		"flushInterval": func(text string) error {
			d, ok := spelling.Duration(text)
			inRange := d >= minFlushInterval && d <= maxFlushInterval
			if !ok || !inRange {
				return errors.New("write a duration between 10s and 1h, such as 30s")
			}
			c.FlushInterval = d
			return nil
		},
	})
	if err != nil {
		return ChangeLog{}, err
	}
	return c, nil
}
