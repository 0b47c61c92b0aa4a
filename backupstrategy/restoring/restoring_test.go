package restoring

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMethodRequiresEntriesToAgree(t *testing.T) {
	for _, c := range []struct {
		entries []string
		want    string
	}{
		{nil, ""}, {[]string{""}, ""}, {[]string{" Live "}, "Live"}, {[]string{"Live", "live"}, "live"},
		{[]string{"Live", ""}, ""}, {[]string{"", "Live"}, ""}, {[]string{"Live", "Replace"}, ""},
	} {
		var entries []map[string]string
		for _, method := range c.entries {
			entries = append(entries, map[string]string{ParameterMethod: method, "bucket": "b"})
		}
		require.Equal(t, c.want, Method(entries), "%q", c.entries)
	}
}

func TestAMisspelledLiveDefaultDoesNotFallBackToReplace(t *testing.T) {
	for _, name := range []string{"Restore.method", "restore.methd", "restore.mode"} {
		require.Equal(t, "misspelled as "+name, Method([]map[string]string{{ParameterMethod: "Live"}, {name: "live"}}))
		require.Empty(t, Method([]map[string]string{{name: "Replace"}}))
	}
	require.Empty(t, Method([]map[string]string{{"installation": "live"}}), "a parameter of a template")
}

func TestCheck(t *testing.T) {
	require.NoError(t, Check(map[string]string{ParameterMethod: "live", "bucket": "b"}))
	require.ErrorContains(t, Check(map[string]string{ParameterMethod: "Lvie"}),
		`"restore.method" of the BackupClass is "Lvie": use Replace or Live`)
	require.ErrorContains(t, Check(map[string]string{"restore.mode": "Live"}), "the only valid name is restore.method")
}
