package moment

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// now is 14:12:00.5 UTC, for a user in Tokyo.
var now = time.Date(2026, 12, 24, 23, 12, 0, 5e8, time.FixedZone("JST", 9*3600))

func TestSpellingsOfOneTime(t *testing.T) {
	for _, s := range []string{
		"2026-12-24T14:02:00Z", "2026-12-24t14:02z", "2026-12-24T15:02:00+01:00", "2026-12-24 14:02 UTC", " 2026-12-24  14:02:00 utc ",
		"2026-12-24 09:02 -05", "2026-12-24 19:32:00+0530", "2026-12-24 15:02 Europe/Berlin", "2026-12-24 23:02 local", "14:02Z",
		"today 14:02 UTC", "yesterday 03:02 +13:00 ", "2026-12-24 15:02:00 +0100 CET", "Thu, 24 Dec 2026 15:02:00 +0100",
		"Thu Dec 24 14:02:00 UTC 2026", "2026/12/24 14:02 GMT", "@1798120920",
		"10m ago", "10 minutes ago", "10 Mins Ago", "9m60s ago", "a minute and 540 seconds ago", "-10m", "10m",
	} {
		want := "2026-12-24T14:02:00Z"
		if s[0] == 'y' { // it is already the 25th there
			want = "2026-12-23T14:02:00Z"
		}
		target, err := Parse(s, now)
		if assert.NoError(t, err) {
			assert.Equal(t, want, text.ExactTime(target.Time), s)
		}
	}
	target, err := Parse("Latest", now)
	require.NoError(t, err)
	require.True(t, target.Latest)
}

func TestNothingIsGuessed(t *testing.T) {
	for s, want := range map[string]string{
		"2026-12-24T14:02:00": `no time zone. Write "2026-12-24T14:02:00 UTC"`, "14:02": "no time zone", "14:02 CST": "ambiguous time zone",
		"14:02 CET": "ambiguous time zone", "2:02 PM": "ambiguous time zone", "2:02 PM UTC": "not a time", "14:02 Mars/Olympus": "unknown",
		"2026-10-25 02:30 Europe/Berlin": "2026-10-25T00:30:00Z or 2026-10-25T01:30:00Z", "2026-03-29 02:30 Europe/Berlin": "did not occur",
		"15:02 UTC": "in the future", "2026-12-24": "not a time", "01/02/2026 14:02 UTC": "not a time", "2026-02-30 14:02 UTC": "not a time",
		"25:00 UTC": "not a time", "": "or latest", "12345": "not a time", "+10m": "not a time", "0": "not a time", "1 month ago": "not a time",
		"99999999999 days ago": "not a time", "0001-01-02T00:00:00Z": "before any Backup",
	} {
		_, err := Parse(s, now)
		assert.ErrorContains(t, err, want, s)
	}
}

func TestAPrintedTimeParsesToItself(t *testing.T) {
	exact := now.Add(-time.Hour + 123)
	parsed, err := ParseTime(text.ExactTime(exact), now)
	require.NoError(t, err)
	require.True(t, parsed.Equal(exact))
	require.Equal(t, "2026-12-24T13:12:00.500000123Z (UTC; 2026-12-24 22:12:00 +09:00 local time, 59m ago)", Describe(exact, now))
}
