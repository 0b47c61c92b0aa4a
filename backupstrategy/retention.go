package backupstrategy

import (
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// Retention defines how long Backups are kept. The zero value deletes nothing.
type Retention struct {
	// MaxCount is the number of healthy Backups to keep per Plan, and MaxAge how far back they reach.
	// 0 disables a rule.
	MaxCount int
	MaxAge   time.Duration
	// Daily, Weekly and Monthly keep the newest Backup of that many days, weeks and months, regardless of the rules
	// above.
	Daily, Weekly, Monthly int
	// OthersMaxAge is MaxAge for the Backups without a Plan: manual ones and safety snapshots.
	OthersMaxAge time.Duration
	// DryRun only reports what would be deleted.
	DryRun bool
}

// minRetentionAge keeps a wrong unit from deleting the last day's Backups.
const minRetentionAge = 24 * time.Hour

// ParseRetention reads the rules from the parameters of a BackupClass entry and the annotations of a Plan, which take
// precedence.
func ParseRetention(parameters, annotations map[string]string) (Retention, error) {
	var r Retention
	err := parseSettings("retention.", parameters, annotations, settingParsers{
		"maxCount":     intSetting(&r.MaxCount),
		"maxAge":       durationSetting(&r.MaxAge, minRetentionAge),
		"daily":        intSetting(&r.Daily),
		"weekly":       intSetting(&r.Weekly),
		"monthly":      intSetting(&r.Monthly),
		"othersMaxAge": durationSetting(&r.OthersMaxAge, minRetentionAge),
		"dryRun":       boolSetting(&r.DryRun),
	})
	if err != nil {
		return Retention{}, err // a subset of the rules could delete more than the full set
	}
	return r, nil
}

// OfPlans reports whether any rule applies to Backups that a Plan created.
func (r Retention) OfPlans() bool {
	keptByCount := r.MaxCount + r.Daily + r.Weekly + r.Monthly
	return keptByCount > 0 || r.MaxAge > 0
}

// On reports whether any rule is set.
func (r Retention) On() bool { return r.OfPlans() || r.OthersMaxAge > 0 }

// String lists the rules that are set, always in the same order. It leaves out DryRun, which is a mode and not a rule.
func (r Retention) String() string {
	var rules []string
	addCount := func(name string, n int) {
		if n > 0 {
			rules = append(rules, fmt.Sprintf("%s=%d", name, n))
		}
	}

	addAge := func(name string, d time.Duration) {
		if d > 0 {
			rules = append(rules, fmt.Sprintf("%s=%s", name, model.Duration(d)))
		}
	}

	addCount("maxCount", r.MaxCount)
	addAge("maxAge", r.MaxAge)
	addCount("daily", r.Daily)
	addCount("weekly", r.Weekly)
	addCount("monthly", r.Monthly)
	addAge("othersMaxAge", r.OthersMaxAge)
	return strings.Join(rules, ",")
}
