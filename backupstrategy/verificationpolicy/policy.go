// Package verificationpolicy parses the BackupClass parameters for verification and test restores. Their names use the
// words "proof" and "drill".
package verificationpolicy

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// Parameters of a BackupClass entry that control verification. A Backup keeps the values that it was created with.
const (
	// ParameterLevel is the verification level: Stored, Verified or Restorable.
	ParameterLevel = "proof.level"
	// ParameterSample is the percentage of Backups to verify.
	ParameterSample = "proof.sample"
	// ParameterVerifyEvery is the interval at which a Backup is verified again; 0 means never.
	ParameterVerifyEvery = "proof.verifyEvery"
	// ParameterTestRestoreEvery is the interval between test restores of an application's newest Backup; 0 means never.
	ParameterTestRestoreEvery = "proof.drillEvery"
)

const (
	defaultTestRestoreInterval = 24 * time.Hour
	minInterval                = time.Minute
)

// Policy defines how Backups are verified.
type Policy struct {
	Level            string        // a value of the verification label
	Sample           int           // percentage of Backups to verify
	VerifyEvery      time.Duration // interval between verifications of a Backup; 0 means only once
	TestRestoreEvery time.Duration // interval between test restores; 0 means never
}

// levels is in ascending order.
var levels = []string{backupsv1alpha1.VerificationStored, backupsv1alpha1.VerificationVerified, backupsv1alpha1.VerificationRestorable}

// Wants reports whether the policy's level is at least the given one.
func (p Policy) Wants(level string) bool {
	return slices.Index(levels, p.Level) >= slices.Index(levels, level)
}

// TestRestores reports whether the policy asks for test restores.
func (p Policy) TestRestores() bool {
	return p.Wants(backupsv1alpha1.VerificationRestorable) && p.TestRestoreEvery > 0
}

// PolicyOf parses the policy. The Policy is usable even with an error: an invalid parameter keeps its default, and the
// error lists it.
func PolicyOf(parameters map[string]string) (Policy, error) {
	p := Policy{Level: backupsv1alpha1.VerificationRestorable, Sample: 100, TestRestoreEvery: defaultTestRestoreInterval}
	var problems []string

	if text := strings.TrimSpace(parameters[ParameterLevel]); text != "" {
		if level, ok := parseLevel(text); ok {
			p.Level = level
		} else {
			problems = append(problems,
				fmt.Sprintf("%s %q: write one of %s", ParameterLevel, text, strings.Join(levels, ", ")))
		}
	}

	if text := strings.TrimSpace(parameters[ParameterSample]); text != "" {
		if percent, ok := parsePercentage(text); ok {
			p.Sample = percent
		} else {
			problems = append(problems, fmt.Sprintf("%s %q: write a percentage from 0 to 100", ParameterSample, text))
		}
	}

	intervals := map[string]*time.Duration{ParameterVerifyEvery: &p.VerifyEvery, ParameterTestRestoreEvery: &p.TestRestoreEvery}
	for name, interval := range intervals {
		text := strings.TrimSpace(parameters[name])
		if text == "" {
			continue
		}
		d, ok := spelling.Duration(text)
		tooShort := d != 0 && d < minInterval
		if !ok || tooShort {
			problems = append(problems,
				fmt.Sprintf("%s %q: write a duration such as 24h or 7d, at least 1m, or 0 for never", name, text))
			continue
		}
		*interval = d
	}

	if len(problems) == 0 {
		return p, nil
	}

	slices.Sort(problems)
	return p, fmt.Errorf("parameters: %s", strings.Join(problems, "; "))
}

// parseLevel returns the level that text names, ignoring case.
func parseLevel(text string) (string, bool) {
	for _, level := range levels {
		if strings.EqualFold(level, text) {
			return level, true
		}
	}
	return "", false
}

// parsePercentage parses a number from 0 to 100, with an optional percent sign.
func parsePercentage(text string) (int, bool) {
	n, err := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(text, "%")))
	if err != nil {
		return 0, false
	}
	return n, n >= 0 && n <= 100
}

// ParametersOf returns the parameters of the BackupClass entry that a Backup was created with.
func ParametersOf(b *backupsv1alpha1.Backup) map[string]string {
	raw := b.Status.UnderlyingResources
	if raw == nil {
		return nil
	}

	var document backupsv1alpha1.UnderlyingSnapshot
	if err := json.Unmarshal(raw.Raw, &document); err != nil {
		return nil
	}
	return document.Parameters
}
