package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// tenantAfterErasure has Backups of each kind around the clean Backup last-night.
func tenantAfterErasure() *fleettest.Tenant {
	type backup = backupsv1alpha1.Backup
	a := fleettest.NewTenant("a")
	add := func(name string, hoursOlder int) *backup {
		b := a.Backup.DeepCopy()
		b.Name = name
		b.UID = types.UID("uid-" + name)
		b.Spec.TakenAt.Time = b.Spec.TakenAt.Add(-time.Duration(hoursOlder) * time.Hour)
		a.Others = append(a.Others, b)
		return b
	}
	add("newer", -1).Status.Conditions = nil
	add("same-second", 0)
	add("pinned", 1).Annotations = map[string]string{backupsv1alpha1.AnnotationRemove: "false"}
	add("safety", 2).Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor] = "restore-1"
	add("one-plane", 3).Spec.DriverMetadata[backupsv1alpha1.MetadataOnlyPrefix] = "/prod/"
	add("earlier-lineage", 4).Spec.DriverMetadata[backupsv1alpha1.MetadataLineage] = "lost"
	add("failed", 5).Status.Phase = backupsv1alpha1.BackupFailed
	add("misplaced", 6).Status.Conditions = []metav1.Condition{
		{Type: backupsv1alpha1.ConditionStored, Status: metav1.ConditionUnknown, Reason: backupsv1alpha1.ReasonStrategyNotFound},
	}
	add("of-other", 7).Spec.ApplicationRef.Name = "other"
	for _, source := range []string{"pinned", "newer"} {
		reference := builder.Backup("dev", "to-"+source).Of(backupsv1alpha1.KubernetesApplicationKind, "prod").Ready().Build()
		reference.Labels = map[string]string{
			backupsv1alpha1.LabelSourceNamespace: "a", backupsv1alpha1.LabelSourceUID: "uid-" + source,
		}
		a.Others = append(a.Others, reference)
	}
	return a
}

func TestBackupsBeforeListsAllOlderOnesOfThatEtcd(t *testing.T) {
	const older = "same-second pinned safety one-plane earlier-lineage failed misplaced"
	table := listOf(t, tenantAfterErasure(), "backups --before last-night")
	require.Regexp(t, `\na etcd - pinned Manual .* keep: `, table)
	require.Regexp(t, `\ndev - prod to-pinned .* keep: as long as the etcd's Backup`, table)
	require.Contains(t, table, "kubectl annotate backups.backups.cozystack.io "+older+
		" --overwrite cozy-etcd.io/remove=true cozy-etcd.io/remove-by- -n a ")
	require.NotRegexp(t, "newer|of-other|last-night|Warning", table)

	names := listOf(t, tenantAfterErasure(), "backups --before backup/last-night -o name")
	require.Equal(t, strings.Fields(older), strings.Fields(strings.ReplaceAll(names, "backups.backups.cozystack.io/", "")))

	var list struct{ Items, References []struct{ Name string } }
	require.NoError(t, json.Unmarshal([]byte(listOf(t, tenantAfterErasure(), "backups --before last-night -o json")), &list))
	require.Len(t, list.Items, 7)
	require.Equal(t, "[{to-pinned}]", fmt.Sprint(list.References))

	require.Contains(t, listOf(t, tenantAfterErasure(), "backups --before newer"), "newer is not verified yet")
	require.Equal(t, "No Backup of a/other is older than of-other.", listOf(t, tenantAfterErasure(), "backups --before of-other"))
}

func TestBackupsBeforeNeedsABackupThatReplacesTheOlderOnes(t *testing.T) {
	for args, code := range map[string]int{
		"--before=":                        command.ExitUsage,
		"--before missing":                 command.ExitNotFound,
		"--before one-plane":               command.ExitUsage,
		"--before safety":                  command.ExitFailed,
		"--before misplaced":               command.ExitFailed,
		"--before failed":                  command.ExitFailed,
		"--before last-night --etcd other": command.ExitUsage,
		"--before last-night -A":           command.ExitUsage,
	} {
		var out strings.Builder
		env := offline(&out)
		env.Client = func() (client.WithWatch, error) { return fleettest.Builder(tenantAfterErasure()).Build(), nil }
		all := strings.Fields("backups -o name -n a --kubeconfig " + os.DevNull + " " + args)
		assert.Equal(t, code, Run(t.Context(), env, all), "%s: %s", args, &out)
		assert.NotContains(t, out.String(), "backups.cozystack.io/", args)
	}
}
