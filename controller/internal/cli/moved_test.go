package cli

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

// moveWithLogs has the old etcd's base at 02:00, and the new etcd's at 10:00.
func moveWithLogs() *fleettest.Move {
	m := fleettest.NewMove()
	m.Old.Log(backupsv1alpha1.ReasonChangeLogCurrent, 0)
	m.New.Backup.Spec.TakenAt.Time = fleettest.Now.Add(-2 * time.Hour)
	fleettest.List(m.New.Backup, m.Plane)
	m.New.Log(backupsv1alpha1.ReasonChangeLogCurrent, 0)
	m.New.Others = nil
	return m
}

// refusedWith runs a command against a fake controller that fails each RestoreJob for a reason.
func refusedWith(t *testing.T, c client.WithWatch, reason string, code int, args string) string {
	t.Helper()
	c = interceptor.NewClient(c, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, options ...client.CreateOption) error {
			job := o.(*backupsv1alpha1.RestoreJob)
			job.Status.Phase = backupsv1alpha1.RestoreJobFailed
			job.Status.Message = "refused"
			job.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: reason, Message: "refused"}}
			return c.Create(ctx, job, options...)
		},
	})
	var out strings.Builder
	env := offline(&out)
	env.Now = func() time.Time { return fleettest.Now }
	env.Client = func() (client.WithWatch, error) { return c, nil }
	assert.Equal(t, code, Run(t.Context(), env, strings.Fields(args+" --kubeconfig "+os.DevNull)), "%s: %s", args, &out)
	return strings.ReplaceAll(out.String(), " --kubeconfig "+os.DevNull, "")
}

func TestARestoreAcrossAMovePrintsTheCommandsThatWork(t *testing.T) {
	const (
		invalid  = backupsv1alpha1.ReasonOptionsInvalid
		notFound = backupsv1alpha1.ReasonSelectionNotFound
		onOld    = " --control-plane acme/prod --etcd etcd -n old"
		onNew    = " --control-plane acme/prod --etcd etcd -n new"
		to       = " --control-plane prod --to 2026-11-20T05:00:00Z"
		later    = "backups --etcd etcd -n new"
		undelete = "undelete cm/settings -N shop --backup BACKUP" + onNew
		history  = "history cm/settings -N shop" + onOld
	)
	atTime := []string{
		"export --at 2026-11-20T05:00:00Z --file prod-20261120-050000.db" + onOld, "import --file prod-20261120-050000.db" + onNew,
	}
	ofBackup := []string{"export last-night --file prod-20261120-020000.db" + onOld, "import --file prod-20261120-020000.db" + onNew}
	withoutLog := func(m *fleettest.Move) { m.Old.Backup.Annotations = nil; m.Old.Others = m.Old.Others[:2] }
	for _, c := range []struct {
		args, reason string
		code         int
		change       func(*fleettest.Move)
		transfer     []string
		then         []string
	}{
		{"restore -n new --only-namespace shop" + to, "", 3, nil, atTime, []string{"restore BACKUP --only-namespace=shop" + onNew}},
		{"restore -n new" + to, "", 3, withoutLog, ofBackup, []string{"restore BACKUP" + onNew}},
		{"restore -n old" + to, invalid, 2, nil, atTime, []string{"restore BACKUP" + onNew, later}},
		{"restore last-night -n old --control-plane acme/prod --yes", invalid, 2, nil, ofBackup, []string{"restore BACKUP" + onNew, later}},
		{"undelete cm/settings -N shop -n new", notFound, 3, nil, ofBackup, []string{undelete, history}},
		{"undelete cm/settings -N shop -n new", notFound, 3, withoutLog, ofBackup, []string{undelete, "backups --etcd etcd -n old"}},
		{"undelete cm/settings -N shop -n old", invalid, 2, nil, ofBackup, []string{undelete, history, later}},
		{"undelete cm/settings -N shop -n new" + to, "", 3, nil, atTime, []string{undelete}},
	} {
		move := moveWithLogs()
		if c.change != nil {
			c.change(move)
		}
		output := refusedWith(t, move.Builder().Build(), c.reason, c.code, c.args)
		_, advice, found := strings.Cut(output, "Control plane acme/prod has moved from etcd old/etcd to etcd new/etcd.")
		require.True(t, found, "%s: %s", c.args, output)

		var printed []string
		for _, match := range regexp.MustCompile(`(?m)^ +kubectl cozy-etcd (.*)`).FindAllStringSubmatch(advice, -1) {
			printed = append(printed, match[1])
			assert.Empty(t, refusalOf(t, strings.Fields(strings.Replace(match[1], "BACKUP", "imported", 1)), false), match[1])
		}
		assert.Equal(t, append(c.transfer, c.then...), printed, output)
	}
}

func TestARefusalWithAnotherCauseNamesNoMove(t *testing.T) {
	for args, reason := range map[string]string{
		"undelete cm/settings -n new":                                   backupsv1alpha1.ReasonSnapshotFailed,
		"restore -n new --control-plane prod --to 2026-11-20T11:00:00Z": backupsv1alpha1.ReasonPrefixNotFound,
		"restore -n new --control-plane prod --to 2026-01-01T00:00:00Z": "",
		"restore last-night -n old":                                     backupsv1alpha1.ReasonPrefixNotFound,
	} {
		assert.NotContains(t, refusedWith(t, moveWithLogs().Builder().Build(), reason, command.ExitFailed, args), "acme/prod has", args)
	}
}

func TestARefusalSaysThatAControlPlaneWasDeletedOnlyIfThatIsKnown(t *testing.T) {
	const args = "restore last-night -n old --control-plane prod"
	move := moveWithLogs()
	move.Plane = nil
	c := move.Builder().Build()
	assert.Regexp(t, "acme/prod was deleted.*#bring-back", refusedWith(t, c, backupsv1alpha1.ReasonOptionsInvalid, command.ExitUsage, args))

	asTenant := interceptor.NewClient(c, interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, options ...client.ListOption) error {
			if _, isOfPlanes := list.(*kamajiv1alpha1.TenantControlPlaneList); isOfPlanes {
				return apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("denied"))
			}
			return c.List(ctx, list, options...)
		},
	})
	assert.NotContains(t, refusedWith(t, asTenant, backupsv1alpha1.ReasonOptionsInvalid, command.ExitUsage, args), "acme/prod")
}
