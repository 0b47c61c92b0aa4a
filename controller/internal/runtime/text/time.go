package text

import "time"

// Time formats a time in RFC 3339 and UTC, to the second.
func Time(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// ExactTime is like Time, but keeps the fraction of a second, so that a user can pass the result as a recovery target.
func ExactTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// ReadableTime formats a time for a summary or a report: "2026-11-19 14:02:00 UTC".
func ReadableTime(t time.Time) string { return t.UTC().Format(time.DateTime + " UTC") }

// Date formats the day of a time in UTC.
func Date(t time.Time) string { return t.UTC().Format(time.DateOnly) }
