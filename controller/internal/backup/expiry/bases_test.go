package expiry

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

func TestBasesAfterGapsDisplaceNoScheduledBackup(t *testing.T) {
	candidates := nightly(30)
	for _, c := range nightly(30) {
		c.Name, c.TakenAt, c.ExtraBase = c.Name+"-base", c.TakenAt.Add(time.Minute), true
		candidates = append(candidates, c)
	}
	isBase := func(name string) bool { return strings.HasSuffix(name, "-base") }
	for policy, bases := range map[backupstrategy.Retention]int{
		{MaxCount: 3}: 3, {MaxAge: 3 * day}: 3, {Daily: 3}: 3, {Daily: 3, Monthly: 2}: 3, {Weekly: 1}: 1,
	} {
		all := kept(policy, candidates)
		scheduled := slices.DeleteFunc(slices.Clone(all), isBase)
		require.Equal(t, kept(policy, nightly(30)), scheduled, policy.String())
		require.GreaterOrEqual(t, len(all)-len(scheduled), bases, policy.String())
		require.NotContains(t, all, "6-base", policy.String())
	}
}

func TestBaseNamesAreRunsOfThePlanAndDiffer(t *testing.T) {
	first := NextBaseName("nightly", "", now)
	require.Equal(t, fmt.Sprint("nightly-", now.Unix()/60, "-base"), first)
	second := NextBaseName("nightly", first, now)
	require.NotEqual(t, first, second)
	for _, name := range []string{first, second, first + "-again"} {
		require.True(t, IsBaseName(name) && scheduled(name, "nightly", now), name)
	}
}
