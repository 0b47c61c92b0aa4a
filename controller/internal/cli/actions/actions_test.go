package actions

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

var scheme = api.NewScheme()

func fakeCluster(objects ...client.Object) client.WithWatch {
	return fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).Build()
}

// execute runs a command in namespace ns, and returns all its output.
func execute(t *testing.T, c client.WithWatch, stdin io.Reader, args string) (output string, code int) {
	t.Helper()
	return executeWith(t, c, stdin, args, func(*command.Env) {})
}

// executeWith is like execute, but lets the test change the command's environment.
func executeWith(
	t *testing.T, c client.WithWatch, stdin io.Reader, args string, configure func(*command.Env),
) (output string, code int) {
	t.Helper()
	var out strings.Builder
	env := command.NewEnv(terminal.New(stdin, &out, &out))
	configure(env)
	env.Client = func() (client.WithWatch, error) { return c, nil }
	*env.Flags.Namespace = "ns"
	root := &cobra.Command{SilenceUsage: true, SilenceErrors: true}
	root.AddCommand(Commands(env)...)
	root.SetArgs(strings.Fields(args))
	root.SetOut(&out)
	root.SetErr(&out)
	err := root.ExecuteContext(t.Context())
	if err != nil && err.Error() != "" {
		root.PrintErrln("Error:", err)
	}
	return out.String(), command.ExitCode(err)
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "ns", Name: name} }

func etcd(name string) corev1.TypedLocalObjectReference {
	return corev1.TypedLocalObjectReference{Kind: "Etcd", Name: name}
}

func TestBackupChoosesTheClass(t *testing.T) {
	class := func(name, kind string) client.Object {
		return &backupsv1alpha1.BackupClass{Name: name, Spec: backupsv1alpha1.BackupClassSpec{
			Strategies: []backupsv1alpha1.BackupClassStrategy{
				{Application: backupsv1alpha1.ApplicationSelector{Kind: kind}, StrategyRef: backupstrategy.StrategyRef("s")},
			},
		}}
	}
	plan := func(app, class string) client.Object {
		return &backupsv1alpha1.Plan{ObjectMeta: named(class), Spec: backupsv1alpha1.PlanSpec{ApplicationRef: etcd(app), BackupClassName: class}}
	}
	job := func(class string, hour int, backup *corev1.LocalObjectReference) client.Object {
		j := &backupsv1alpha1.BackupJob{ObjectMeta: named(class)}
		j.CreationTimestamp = metav1.Date(2030, 1, 1, hour, 0, 0, 0, time.UTC)
		j.Spec.ApplicationRef = etcd("etcd")
		j.Spec.BackupClassName = class
		j.Status.BackupRef = backup
		return j
	}
	stored := &corev1.LocalObjectReference{Name: "stored"}
	tenant := interceptor.Funcs{
		Get: func(context.Context, client.WithWatch, client.ObjectKey, client.Object, ...client.GetOption) error {
			return apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no"))
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if _, ok := list.(*backupsv1alpha1.BackupClassList); ok {
				return apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no"))
			}
			return c.List(ctx, list, opts...)
		},
	}
	for _, c := range []struct {
		objects []client.Object
		as      interceptor.Funcs
		code    int
		want    string
	}{
		{[]client.Object{plan("etcd", "a"), plan("other", "b"), job("c", 1, stored)}, tenant, 0, "BackupClass a (as in its Plan)"},
		{[]client.Object{job("a", 2, stored), job("b", 1, stored), job("c", 3, nil)}, tenant, 0, "BackupClass a (as in its last backup)"},
		{[]client.Object{class("a", "Etcd"), class("b", "Postgres")}, interceptor.Funcs{}, 0, "BackupClass a."},
		{[]client.Object{class("a", "Etcd"), class("b", "Etcd")}, interceptor.Funcs{}, command.ExitUsage, "a, b. Select one with --class"},
		{[]client.Object{plan("etcd", "a"), plan("etcd", "b")}, tenant, command.ExitUsage, "a, b. Select one with --class"},
		{[]client.Object{class("a", "Etcd")}, tenant, command.ExitUsage, "Ask an administrator for the name"},
		{[]client.Object{plan("etcd", "gone")}, interceptor.Funcs{}, command.ExitNotFound, `BackupClass "gone" does not exist`},
		{nil, interceptor.Funcs{}, command.ExitNotFound, "no BackupClass backs up etcds"},
	} {
		cluster := fakeCluster(c.objects...)
		output, code := execute(t, interceptor.NewClient(cluster, c.as), nil, "backup --etcd etcd --name new")
		require.Equal(t, c.code, code, output)
		require.Contains(t, output, c.want)
		err := cluster.Get(t.Context(), client.ObjectKey{Namespace: "ns", Name: "new"}, &backupsv1alpha1.BackupJob{})
		require.Equal(t, c.code == 0, err == nil, output)
	}
}

func proposed(requestType opsv1alpha1.Type, reason, message string) *opsv1alpha1.EtcdOpsRequest {
	r := &opsv1alpha1.EtcdOpsRequest{ObjectMeta: named("r")}
	r.Labels = map[string]string{opsv1alpha1.LabelEdited: "etcd"}
	r.Spec.Type = requestType
	r.Spec.ClusterRef.Name = "etcd"
	r.Status = opsv1alpha1.EtcdOpsRequestStatus{
		Phase: opsv1alpha1.Proposed, Message: message, Conditions: []metav1.Condition{{Type: "Ready", Reason: reason}},
	}
	return r
}

func recovery(member, others string) *opsv1alpha1.EtcdOpsRequest {
	r := proposed(opsv1alpha1.RecoverFromQuorumLoss, opsv1alpha1.ReasonProposed,
		"would recreate the cluster from member "+member+", the most up to date, at revision 7 (raft index 9); "+others)
	r.Status.Proposal = &opsv1alpha1.Proposal{Summary: r.Status.Message, Member: member, Revision: 7}
	return r
}

func current(t *testing.T, c client.Client) *opsv1alpha1.EtcdOpsRequest {
	t.Helper()
	r := &opsv1alpha1.EtcdOpsRequest{}
	require.NoError(t, c.Get(t.Context(), client.ObjectKey{Namespace: "ns", Name: "r"}, r))
	return r
}

func TestApproveWaitsUntilTheVolumesAreRead(t *testing.T) {
	reading := proposed(opsv1alpha1.RecoverFromQuorumLoss, opsv1alpha1.ReasonReadingVolumes, "reading")
	reading.Status.Phase = opsv1alpha1.Pending
	c := interceptor.NewClient(fakeCluster(reading), interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
			if err := c.Get(ctx, key, o); err != nil {
				return err
			}
			if r := current(t, c); r.Status.Phase == opsv1alpha1.Pending { // the controller finishes after the first read
				r.Status = recovery("m", "").Status
				return c.Update(ctx, r)
			}
			return nil
		},
	})
	output, code := execute(t, c, strings.NewReader(""), "ops approve r --yes --member m --wait=false")
	require.Zero(t, code, output)
	require.Contains(t, output, "Waiting until the controller has read")
	require.Equal(t, "m", current(t, c).Spec.Member)
}

func TestApproveAsksBeforeWhatCannotBeUndone(t *testing.T) {
	rolling := proposed(opsv1alpha1.Reconfigure, opsv1alpha1.ReasonProposed, "would roll out")
	upgrade := proposed(opsv1alpha1.UpdateVersion, opsv1alpha1.ReasonVersionNotRestorable, "cannot be undone")
	migration := proposed(opsv1alpha1.StorageMigration, opsv1alpha1.ReasonProposed, "would recreate")
	denied := proposed(opsv1alpha1.Reconfigure, opsv1alpha1.ReasonDowntimeNotAllowed, "this request would be denied now")
	for _, c := range []struct {
		request      *opsv1alpha1.EtcdOpsRequest
		flags, stdin string
		code         int
	}{
		{rolling, "", "", 0},
		{rolling, "--member m", "", command.ExitUsage},
		{denied, "--yes", "", command.ExitFailed},
		{upgrade, "", "", command.ExitError},
		{upgrade, "", "ns/etcd\n", 0},
		{migration, "", "y\n", command.ExitError},
		{migration, "", "ns/etcd\n", 0},
		{migration, "--yes", "", 0},
		{recovery("m", ""), "", "ns/etcd\n", command.ExitError},
		{recovery("m", ""), "--yes", "m\n", command.ExitUsage},
		{recovery("m", ""), "--yes --member other", "", command.ExitFailed},
		{recovery("m", ""), "--yes --member m", "", 0},
		{recovery("m", ""), "", "m\n", 0},
	} {
		cluster := fakeCluster(c.request.DeepCopy())
		output, code := execute(t, cluster, strings.NewReader(c.stdin), "ops approve r --wait=false "+c.flags)
		require.Equal(t, c.code, code, "%s %s: %s", c.flags, c.stdin, output)
		require.Contains(t, output, c.request.Status.Message)
		after := current(t, cluster)
		require.Equal(t, c.code != 0, after.AwaitsApproval(), output)
		require.Contains(t, []string{"", "m", "ns/etcd"}, after.Spec.Member+after.Spec.Confirm)
	}
}

// slowTypist lets something happen while the prompt is shown.
type slowTypist struct {
	meanwhile func()
	line      string
}

func (s slowTypist) Read(p []byte) (int, error) {
	s.meanwhile()
	return copy(p, s.line), nil
}

func TestApproveWritesOnlyToWhatWasShown(t *testing.T) {
	upgrade := func(to string) *opsv1alpha1.EtcdOpsRequest {
		return proposed(opsv1alpha1.UpdateVersion, opsv1alpha1.ReasonVersionNotRestorable, "would roll out "+to)
	}
	for name, c := range map[string]struct {
		shown, later *opsv1alpha1.EtcdOpsRequest
		typed        string
		approved     bool
	}{
		"another version":                {upgrade("3.7.0"), upgrade("3.8.0"), "ns/etcd\n", false},
		"another survivor":               {recovery("m", ""), recovery("n", ""), "m\n", false},
		"another error of a lost member": {recovery("m", "exit code 1"), recovery("m", "back-off"), "m\n", true},
	} {
		cluster := fakeCluster(c.shown)
		change := func() {
			r := current(t, cluster)
			r.Status = c.later.Status
			require.NoError(t, cluster.Update(t.Context(), r))
		}
		output, code := execute(t, cluster, slowTypist{change, c.typed}, "ops approve r --wait=false")
		require.Equal(t, c.approved, code == 0, "%s: %s", name, output)
		require.Equal(t, c.approved, !current(t, cluster).AwaitsApproval(), name)
		require.Equal(t, !c.approved, strings.Contains(output, "has changed since it was shown"), output)
	}
}

func TestRestoreRefusesBadInputBeforeItCreatesAnything(t *testing.T) {
	cluster := fakeCluster(
		&backupsv1alpha1.Backup{ObjectMeta: named("b"), Spec: backupsv1alpha1.BackupSpec{ApplicationRef: etcd("etcd")}},
		&backupsv1alpha1.Backup{ObjectMeta: named("other-kind")}, &backupsv1alpha1.RestoreJob{ObjectMeta: named("taken")})
	for args, want := range map[string]int{
		"missing": command.ExitNotFound, "other-kind": command.ExitUsage, "plan/b": command.ExitUsage, "b --name taken": command.ExitUsage,
		"b --name Not_Valid": command.ExitUsage, "b --control-plane=": command.ExitUsage, "b --dry-run --skip-dry-run": command.ExitUsage,
		"b --skip-dry-run": command.ExitError,
	} {
		output, code := execute(t, cluster, strings.NewReader(""), "restore "+args)
		require.Equal(t, want, code, "%s: %s", args, output)
	}
	jobs := &backupsv1alpha1.RestoreJobList{}
	require.NoError(t, cluster.List(t.Context(), jobs))
	require.Len(t, jobs.Items, 1)
}

func TestCompletion(t *testing.T) {
	done := proposed(opsv1alpha1.Restart, "", "")
	done.Name = "done"
	done.Status.Phase = opsv1alpha1.Successful
	waiting := proposed(opsv1alpha1.Restart, opsv1alpha1.ReasonProposed, "")
	cluster := fakeCluster(waiting, done, &backupsv1alpha1.Backup{ObjectMeta: named("b1")})
	for typed, want := range map[string]string{
		"why back": "backupjob/\nbackup/\nbackupmirror/\n", "why etcdops/d": "etcdops/done\n", "follow etcdops d": "done\n",
		"follow backup/": "", "restore b": "b1\n", "ops approve r": "r\n", "ops approve d": "",
	} {
		output, _ := execute(t, cluster, nil, cobra.ShellCompRequestCmd+" "+typed)
		suggestions, _, _ := strings.Cut(output, ":")
		require.Equal(t, want, suggestions, typed)
	}
}

func TestControlPlanesAreCompletedOnlyForTheirOwnEtcd(t *testing.T) {
	old := &backupsv1alpha1.Backup{ObjectMeta: named("old")}
	listing := &backupsv1alpha1.Backup{ObjectMeta: named("listing")}
	old.Spec.ApplicationRef = etcd("etcd")
	listed := backupstrategy.ControlPlanes{{Namespace: "ns", Name: "deleted"}, {Namespace: "ns", Name: "$(x)\ny"}}
	listing.Spec.DriverMetadata = map[string]string{backupsv1alpha1.MetadataControlPlanes: listed.Encode()}
	objects := []client.Object{old, listing}
	for namespace, home := range map[string]string{"ns": "ns-child", "other": "other"} {
		store := &kamajiv1alpha1.DataStore{Name: namespace}
		store.Spec.Driver = kamajiv1alpha1.DriverEtcd
		store.Spec.Endpoints = []string{"etcd." + namespace + ".svc:2379"}
		controlPlane := &kamajiv1alpha1.TenantControlPlane{Namespace: home, Name: "prod"}
		controlPlane.Spec.DataStore = namespace
		objects = append(objects, store, controlPlane)
	}
	for backup, want := range map[string]string{"": "ns-child/prod\n", "old": "ns-child/prod\n", "backup/listing": "ns/deleted\n"} {
		output, _ := execute(t, fakeCluster(objects...), nil, cobra.ShellCompRequestCmd+" restore "+backup+" --control-plane=")
		suggestions, _, _ := strings.Cut(output, ":")
		require.Equal(t, want, suggestions, backup)
	}
}

func TestAMissingPermissionIsReportedBeforeTheConfirmation(t *testing.T) {
	forbidden := apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no"))
	backup := &backupsv1alpha1.Backup{ObjectMeta: named("b"), Spec: backupsv1alpha1.BackupSpec{ApplicationRef: etcd("etcd")}}
	reader := interceptor.NewClient(fakeCluster(backup, recovery("m", "")), interceptor.Funcs{
		Create: func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error { return forbidden },
		Patch: func(context.Context, client.WithWatch, client.Object, client.Patch, ...client.PatchOption) error {
			return forbidden
		},
	})
	for _, args := range []string{"ops approve r", "restore b --skip-dry-run"} {
		output, code := execute(t, reader, strings.NewReader(""), args)
		require.Equal(t, command.ExitForbidden, code, output)
		require.NotContains(t, output, "to continue")
	}
}

func TestCompactTakesARevision(t *testing.T) {
	cluster := fakeCluster()
	for revision, want := range map[string]int{"0": command.ExitUsage, "-1": command.ExitUsage, "7": command.ExitOK} {
		output, code := execute(t, cluster, nil, "ops compact --etcd etcd --name r --wait=false --revision="+revision)
		require.Equal(t, want, code, output)
	}
	spec := current(t, cluster).Spec
	require.Equal(t, []any{opsv1alpha1.Compact, int64(7)}, []any{spec.Type, spec.Revision})
}

func TestSeveralRequestsAreApprovedTogetherOrNotAtAll(t *testing.T) {
	for _, c := range []struct {
		reason, stdin string
		code          int
	}{
		{opsv1alpha1.ReasonProposed, "", command.ExitOK},
		{opsv1alpha1.ReasonVersionNotRestorable, "ns/etcd\n", command.ExitOK},
		{opsv1alpha1.ReasonVersionNotRestorable, "no\n", command.ExitError},
		{opsv1alpha1.ReasonDowntimeNotAllowed, "", command.ExitFailed},
	} {
		second := proposed(opsv1alpha1.UpdateVersion, c.reason, "")
		second.Name = "s"
		cluster := fakeCluster(proposed(opsv1alpha1.Reconfigure, opsv1alpha1.ReasonProposed, ""), second)
		listed, _ := execute(t, cluster, nil, "ops list")
		require.Equal(t, c.code != command.ExitFailed, strings.Contains(listed, "ops approve r s -n ns"), listed)
		output, code := execute(t, cluster, strings.NewReader(c.stdin), "ops approve r s r --wait=false")
		require.Equal(t, c.code, code, output)
		require.NoError(t, cluster.Get(t.Context(), client.ObjectKeyFromObject(second), second))
		require.Equal(t, []bool{code != 0, code != 0}, []bool{current(t, cluster).AwaitsApproval(), second.AwaitsApproval()}, output)
	}
}
