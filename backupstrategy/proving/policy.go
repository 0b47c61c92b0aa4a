// Package proving reads from the parameters of a BackupClass how its Backups are proven.
package proving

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

// Parameters of a BackupClass row that say how its Backups are proven. A Backup keeps those that it was made with.
const (
	// ParameterLevel is how far Backups are proven: Stored, Verified or Restorable.
	ParameterLevel = "proof.level"
	// ParameterSample is the part of the Backups that is verified, in percent.
	ParameterSample = "proof.sample"
	// ParameterVerifyEvery is when a Backup is verified again; 0 means never.
	ParameterVerifyEvery = "proof.verifyEvery"
	// ParameterDrillEvery is how often the newest Backup of an application is started; 0 means never.
	ParameterDrillEvery = "proof.drillEvery"
)

const (
	defaultDrillEvery = 24 * time.Hour
	leastEvery        = time.Minute
)

// Policy says how Backups are proven.
type Policy struct {
	Level       string // one of the labels
	Sample      int
	VerifyEvery time.Duration
	DrillEvery  time.Duration
}

// levels in their order.
var levels = []string{backupsv1alpha1.ProofStored, backupsv1alpha1.ProofVerified, backupsv1alpha1.ProofRestorable}

// Wants tells whether Backups are proven as far as that.
func (p Policy) Wants(level string) bool {
	return slices.Index(levels, p.Level) >= slices.Index(levels, level)
}

// PolicyOf reads the policy. What is wrong keeps its default, and is told.
func PolicyOf(parameters map[string]string) (Policy, error) {
	p := Policy{Level: backupsv1alpha1.ProofRestorable, Sample: 100, DrillEvery: defaultDrillEvery}
	var problems []string
	if text := strings.TrimSpace(parameters[ParameterLevel]); text != "" {
		i := slices.IndexFunc(levels, func(l string) bool { return strings.EqualFold(l, text) })
		if i < 0 {
			problems = append(problems, fmt.Sprintf("%s %q: write one of %s", ParameterLevel, text, strings.Join(levels, ", ")))
		} else {
			p.Level = levels[i]
		}
	}
	if text := strings.TrimSpace(parameters[ParameterSample]); text != "" {
		n, err := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(text, "%")))
		if err != nil || n < 0 || n > 100 {
			problems = append(problems, fmt.Sprintf("%s %q: write a percentage from 0 to 100", ParameterSample, text))
		} else {
			p.Sample = n
		}
	}
	for name, every := range map[string]*time.Duration{ParameterVerifyEvery: &p.VerifyEvery, ParameterDrillEvery: &p.DrillEvery} {
		text := strings.TrimSpace(parameters[name])
		if text == "" {
			continue
		}
		d, ok := spelling.Duration(text)
		if !ok || d != 0 && d < leastEvery {
			problems = append(problems, fmt.Sprintf("%s %q: write a time such as 24h or 7d, at least 1m, or 0 for never", name, text))
		} else {
			*every = d
		}
	}
	if len(problems) == 0 {
		return p, nil
	}
	slices.Sort(problems)
	return p, fmt.Errorf("parameters: %s", strings.Join(problems, "; "))
}

// ParametersOf are those of the BackupClass row that a Backup was made with.
func ParametersOf(b *backupsv1alpha1.Backup) map[string]string {
	var document backupsv1alpha1.UnderlyingSnapshot
	if raw := b.Status.UnderlyingResources; raw == nil || json.Unmarshal(raw.Raw, &document) != nil {
		return nil
	}
	return document.Parameters
}
