package cron

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func parsed(t *testing.T, expression string) Schedule {
	t.Helper()
	s, err := Parse(backupsv1alpha1.PlanSchedule{Cron: expression})
	require.NoError(t, err)
	return s
}

// Covers both daylight saving changes in two time zones.
func TestDailyScheduleRunsOncePerLocalDay(t *testing.T) {
	for zone, changes := range map[string][]time.Time{
		"Europe/Berlin":       {time.Date(2026, 3, 29, 0, 0, 0, 0, time.UTC), time.Date(2026, 10, 25, 0, 0, 0, 0, time.UTC)},
		"America/Los_Angeles": {time.Date(2026, 3, 8, 0, 0, 0, 0, time.UTC), time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)},
	} {
		location, err := time.LoadLocation(zone)
		require.NoError(t, err)
		for _, change := range changes {
			for _, clock := range []string{"0 0", "30 0", "0 1", "30 1", "0 2", "30 2", "0 3", "30 3", "0 12", "59 23"} {
				s := parsed(t, "CRON_TZ="+zone+" "+clock+" * * *")
				var days []string
				from := time.Date(change.Year(), change.Month(), change.Day()-2, 0, 0, 0, 0, location)
				for tick := s.After(from.Add(-time.Nanosecond)); tick.Before(from.AddDate(0, 0, 5)); tick = s.After(tick) {
					days = append(days, tick.In(location).Format(time.DateOnly))
				}
				var want []string
				for i := range 5 {
					want = append(want, from.AddDate(0, 0, i).Format(time.DateOnly))
				}
				require.Equal(t, want, days, "%s %s", zone, clock)
			}
		}
	}
}

func TestRunsDuringADaylightSavingChange(t *testing.T) {
	for _, c := range []struct{ cron, from, want string }{
		{"CRON_TZ=Europe/Berlin 30 2 * * *", "2026-03-28T12:00:00Z", "2026-03-29T01:30:00Z"}, // 3:30, as there is no 2:30
		{"TZ=Europe/Berlin 30 2 * * *", "2026-10-24T12:00:00Z", "2026-10-25T00:30:00Z"},      // the first 2:30 of two
		{"CRON_TZ=America/Los_Angeles 30 2 * * *", "2026-03-07T12:00:00Z", "2026-03-08T10:30:00Z"},
		{"CRON_TZ=America/Los_Angeles 30 1 * * *", "2026-10-31T12:00:00Z", "2026-11-01T08:30:00Z"},
		{"CRON_TZ=Europe/Berlin 0 * * * *", "2026-10-25T00:00:00Z", "2026-10-25T01:00:00Z"}, // every elapsed hour
		{"CRON_TZ=Europe/Berlin 0 * * * *", "2026-03-29T00:00:00Z", "2026-03-29T01:00:00Z"},
		{"CRON_TZ=Europe/Berlin 0,30 2,3 * * *", "2026-03-29T00:59:00Z", "2026-03-29T01:00:00Z"}, // 2:00 and 3:00 coincide
		{"CRON_TZ=Europe/Berlin 0,30 2,3 * * *", "2026-03-29T01:00:00Z", "2026-03-29T01:30:00Z"},
		{"CRON_TZ=Asia/Kolkata 0 2 1 * *", "2026-03-29T00:00:00Z", "2026-03-31T20:30:00Z"},
		{"30 2 * * *", "2026-03-28T12:00:00Z", "2026-03-29T02:30:00Z"},
	} {
		from, err := time.Parse(time.RFC3339, c.from)
		require.NoError(t, err)
		require.Equal(t, c.want, parsed(t, c.cron).After(from).Format(time.RFC3339), "%s after %s", c.cron, c.from)
	}
}

func TestInvalidTimeZonesAreRejected(t *testing.T) {
	for _, expression := range []string{
		"CRON_TZ=Europe/Bärlin 0 2 * * *", "TZ= 0 2 * * *", "TZ=", "CRON_TZ=Local 0 2 * * *", "CRON_TZ=../etc/passwd 0 2 * * *",
	} {
		_, err := Parse(backupsv1alpha1.PlanSchedule{Cron: expression})
		require.ErrorContains(t, err, "is not a time zone", expression)
	}
}
