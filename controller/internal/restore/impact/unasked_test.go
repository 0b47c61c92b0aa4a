package impact

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// restoreJob returns a job for the Backup "good". options is its spec.options without the braces.
func restoreJob(options string) *backupsv1alpha1.RestoreJob {
	job := &backupsv1alpha1.RestoreJob{Namespace: "ns"}
	job.Spec.BackupRef.Name = "good"
	job.Spec.Options = &runtime.RawExtension{Raw: []byte("{" + options + "}")}
	return job
}

func TestEvidenceOfADeletionPurgesAPrefixAfterALossOfData(t *testing.T) {
	for name, c := range map[string]struct {
		change          func(*afterBackup)
		purged, unowned bool
	}{
		"an empty etcd":       {change: func(*afterBackup) {}, purged: true},
		"no member responds":  {change: func(b *afterBackup) { b.findings.VacantRoots, b.findings.LiveError = nil, "down" }, purged: true},
		"no evidence":         {change: func(b *afterBackup) { b.findings.DeletedUIDs = nil }, unowned: true},
		"etcd has its data":   {change: func(b *afterBackup) { b.findings.VacantRoots = nil }, unowned: true},
		"included":            {change: func(b *afterBackup) { b.cp.IncludeControlPlanes = []string{"ns/a"} }},
		"a namesake":          {change: func(b *afterBackup) { b.add("a", "here") }},
		"a safety snapshot":   {change: func(b *afterBackup) { b.cp.Origin.SafetySnapshot = true }},
		"the command recover": {change: func(b *afterBackup) { b.cp.Guards.Neighbors = false }},
	} {
		b := newAfterBackup()
		b.cp.PreviousLineage = "next"
		b.findings.DeletedUIDs = []string{"old"}
		c.change(b)
		require.Equal(t, c.purged, len(b.survey().Purgeable()) == 1, name)
		require.Equal(t, c.unowned, len(b.survey().Unowned()) == 1, name)
	}
}

func TestNodesAreAtRiskOnlyWhereALiveRestoreIsPossible(t *testing.T) {
	atRisk := func(change func(*afterBackup)) []string {
		b := newAfterBackup()
		b.add("a", "here").UID = "old"
		change(b)
		return b.survey().NodesAtRisk([]string{"a/worker", "other/worker"}).Names
	}
	require.Equal(t, []string{"worker (ns/a)"}, atRisk(func(*afterBackup) {}))

	for name, change := range map[string]func(*afterBackup){
		"allowed":                     func(b *afterBackup) { b.cp.AllowNodeRemoval = true },
		"half restored in the Backup": func(b *afterBackup) { b.cp.Origin.ControlPlanes[0].HalfRestored = true },
		"migrating":                   func(b *afterBackup) { b.all[0].Status.Storage.DataStoreName = "elsewhere" },
		"a loss of data":              func(b *afterBackup) { b.cp.PreviousLineage = "next" },
		"deleted":                     func(b *afterBackup) { b.all = nil },
	} {
		require.Empty(t, atRisk(change), name)
	}
}

func TestARestoreOfASharedEtcdNamesTheCommandForAControlPlaneWithANewPrefix(t *testing.T) {
	const command = `"kubectl cozy-etcd restore good -n ns --to=latest --control-plane=ns/a --from-prefix=/a/"`
	for name, c := range map[string]struct {
		prefix  string
		skipped []string
	}{
		"all control planes": {prefix: checkpoint.RootPrefix, skipped: []string{"/a/"}},
		"the old prefix":     {prefix: "/a/"},
		"Replace":            {},
	} {
		b := newAfterBackup()
		b.cp.Prefix = c.prefix
		b.cp.IncludeControlPlanes = []string{"ns/a"}
		b.add("new", "here").Name = "a"
		b.add("b", "here").UID = "neighbor"
		b.cp.Origin.ControlPlanes = append(b.cp.Origin.ControlPlanes, checkpoint.OriginControlPlane{Name: "ns/b", UID: "neighbor", Schema: "b"})
		b.findings.Roots = []string{"a", "b"}
		job := restoreJob(`"recoveryTime":"latest","includeControlPlanes":["ns/a"],"dryRun":true`)

		review := NewSurvey(job, &b.cp, &b.findings, []string{"here"}, b.all).Review(database.Facts{})

		require.Nil(t, review.Refusal, name)
		require.Equal(t, c.skipped, review.Skipped, name)
		require.Contains(t, strings.Join(checkpoint.Texts(review.Warnings), "\n"), command, name)
	}
}
