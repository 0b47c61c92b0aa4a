package artifact

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

func TestBumpExceedsEveryKnownRevision(t *testing.T) {
	for name, r := range map[string]Revisions{
		"live":               {Snapshot: 100, Live: []int64{900, 950, 949}, Quorum: true},
		"high water":         {Snapshot: 100, Live: []int64{900}, HighWater: 5_000_000, Quorum: true},
		"no member responds": {Snapshot: 100},
		"no quorum":          {Snapshot: 100, Live: []int64{900}},
		"snapshot is ahead":  {Snapshot: 100, Live: []int64{7}, Quorum: true},
		"very high":          {Snapshot: 1, Live: []int64{math.MaxInt64/2 + 5}},
		"empty":              {},
	} {
		bump := Bump(r)
		highest := max(r.Snapshot, r.HighWater)
		for _, l := range r.Live {
			highest = max(highest, l)
		}
		require.Positive(t, bump, name)
		slack := r.Snapshot + bump - highest
		require.GreaterOrEqual(t, slack, int64(million), name)
		if !r.Quorum && highest < math.MaxInt64/2 {
			require.GreaterOrEqual(t, slack, int64(1_000*million), name)
		}
		require.Less(t, slack, int64(math.MaxInt64/4), name)
	}
}

func TestFit(t *testing.T) {
	snapshot := database.Facts{ClusterVersion: "3.6.0", StorageVersion: "3.6.0", InUseBytes: 500 << 20}
	target := Target{Version: "3.6.11", QuotaBytes: 1 << 30, VolumeBytes: 4 << 30}
	type change struct {
		facts  func(*database.Facts)
		target func(*Target)
		size   int64
	}
	largeQuota := func(t *Target) { t.QuotaBytes = 8 << 30 }
	cases := []struct {
		name   string
		change change
		reason string
		want   string
	}{
		{"fits", change{}, "", ""},
		{
			"older minor", change{
				facts: func(f *database.Facts) {
					f.StorageVersion = ""
					f.ClusterVersion = "3.5.0"
				},
			}, backupsv1alpha1.ReasonVersionUnsupported, "spec.options.allowOtherMinor",
		},
		{
			"older minor, allowed", change{
				facts: func(f *database.Facts) {
					f.StorageVersion = ""
					f.ClusterVersion = "3.5.0"
				}, target: func(t *Target) { t.AllowMinor = true },
			}, "", "",
		},
		{
			"two minors older, allowed", change{
				facts: func(f *database.Facts) {
					f.StorageVersion = ""
					f.ClusterVersion = "3.4.0"
				}, target: func(t *Target) { t.AllowMinor = true },
			}, backupsv1alpha1.ReasonVersionUnsupported, "restore it onto 3.4 elsewhere",
		},
		{
			"3.6 onto 3.5", change{
				target: func(t *Target) {
					t.Version = "3.5.35"
				},
			}, backupsv1alpha1.ReasonVersionUnsupported, "older etcd",
		},
		{
			"3.6 onto 3.5, allowed", change{
				target: func(t *Target) {
					t.Version = "3.5.35"
					t.AllowMinor = true
				},
			}, "", "",
		},
		{
			"3.7 onto 3.5, allowed", change{
				facts: func(f *database.Facts) { f.StorageVersion = "3.7.0" },
				target: func(t *Target) {
					t.Version = "3.5.35"
					t.AllowMinor = true
				},
			}, backupsv1alpha1.ReasonVersionUnsupported, "one minor version at a time",
		},
		{
			"unknown version", change{
				facts: func(f *database.Facts) {
					f.StorageVersion = ""
					f.ClusterVersion = ""
				},
			}, backupsv1alpha1.ReasonVersionUnsupported, "does not record",
		},
		{
			"unknown version, allowed", change{
				facts: func(f *database.Facts) {
					f.StorageVersion = ""
					f.ClusterVersion = ""
				}, target: func(t *Target) { t.AllowMinor = true },
			}, "", "",
		},
		{"v in front", change{target: func(t *Target) { t.Version = "v3.6.11" }}, "", ""},
		{"nonsense", change{target: func(t *Target) { t.Version = "latest" }}, backupsv1alpha1.ReasonVersionUnsupported, "latest"},
		{"larger than the quota", change{size: 1 << 30}, backupsv1alpha1.ReasonQuotaTooSmall, "1073741824"},
		{
			"as large as the default quota", change{
				size: 2 << 30, target: func(t *Target) {
					t.QuotaBytes = 0
					t.VolumeBytes = 8 << 30
				},
			}, backupsv1alpha1.ReasonQuotaTooSmall, "2147483648",
		},
		{"volume", change{size: 2 << 30, target: largeQuota}, backupsv1alpha1.ReasonVolumeTooSmall, "4294967296"},
		{
			"volume that the log and the file system fill up", change{
				size: 5000 << 20, target: func(t *Target) {
					t.QuotaBytes = 8 << 30
					t.VolumeBytes = 10 << 30
				},
			}, backupsv1alpha1.ReasonVolumeTooSmall, "raise it to 11Gi",
		},
		{"volume that is just enough", change{size: 4600 << 20, target: func(t *Target) {
			t.QuotaBytes = 8 << 30
			t.VolumeBytes = 10 << 30
		}}, "", ""},
		{"volume of which ext4 reserves 5%", change{size: 1866 << 20, target: largeQuota}, backupsv1alpha1.ReasonVolumeTooSmall, "to 5Gi"},
		{"volume unknown", change{size: 2 << 30, target: func(t *Target) {
			t.QuotaBytes = 8 << 30
			t.VolumeBytes = 0
		}}, "", ""},
		{"auth by certificates alone", change{facts: func(f *database.Facts) { f.Auth.Enabled = true }}, "", ""},
		{"auth off, spec on", change{target: func(t *Target) { t.AuthEnabled = true }}, backupsv1alpha1.ReasonAuthMismatch, "spec.auth is on"},
		{"corrupt", change{facts: func(f *database.Facts) {
			f.Alarms = []database.Alarm{{MemberID: "a1", Type: "NOSPACE"}, {MemberID: "b2", Type: "CORRUPT"}}
		}}, backupsv1alpha1.ReasonCorruptAlarm, "member b2"},
		{"full", change{facts: func(f *database.Facts) { f.Alarms = []database.Alarm{{MemberID: "a1", Type: "NOSPACE"}} }}, "", ""},
		{
			"auth on both", change{
				facts: func(f *database.Facts) { f.Auth.Enabled = true }, target: func(t *Target) { t.AuthEnabled = true },
			}, "", "",
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			f := snapshot
			to := target
			size := int64(500 << 20)
			if tc.change.facts != nil {
				tc.change.facts(&f)
			}
			if tc.change.target != nil {
				tc.change.target(&to)
			}
			if tc.change.size != 0 {
				size = tc.change.size
			}
			err := Fit(f, size, to)
			if tc.reason == "" {
				require.NoError(t, err)
				return
			}
			require.Equal(t, tc.reason, fault.ReasonOf(err, ""))
			require.Equal(t, fault.Terminal, fault.ClassOf(err))
			require.ErrorContains(t, err, tc.want)
		})
	}
}

// Free pages that stay in the copy count against the quota as well.
func TestPreparedBytes(t *testing.T) {
	const mib = 1 << 20
	require.EqualValues(t, 1938*mib, PreparedBytes(2056*mib, 1938*mib), "118 MiB decide whether it fits a quota of 2 GiB")
	require.EqualValues(t, 2056*mib, PreparedBytes(2056*mib, 2050*mib))
	require.EqualValues(t, 0, PreparedBytes(0, 0))
	require.Error(t, Fit(database.Facts{StorageVersion: "3.6.0"}, PreparedBytes(2056*mib, 2050*mib), Target{
		Version: "3.6.11", QuotaBytes: 2048 * mib,
	}))
}

func TestNextMinor(t *testing.T) {
	require.True(t, isNextMinor("3.9", "3.10"))
	require.False(t, isNextMinor("2.9", "3.10"))
}

func TestPreparedKeys(t *testing.T) {
	for original, want := range map[string]string{
		"ns/etcd/snap-1.db": "ns/etcd/snap-1.prepared-u1.db", "x.db": "x.prepared-u1.db", "/odd//a": "/odd//a.prepared-u1.db",
	} {
		require.Equal(t, want, PreparedKey(original, "u1"))
		uid, ok := PreparedFor(want)
		require.True(t, ok)
		require.Equal(t, "u1", uid)
	}
	for _, other := range []string{"ns/etcd/snap.db", "a.prepared-.db", "a.prepared-u1/x.db", "a.prepared-u1"} {
		_, ok := PreparedFor(other)
		require.False(t, ok, other)
	}
}
