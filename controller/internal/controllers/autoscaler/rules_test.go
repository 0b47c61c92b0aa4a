package autoscaler

import (
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

func TestMain(m *testing.M) {
	tabletest.Flip(Table)
	os.Exit(m.Run())
}

const mi = mebibyte

// idle is an etcd with 100Mi of a quota of 1Gi on volumes of 3Gi, and 512Mi of memory.
func idle(edits ...func(*Observed)) Observed {
	s := Observed{
		Etcd: "etcd",
		Storage: &Storage{
			Threshold: 80, Step: 50, MaxSize: 20480 * mi, MaxQuota: 8192 * mi, Size: 3072 * mi, Volume: 3072 * mi,
			Quota: 1024 * mi, RunningQuota: 1024 * mi, DB: 100 * mi, InUse: 100 * mi, WAL: 366 * mi,
		},
		Memory: &Memory{Threshold: 80, Step: 50, Max: 4096 * mi, Limit: 512 * mi, Written: 512 * mi, Running: 512 * mi},
	}
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

// withDatabase sets the size of the database in Mi. All of it is in use.
func withDatabase(size int64) func(*Observed) {
	return func(s *Observed) {
		s.Storage.DB = size * mi
		s.Storage.InUse = size * mi
	}
}

// withInUse sets how many Mi of the database are in use. The rest is free pages.
func withInUse(size int64) func(*Observed) {
	return func(s *Observed) { s.Storage.InUse = size * mi }
}

// withVolume sets the requested and the actual size of the volumes in Mi.
func withVolume(size int64) func(*Observed) {
	return func(s *Observed) {
		s.Storage.Size = size * mi
		s.Storage.Volume = size * mi
	}
}

// withQuota sets the requested and the running quota in Mi.
func withQuota(size int64) func(*Observed) {
	return func(s *Observed) {
		s.Storage.Quota = size * mi
		s.Storage.RunningQuota = size * mi
	}
}

func withDefrag(d Defrag) func(*Observed) { return func(s *Observed) { s.Defrag = d } }

func cannotExpand(s *Observed) { s.Storage.NotExpandable = problem("NotExpandable", "no") }
func atMaxQuota(s *Observed)   { s.Storage.MaxQuota = s.Storage.Quota }
func noSpaceAlarm(s *Observed) { s.Storage.NoSpace = true }
func growsFast(s *Observed)    { s.Storage.Rate = mi / 2 }
func oomKilled(s *Observed)    { s.Memory.KilledAtLimit = 512 * mi }
func coolingDown(s *Observed)  { s.Memory.Cooldown = time.Minute }
func memoryRaised(s *Observed) { s.Memory.Limit = 768 * mi }
func quotaRaised(s *Observed)  { s.Storage.Quota = 1344 * mi }

func aboveThreshold(s *Observed) { withDatabase(820)(s) }

func fragmented(s *Observed) {
	aboveThreshold(s)
	withInUse(300)(s)
}

var examples = []struct {
	name     string
	observed Observed
	rule     string
	// newValues are in Mi. They are zero if nothing is recorded.
	newValues values
	// shortage is the reason why the etcd cannot grow.
	shortage string
	// notReady means that the autoscaler does not report Ready, for which Flux waits.
	notReady bool
}{
	{
		name:     "a second autoscaler",
		observed: Observed{Refused: "no"},
		rule:     "Refused",
		notReady: true,
	},
	{
		name:     "no Etcd",
		observed: Observed{EtcdMissing: true},
		rule:     "AwaitEtcd",
		notReady: true,
	},
	{
		name:     "a restore",
		observed: Observed{Suspended: "restore"},
		rule:     "Suspended",
	},
	{
		name:     "no member responds",
		observed: idle(func(s *Observed) { s.Unavailable = true }),
		rule:     "Unavailable",
	},
	{
		name:     "idle",
		observed: idle(),
		rule:     "Watch",
	},
	{
		name:     "just below the threshold",
		observed: idle(withDatabase(819)),
		rule:     "Watch",
	},
	{
		name:     "at the maximum, and not in need",
		observed: idle(atMaxQuota),
		rule:     "Watch",
	},

	{
		name:      "above the threshold",
		observed:  idle(aboveThreshold),
		rule:      "Grow",
		newValues: values{size: 4096, quota: 1552, memory: 512},
	},
	{
		name:      "a large volume",
		observed:  idle(aboveThreshold, withVolume(8192), withQuota(1024)),
		rule:      "Grow",
		newValues: values{size: 8192, quota: 1552, memory: 512},
	},
	{
		name:      "fast growth",
		observed:  idle(withVolume(512), withQuota(64), withDatabase(4), growsFast),
		rule:      "Grow",
		newValues: values{size: 2048, quota: 256, memory: 512},
	},
	{
		name:      "fast growth again",
		observed:  idle(withVolume(1024), withQuota(256), withDatabase(60), growsFast),
		rule:      "Grow",
		newValues: values{size: 2048, quota: 672, memory: 512},
	},
	{
		name:      "an alarm",
		observed:  idle(withDatabase(1024), noSpaceAlarm),
		rule:      "Grow",
		newValues: values{size: 5120, quota: 1920, memory: 512},
	},
	{
		name:      "memory follows the quota",
		observed:  idle(withVolume(9216), withQuota(4096), withDatabase(3300), coolingDown),
		rule:      "Grow",
		newValues: values{size: 14336, quota: 6192, memory: 784},
	},
	{
		name:      "the chart's defaults leave no room to defragment",
		observed:  idle(withVolume(4096), withQuota(3200), withDatabase(1550)),
		rule:      "Grow",
		newValues: values{size: 8192, quota: 3200, memory: 512},
	},
	{
		name:      "the last step",
		observed:  idle(aboveThreshold, func(s *Observed) { s.Storage.MaxSize = 3200 * mi }),
		rule:      "Grow",
		newValues: values{size: 3200, quota: 1251, memory: 512},
	},
	{
		name:      "a fixed volume with room",
		observed:  idle(aboveThreshold, cannotExpand),
		rule:      "Grow",
		newValues: values{size: 3072, quota: 1192, memory: 512},
	},
	{
		name:     "a fixed volume without room",
		observed: idle(withVolume(2432), withQuota(1024), aboveThreshold, cannotExpand),
		rule:     "Limited",
		shortage: "NotExpandable",
	},
	{
		name:     "at maxQuota",
		observed: idle(aboveThreshold, atMaxQuota),
		rule:     "Limited",
		shortage: "AtMaximum",
	},
	{
		name: "fast growth at maxSize",
		observed: idle(withVolume(512), withQuota(64), withDatabase(4), growsFast, func(s *Observed) {
			s.Storage.MaxSize = 512 * mi
		}),
		rule:     "Limited",
		shortage: "AtMaximum",
	},
	{
		name:     "a volume below the quota, with room",
		observed: idle(withVolume(1024), withQuota(2048), withDatabase(390), cannotExpand),
		rule:     "Watch",
	},
	{
		name:     "a fixed volume fills before the quota",
		observed: idle(withVolume(1024), withQuota(2048), withDatabase(520), cannotExpand, atMaxQuota),
		rule:     "Limited",
		shortage: "NotExpandable",
	},
	{
		name: "a volume at maxSize fills before the quota",
		observed: idle(withVolume(1024), withQuota(2048), withDatabase(520), func(s *Observed) {
			s.Storage.MaxSize = 1024 * mi
		}),
		rule:     "Limited",
		shortage: "AtMaximum",
	},
	{
		name:      "a volume fills with free pages",
		observed:  idle(withVolume(1024), withQuota(2048), withDatabase(520), withInUse(10)),
		rule:      "Grow",
		newValues: values{size: 5120, quota: 2048, memory: 512},
	},
	{
		name: "its expansion awaits approval",
		observed: idle(withVolume(1024), withQuota(2048), withDatabase(520), func(s *Observed) {
			s.Storage.Size = 5120 * mi
			s.Blocked = "Manual"
		}),
		rule:     "Limited",
		shortage: "RolloutBlocked",
	},
	{
		name:     "a step in progress",
		observed: idle(aboveThreshold, growsFast, quotaRaised),
		rule:     "AwaitRollout",
	},
	{
		name:     "a step awaits approval",
		observed: idle(aboveThreshold, quotaRaised, func(s *Observed) { s.Blocked = "Manual" }),
		rule:     "Limited",
		shortage: "RolloutBlocked",
	},
	{
		name:     "a member is down",
		observed: idle(aboveThreshold, oomKilled, func(s *Observed) { s.Down = "down" }),
		rule:     "Limited",
		shortage: "MembersUnavailable",
	},
	{
		name: "a volume fills while a member is down",
		observed: idle(withVolume(1024), withQuota(2048), withDatabase(520), withInUse(10), func(s *Observed) {
			s.Down = "down"
		}),
		rule:      "Grow",
		newValues: values{size: 5120, quota: 2048, memory: 512},
	},
	{
		name:     "a single member",
		observed: idle(fragmented, oomKilled, func(s *Observed) { s.CannotRestart = "one" }),
		rule:     "Limited",
		shortage: "CannotRestart",
	},

	{
		name:     "fragmented",
		observed: idle(fragmented),
		rule:     "Defragment",
	},
	{
		name:     "an alarm whose cause is gone",
		observed: idle(noSpaceAlarm),
		rule:     "Defragment",
	},
	{
		name:      "too little would be freed",
		observed:  idle(withDatabase(820), withInUse(700)),
		rule:      "Grow",
		newValues: values{size: 4096, quota: 1552, memory: 512},
	},
	{
		name:      "the copy does not fit",
		observed:  idle(withVolume(1280), withQuota(1024), fragmented),
		rule:      "Grow",
		newValues: values{size: 4096, quota: 1552, memory: 512},
	},
	{
		name:      "fragmented again",
		observed:  idle(fragmented, withDefrag(Defrag{Recent: true, Retry: true})),
		rule:      "Grow",
		newValues: values{size: 4096, quota: 1552, memory: 512},
	},
	{
		name:     "fragmented again at the maximum",
		observed: idle(withDatabase(820), withInUse(700), atMaxQuota, withDefrag(Defrag{Recent: true, Retry: true})),
		rule:     "Defragment",
	},
	{
		name:     "fast growth below the threshold",
		observed: idle(withDatabase(800), withInUse(700), atMaxQuota, growsFast),
		rule:     "Limited",
		shortage: "AtMaximum",
	},
	{
		name:     "a failed defragmentation at the maximum",
		observed: idle(fragmented, atMaxQuota, withDefrag(Defrag{Recent: true})),
		rule:     "Limited",
		shortage: "AtMaximum",
	},
	{
		name:     "defragmenting",
		observed: idle(fragmented, withDefrag(Defrag{OpenRequest: "d"})),
		rule:     "AwaitDefragment",
	},
	{
		name:     "a proposal",
		observed: idle(fragmented, withDefrag(Defrag{OpenRequest: "d", AwaitsApproval: true})),
		rule:     "Limited",
		shortage: "RolloutBlocked",
	},
	{
		name:     "an obsolete proposal",
		observed: idle(withDefrag(Defrag{OpenRequest: "d", AwaitsApproval: true})),
		rule:     "DeleteRequest",
	},
	{
		name:     "an old request",
		observed: idle(withDefrag(Defrag{OldRequest: "d"})),
		rule:     "DeleteRequest",
	},

	{
		name:      "an OOM kill",
		observed:  idle(oomKilled),
		rule:      "Grow",
		newValues: values{size: 3072, quota: 1024, memory: 768},
	},
	{
		name: "all members are OOM-killed",
		observed: idle(oomKilled, func(s *Observed) {
			s.Unavailable = true
			s.Down = "down"
			s.Memory.CrashingAtLimit = 512 * mi
		}),
		rule:      "Grow",
		newValues: values{size: 3072, quota: 1024, memory: 768},
	},
	{
		name: "high usage",
		observed: idle(func(s *Observed) {
			s.Memory.StrainedAtLimit = 512 * mi
			s.Memory.Max = 600 * mi
		}),
		rule:      "Grow",
		newValues: values{size: 3072, quota: 1024, memory: 600},
	},
	{
		name:     "the same OOM kill again",
		observed: idle(oomKilled, memoryRaised),
		rule:     "AwaitRollout",
	},
	{
		name:     "within the cool-down",
		observed: idle(oomKilled, coolingDown),
		rule:     "CoolDown",
	},
	{
		name:      "the new limit kills too",
		observed:  idle(memoryRaised, coolingDown, func(s *Observed) { s.Memory.KilledAtLimit = 768 * mi }),
		rule:      "Grow",
		newValues: values{size: 3072, quota: 1024, memory: 1152},
	},
	{
		name:     "above maxMemory",
		observed: idle(oomKilled, func(s *Observed) { s.Memory.Max = 256 * mi }),
		rule:     "Limited",
		shortage: "AtMaximum",
	},
	{
		name:      "memory was refused",
		observed:  idle(memoryRaised, func(s *Observed) { s.Memory.Failed = true }),
		rule:      "WithdrawMemory",
		newValues: values{size: 3072, quota: 1024, memory: 512},
	},
	{
		name:     "memory was withdrawn",
		observed: idle(oomKilled, coolingDown, func(s *Observed) { s.Memory.Withdrawn = true }),
		rule:     "Limited",
		shortage: "RolloutFailed",
	},
	{
		name:      "storage beside a VerticalPodAutoscaler",
		observed:  idle(aboveThreshold, func(s *Observed) { s.Memory.NotOwned = problem("OwnedByVPA", "") }),
		rule:      "Grow",
		newValues: values{size: 4096, quota: 1552, memory: 0},
	},
}

func TestDecide(t *testing.T) {
	page := tabletest.Page(t, Table)
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			d := Table.Decide(e.observed)
			require.Equal(t, e.rule, d.Rule, d.Message)
			require.NotContains(t, d.Message, "%!")
			require.Contains(t, page, "| "+d.Reason+" |")
			require.Equal(t, e.notReady, d.Verb != statemachine.Succeed)
			var got values
			if v := d.Detail.newValues; v != nil {
				got = values{size: v.size / mi, quota: v.quota / mi, memory: v.memory / mi}
			}
			require.Equal(t, e.newValues, got)
			if e.shortage != "" {
				require.Equal(t, e.shortage, e.observed.shortage().Reason)
			}
		})
	}
}

func TestAStepNeverLowersExceedsOrCrampsAnything(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	some := func() int64 { return 1 + random.Int64N(1<<random.IntN(15)) }
	for range 50_000 {
		s := idle(withVolume(some()), withQuota(some()), withDatabase(some()), withInUse(some()))
		st := s.Storage
		m := s.Memory
		st.MaxSize = some() * mi
		st.MaxQuota = some() * mi
		st.Rate = some() * 100
		st.NoSpace = random.IntN(4) == 0
		st.Threshold = 10 + random.Int64N(86)
		st.Step = 10 + random.Int64N(291)
		m.Max = some() * mi
		m.KilledAtLimit = some() * mi
		if random.IntN(4) == 0 {
			cannotExpand(&s)
		}
		v := s.nextValues()
		within := func(from, to, limit int64) bool { return from <= to && to <= max(from, limit) }
		withinLimits := within(st.Size, v.size, st.MaxSize) &&
			within(st.Quota, v.quota, st.MaxQuota) &&
			within(m.Limit, v.memory, m.Max)
		quotaFits := volumeFor(v.quota) <= v.size && v.quota > st.DB
		raisesQuotaBadly := v.quota > st.Quota && !quotaFits
		growsFixedVolume := st.NotExpandable != nil && v.size != st.Size
		if !withinLimits || raisesQuotaBadly || growsFixedVolume {
			t.Fatalf("%+v for %+v and %+v", v, *st, *m)
		}
	}
}

// Whenever a client starts to write 0.5 MiB/s, the quota of 64Mi is raised within 13 of the 128 seconds. A burst raises nothing.
func TestSteadyGrowthIsNoticedEarly(t *testing.T) {
	noticedAfter := func(start time.Duration, total int64) time.Duration {
		var growth trend
		s := idle(withVolume(512), withQuota(64))
		for now := time.Duration(0); now < 10*time.Minute; now += s.interval() {
			size := mi/10 + min(total, int64(max(0, now-start).Seconds()*mi/2))
			growth.add(time.Unix(1, 0).Add(now), size, 64*mi, 0)
			s.Storage.DB = size
			s.Storage.InUse = size
			s.Storage.Rate = growth.rate
			if s.nextValues().quota > 64*mi {
				return now - start
			}
		}
		return -1
	}
	for start := time.Duration(0); start < 40*time.Second; start += 100 * time.Millisecond {
		require.InDelta(t, 9, noticedAfter(start, 256*mi).Seconds(), 4, "from %s", start)
		require.Negative(t, noticedAfter(start, 2*mi), "from %s", start)
	}
	chartDefaults := idle(withVolume(4096), withQuota(3584))
	require.Equal(t, 217*time.Second, chartDefaults.interval())
}
