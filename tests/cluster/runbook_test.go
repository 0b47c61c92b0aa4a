package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

const (
	incidentsPage = "docs/guides/incidents.md"
	isolationPage = "docs/guides/isolation.md"
	recoveryPage  = "docs/guides/disaster-recovery.md"
	undeletePage  = "docs/guides/undelete.md"
	uninstallPage = "docs/guides/uninstall.md"
)

// TestRunbooks causes common incidents, and repairs each with the commands of the manual.
func TestRunbooks(t *testing.T) {
	t.Run("database-full", testRunbookForAFullDatabase)
	t.Run("out-of-memory", testRunbookForOOMKills)
	t.Run("quorum-lost", testRunbookForALostQuorum)
	t.Run("key-leaked", testRunbookForALeakedKey)
	t.Run("namespace-deleted", testRunbookForADeletedNamespace)
	t.Run("permission-denied", testRunbookForADeniedUser)
	t.Run("uninstalled", testRunbookForAnUninstall)
	t.Run("cluster-lost", testRunbookForALostCluster)
}

// runbook is a repair from the manual.
type runbook struct {
	blocks []string
	// step is a regular expression for a part of the blocks without which the repair must fail.
	step string
	// symptom is a regular expression for what the commands print, or repaired returns, without the step.
	symptom string
	// repaired returns an error while the incident lasts.
	repaired func(context.Context) error
}

// selfHealingTime is how long an incident gets to end without the step.
const selfHealingTime = 20 * time.Second

// follow pastes the runbook twice. Without its step, the incident must last, which shows that the check can fail.
// The whole runbook must then end it. follow returns the output of the second attempt.
func (sh *shell) follow(r runbook) string {
	t := sh.t
	t.Helper()
	sh.followWithoutStep(r)

	start := time.Now()
	output := sh.paste(r.blocks...)
	eventually(t, "the repair", r.repaired)
	t.Logf("RESULT: the repair took %s", time.Since(start).Round(time.Second))
	return output
}

// followWithoutStep requires that the incident outlasts the rest of the runbook.
func (sh *shell) followWithoutStep(r runbook) {
	t := sh.t
	t.Helper()
	script := strings.Join(r.blocks, "\n")
	step := regexp.MustCompile(r.step)
	require.Regexp(t, step, script, "the page has lost the step")

	output, _ := sh.try(step.ReplaceAllString(script, ""))
	lasting := poll.Within(t.Context(), func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		return r.repaired(ctx)
	}, selfHealingTime, time.Second)
	require.Error(t, lasting, "the incident has ended without the step %s", step)
	require.Regexp(t, r.symptom, output+lasting.Error())
	t.Logf("without the step, the incident lasts: %v", lasting)
}

// installSmall installs one member with a small volume.
func (c *cluster) installSmall(t *testing.T, values map[string]any) *tenant {
	all := map[string]any{"replicas": 1, "size": "512Mi"}
	maps.Copy(all, values)
	return c.installLight(t, all)
}

// The kept entry is written before an incident, and must exist after its repair.
const (
	keptName  = "note"
	keptValue = "before the incident"
)

// intact returns an error unless all members are ready, and each has the kept entry and accepts a write.
func (tn *tenant) intact(ctx context.Context) error {
	if err := tn.healthy(ctx); err != nil {
		return err
	}
	pods, err := tn.memberPods(ctx)
	for _, pod := range pods {
		err = errors.Join(err, tn.onMember(ctx, pod.Name, func(etcd *clientv3.Client) error {
			if _, err := etcd.Put(ctx, "probe", pod.Name); err != nil {
				return err
			}
			got, err := etcd.Get(ctx, keptName)
			if err != nil {
				return err
			}
			return unless(len(got.Kvs) == 1 && string(got.Kvs[0].Value) == keptValue, "%s has %v", pod.Name, got.Kvs)
		}))
	}
	return err
}

// membersHaveMemory returns an error unless each member's Pod has this limit.
func (tn *tenant) membersHaveMemory(ctx context.Context, want string) error {
	pods, err := tn.memberPods(ctx)
	var limits []string
	for _, pod := range pods {
		limits = append(limits, pod.Spec.Containers[0].Resources.Limits.Memory().String())
	}
	if slices.ContainsFunc(limits, func(limit string) bool { return limit != want }) {
		return errors.Join(err, fmt.Errorf("the members have %s of memory", limits))
	}
	return err
}
