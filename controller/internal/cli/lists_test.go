package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

// listOf runs a command in a tenant's namespace, and returns its output with single spaces.
func listOf(t *testing.T, tenant *fleettest.Tenant, args string) string {
	t.Helper()
	output, code := runOn(t, fleettest.Builder(tenant).Build(), args+" -n a")
	require.Zero(t, code, output)
	return output
}

// runOn runs a command, and returns its output with single spaces.
func runOn(t *testing.T, cluster client.WithWatch, args string) (output string, code int) {
	t.Helper()
	var out strings.Builder
	env := offline(&out)
	env.Client = func() (client.WithWatch, error) { return cluster, nil }
	code = Run(t.Context(), env, strings.Fields(args+" --kubeconfig "+os.DevNull))

	var lines []string
	for line := range strings.Lines(out.String()) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "\n"), code
}

func TestBackupsSaysWhatEachBackupIs(t *testing.T) {
	type backup = backupsv1alpha1.Backup
	a := fleettest.NewTenant("a")
	run := fmt.Sprint("nightly-", a.Backup.Spec.TakenAt.Unix()/60)
	ofPlan := func(b *backup) { b.Spec.PlanRef = &corev1.LocalObjectReference{Name: "nightly"} }
	imported := func(b *backup) { b.Labels[backupsv1alpha1.LabelImported] = "true" }
	for name, change := range map[string]func(*backup){
		run: ofPlan, run + "-base": ofPlan, "own-base": ofPlan, "found": imported,
		"undo": func(b *backup) {
			imported(b)
			b.Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor] = "restore-1"
		},
	} {
		b := a.Backup.DeepCopy()
		b.Name = name
		change(b)
		a.Others = append(a.Others, b)
	}

	table := listOf(t, a, "backups")
	for _, row := range []string{
		"NAME TYPE", run + " Scheduled", run + "-base Base", "own-base Manual", "last-night Manual", "found Imported",
		"undo Safety for restore-1",
	} {
		require.Contains(t, table, row+" ")
	}
	var list struct {
		Items []struct{ Type, SafetyFor string }
	}
	require.NoError(t, json.Unmarshal([]byte(listOf(t, a, "backups -o json")), &list))
	require.Equal(t, "{Safety restore-1}", fmt.Sprint(list.Items[0]))
}

func TestRestoresSaysWhatWasRestoredAndWhoAsked(t *testing.T) {
	a := fleettest.NewTenant("a")
	ofOther := a.Backup.DeepCopy()
	ofOther.Name = "of-other"
	ofOther.Spec.ApplicationRef.Name = "other"
	a.Others = append(a.Others, ofOther)
	add := func(name, backup, options string) *backupsv1alpha1.RestoreJob {
		job := &backupsv1alpha1.RestoreJob{Namespace: "a", Name: name}
		job.CreationTimestamp.Time = fleettest.Now.Add(time.Duration(len(a.Others)) * time.Hour)
		job.Spec.BackupRef.Name = backup
		job.Spec.Options = &runtime.RawExtension{Raw: []byte(options)}
		job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
		a.Others = append(a.Others, job)
		return job
	}
	add("whole", "deleted", `{}`).Annotations = map[string]string{"cozy-etcd.io/created-by": "alice"}
	add("shop", "last-night", `{"controlPlane":"a/prod","onlyNamespaces":["shop"],"recoveryTime":"2026-11-20T11:00:00Z"}`)
	failed := add("undo", "last-night", `{"controlPlane":"a/prod","undelete":"cm/shop/settings"}`)
	failed.Status.Phase = backupsv1alpha1.RestoreJobFailed
	failed.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: "NotDeleted"}}
	add("dry", "last-night", `{"dryRun":true}`)
	add("neighbor", "of-other", `{}`)

	require.Equal(t, `NAME CREATED WHAT FROM RESULT REQUESTED BY
undo 2026-11-20T15:00:00Z undelete configmaps/shop/settings in control plane a/prod last-night Failed (NotDeleted) -
shop 2026-11-20T14:00:00Z all objects in namespace shop of control plane a/prod last-night to 2026-11-20T11:00:00Z Succeeded -
whole 2026-11-20T13:00:00Z the whole etcd deleted Succeeded alice`, listOf(t, a, "restores --etcd etcd"))
	require.Contains(t, listOf(t, a, "restores -o json"), `"requestedBy": "alice"`)
	require.JSONEq(t, `{"items": []}`, listOf(t, fleettest.NewTenant("a"), "restores -o json"))
}
