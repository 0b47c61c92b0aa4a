package verificationpolicy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPolicy(t *testing.T) {
	p, err := PolicyOf(nil)
	require.NoError(t, err)
	require.Equal(t, Policy{Level: "Restorable", Sample: 100, TestRestoreEvery: 24 * time.Hour}, p)
	require.True(t, p.Wants("Verified"))

	p, err = PolicyOf(map[string]string{
		ParameterLevel: " verified", ParameterSample: "10 %", ParameterVerifyEvery: "7d", ParameterTestRestoreEvery: "0",
	})
	require.NoError(t, err)
	require.Equal(t, Policy{Level: "Verified", Sample: 10, VerifyEvery: 7 * 24 * time.Hour}, p)
	require.True(t, p.Wants("Stored"))
	require.False(t, p.Wants("Restorable"))

	p, err = PolicyOf(map[string]string{ParameterLevel: "all", ParameterSample: "101", ParameterVerifyEvery: "5s", ParameterTestRestoreEvery: "-1h"})
	for _, name := range []string{ParameterLevel, ParameterSample, ParameterVerifyEvery, ParameterTestRestoreEvery} {
		require.ErrorContains(t, err, name)
	}
	require.Equal(t, "Restorable", p.Level, "an invalid parameter keeps its default")
}
