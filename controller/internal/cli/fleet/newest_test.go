package fleet_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

// adviceFor returns all problems of a tenant's etcd, as the plugin prints them.
func adviceFor(t *testing.T, a tenant) string {
	t.Helper()
	e := load(t, a)[0]
	var all []string
	for _, problem := range e.Attention {
		all = append(all, e.Describe(problem))
	}
	return strings.Join(all, "\n")
}

func restoreAgo(backup *backupsv1alpha1.Backup, age time.Duration) {
	stored := `{"etcd":"` + timeAgo(age).UTC().Format(time.RFC3339) + `"}`
	metav1.SetMetaDataAnnotation(&backup.ObjectMeta, "cozy-etcd.io/restored-at", stored)
}

func TestTheRestoredBackupIsTheLastGoodOne(t *testing.T) {
	a := fleettest.NewTenant("a")
	a.Cluster = nil
	a.Backup = nil
	restoreAgo(addBackup(a, "monday", "lineage", 9*time.Hour), time.Hour)
	addBackup(a, "tuesday", "lineage", 5*time.Hour)

	require.Equal(t, "monday", load(t, a)[0].LastGoodBackup.Name)
}

func TestAdviceToRestoreALostEtcdNamesItsNewestState(t *testing.T) {
	const lostLineage = "0b7a1f0e-lost"
	addBase := func(a tenant, base changelogstate.Base) {
		backup := addBackup(a, "base", lostLineage, 10*time.Hour)
		base.LogID = "log"
		base.Start = backup.Spec.TakenAt.Time
		backup.Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: base.Annotation()}
	}
	endedAgo := func(age time.Duration, cause string) changelogstate.Base {
		return changelogstate.Base{End: timeAgo(age).Time, EndRevision: 70, Cause: cause}
	}

	losses := map[string]func(tenant){
		"reinstalled": func(a tenant) { a.Cluster.CreationTimestamp = timeAgo(time.Minute) },
		"uninstalled": func(a tenant) { a.Cluster = nil },
		"volume lost": func(a tenant) {
			a.Cluster.UID = lostLineage
			a.Cluster.Spec.Replicas = new(int32(1))
			a.Cluster.Status.ReadyMembers = 0
			a.Cluster.Status.Conditions = nil
		},
	}
	for name, c := range map[string]struct {
		store func(tenant)
		want  string
	}{
		"no log": {
			store: func(a tenant) { addBackup(a, "last", lostLineage, 5*time.Hour) },
			want:  "restore last --method Replace -n a",
		},
		"an open log": {
			store: func(a tenant) { addBase(a, changelogstate.Base{}) },
			want:  "restore base --to latest --method Replace -n a",
		},
		"a log that ends after the last Backup": {
			store: func(a tenant) {
				addBase(a, endedAgo(time.Hour, changelogstate.CauseCompacted))
				addBackup(a, "last", lostLineage, 5*time.Hour)
			},
			want: "restore base --to latest --method Replace -n a",
		},
		"a log that ends before the last Backup": {
			store: func(a tenant) {
				addBase(a, endedAgo(6*time.Hour, changelogstate.CauseCompacted))
				addBackup(a, "last", lostLineage, 5*time.Hour)
			},
			want: "restore last --method Replace -n a",
		},
		"a log with missing segments": {
			store: func(a tenant) { addBase(a, endedAgo(time.Hour, changelogstate.CauseSegmentsMissing)) },
			want:  "use --to latest instead. Run: kubectl cozy-etcd restore base --to-revision 70 --method Replace -n a",
		},
		"a control plane that is gone": {
			store: func(a tenant) {
				addBase(a, changelogstate.Base{})
				base := a.Others[0].(*backupsv1alpha1.Backup)
				base.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = `[{"namespace":"a","name":"prod","uid":"1"}]`
			},
			want: "To get it back, use 'recover --include-control-planes' instead.",
		},
		"a safety snapshot": {
			store: func(a tenant) {
				addBackup(a, "last", lostLineage, 5*time.Hour)
				safety := addBackup(a, "safety", lostLineage, time.Hour)
				safety.Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor] = "job"
			},
			want: "restore last --method Replace -n a",
		},
		"a Backup that was restored": {
			store: func(a tenant) {
				restoreAgo(addBackup(a, "monday", lostLineage, 9*time.Hour), time.Hour)
				addBackup(a, "tuesday", lostLineage, 5*time.Hour)
			},
			want: "restore monday --method Replace -n a",
		},
		"a base that was restored after the end of its log": {
			store: func(a tenant) {
				addBase(a, endedAgo(2*time.Hour, changelogstate.CauseCompacted))
				restoreAgo(a.Others[0].(*backupsv1alpha1.Backup), time.Hour)
			},
			want: "restore base --method Replace -n a",
		},
		"a Backup after a restore": {
			store: func(a tenant) {
				restoreAgo(addBackup(a, "monday", lostLineage, 9*time.Hour), 2*time.Hour)
				addBackup(a, "last", lostLineage, time.Hour)
			},
			want: "restore last --method Replace -n a",
		},
		"an imported Backup": {
			store: func(a tenant) {
				addBackup(a, "last", lostLineage, 5*time.Hour).Labels[backupsv1alpha1.LabelImported] = "true"
			},
			want: "add --to latest. Run: kubectl cozy-etcd restore last",
		},
	} {
		for loss, lose := range losses {
			t.Run(loss+"/"+name, func(t *testing.T) {
				a := fleettest.NewTenant("a")
				a.Backup = nil
				c.store(a)
				lose(a)

				var advice string
				if loss == "volume lost" {
					advice = problemsAfter(t, a, protectionv1alpha1.HealthCheck{Result: protectionv1alpha1.CheckNoQuorum})
				} else {
					advice = adviceFor(t, a)
				}
				require.Contains(t, advice, c.want)
				require.NotContains(t, advice, "backup --wait")
			})
		}
	}
}

func TestAMissingEtcdWithSeveralLineagesLeavesTheChoiceToTheUser(t *testing.T) {
	a := fleettest.NewTenant("a")
	addBackup(a, "empty", "reinstalled", time.Hour)
	a.Cluster = nil

	require.Regexp(t, "several lineages.*--to latest.*Run: kubectl cozy-etcd backups", adviceFor(t, a))
}

func TestAnEtcdThatWasReinstalledTwiceLeavesTheChoiceToTheUser(t *testing.T) {
	a := fleettest.NewTenant("a")
	a.Backup = nil
	a.Cluster.CreationTimestamp = timeAgo(time.Minute)
	addBackup(a, "with-data", "first", 2*time.Hour)
	addBackup(a, "empty", "second", time.Hour)

	require.Regexp(t, "several lineages.*Run: kubectl cozy-etcd backups", adviceFor(t, a))
}
