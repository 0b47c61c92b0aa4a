package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// platform adds a read-only mirror and a fake of Cozystack's API to the fixture. No control plane starts there.
type platform struct {
	*fixture
	// created has "Kind namespace/name spec" for each application and control plane, in order.
	created []string
	// refused is the name of an object that admission refuses.
	refused string
	// onRestore runs when a RestoreJob is created.
	onRestore func(*backupsv1alpha1.RestoreJob)
}

func newPlatform(t testing.TB) *platform {
	p := &platform{fixture: newFixture(t), onRestore: func(*backupsv1alpha1.RestoreJob) {}}
	p.apply(`{apiVersion: v1, kind: Namespace, metadata: {name: tenant-root}}`,
		`{apiVersion: mirror.cozy-etcd.io/v1alpha1, kind: BackupMirror,
		metadata: {name: offsite}, spec: {readOnly: true}}`)
	p.addClass("primary")
	return p
}

func (p *platform) Create(ctx context.Context, o client.Object, opts ...client.CreateOption) error {
	if job, isRestore := o.(*backupsv1alpha1.RestoreJob); isRestore {
		p.onRestore(job)
	}
	u, isUnstructured := o.(*unstructured.Unstructured)
	if !isUnstructured {
		return p.fixture.Create(ctx, o, opts...)
	}

	parent := &corev1.Namespace{}
	if err := p.Get(ctx, client.ObjectKey{Name: u.GetNamespace()}, parent); err != nil {
		return err
	}
	spec, err := json.Marshal(u.Object["spec"])
	require.NoError(p.t, err)
	if schema := planning.SchemaOf(u); schema != "" {
		require.NoError(p.t, unstructured.SetNestedField(u.Object, string(schema), "status", "storage", "setup", "schema"))
	}
	if u.GetName() == p.refused || p.fixture.Create(ctx, u) != nil {
		return errors.New("internal error")
	}
	p.created = append(p.created, u.GetKind()+" "+client.ObjectKeyFromObject(u).String()+" "+string(spec))

	switch u.GetKind() {
	case cozystack.KindTenant:
		inherited := map[string]string{cozystack.LabelNamespaceEtcd: parent.Labels[cozystack.LabelNamespaceEtcd]}
		return p.Create(ctx, &corev1.Namespace{Name: namespaceOf(u), Labels: inherited})
	case cozystack.KindEtcd:
		p.startEtcd(u.GetNamespace())
	}
	return nil
}

// Patch assigns a Tenant's namespace to its own etcd, once the Tenant enables that.
func (p *platform) Patch(ctx context.Context, o client.Object, patch client.Patch, opts ...client.PatchOption) error {
	err := p.fixture.Patch(ctx, o, patch, opts...)
	if err != nil || o.GetObjectKind().GroupVersionKind().Kind != cozystack.KindTenant {
		return err
	}
	namespace := &corev1.Namespace{}
	require.NoError(p.t, p.Get(ctx, client.ObjectKey{Name: namespaceOf(o)}, namespace))
	namespace.Labels[cozystack.LabelNamespaceEtcd] = namespace.Name
	return p.Update(ctx, namespace)
}

func namespaceOf(tenant client.Object) string {
	return strings.TrimSuffix(tenant.GetNamespace(), "-root") + "-" + tenant.GetName()
}

// recoverAll runs "recover -A --full --yes", requires the exit code, and returns the output.
func (p *platform) recoverAll(code int, o options) string {
	p.t.Helper()
	o.Full = true
	o.AllNamespaces = true
	o.Yes = true
	out := &outcome{}
	s := p.session(o, "", out)
	s.client = p
	s.Timeout = time.Millisecond // Nothing changes during a wait.

	err := s.run(p.t.Context())
	require.Equal(p.t, code, command.ExitCode(err), "%v\n%s", err, &out.stderr)
	return out.stderr.String()
}

// storePlain stores the copy of an etcd without Cozystack, and installs that etcd. It has a Plan for each schedule.
func (p *platform) storePlain(namespace string, hours int, schedules ...string) {
	stored := tenancy.Namespace{Name: namespace}
	for _, schedule := range schedules {
		plan := tenancy.Plan{Name: "regular"}
		plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
		plan.Spec.BackupClassName = "primary"
		plan.Spec.Schedule.Cron = schedule
		stored.Plans = append(stored.Plans, plan)
	}
	p.namespaces = []tenancy.Namespace{stored}
	p.store(namespace, "last", "l1", hours, none)
	p.installed(namespace)
}

func storedTenant(namespace, etcd, values string) tenancy.Namespace {
	return tenancy.Namespace{
		Name:   namespace,
		Labels: map[string]string{cozystack.LabelNamespaceEtcd: etcd},
		Tenant: []byte(values),
	}
}

func etcdApplication(values string) sealing.Secrets {
	return sealing.Secrets{HelmRelease: releaseOf("Etcd", "etcd", values)}
}

func TestCozystackGetsOnlyValuesAndParentsFirst(t *testing.T) {
	p := newPlatform(t)
	child := storedTenant("tenant-a-dev", "tenant-a", `{"_namespace":{"etcd":"tenant-b"}}`)
	child.Pools = []cozystack.Pool{{Name: "prod-gpu", Values: []byte(`{"cluster":"prod"}`)}}
	child.Secrets = []cozystack.Secret{{Name: "kubernetes-prod-talos-ca", Type: corev1.SecretTypeTLS}, {Name: "planted"}}
	notADescendant := storedTenant("tenant-b", "tenant-a", `{}`)
	p.namespaces = []tenancy.Namespace{child, notADescendant, storedTenant("tenant-a", "tenant-a", `{"etcd":true}`)}
	p.store("tenant-a", "last", "l1", 1, withApplication(etcdApplication(`{"storageClass":"fast"}`), child.Name,
		`{"dataStore":"tenant-a","dataStoreSchema":"1f0c","kubernetes":{"version":"v1.34.9"},
		"controlPlane":{"deployment":{"additionalContainers":[{"name":"sidecar"}]}}}`))
	want := []string{
		`Tenant tenant-root/a {"etcd":false}`,
		`Etcd tenant-a/etcd {"storageClass":"fast"}`,
		`Tenant tenant-a/dev {"etcd":false}`,
		`TenantControlPlane tenant-a-dev/kubernetes-prod ` +
			`{"addons":{"konnectivity":{}},` +
			`"controlPlane":{"deployment":{"replicas":0},"service":{"serviceType":"ClusterIP"}},` +
			`"dataStore":"tenant-a","dataStoreSchema":"1f0c","kubernetes":{"kubelet":{},"version":"v1.34.9"},` +
			`"networkProfile":{}}`,
		`KamajiControlPlane tenant-a-dev/kubernetes-prod {"addons":{"konnectivity":{}},"dataStoreName":"tenant-a",` +
			`"network":{"serviceType":"ClusterIP"},"replicas":0,"version":"v1.34.9"}`,
		`Kubernetes tenant-a-dev/prod {"version":"v1.34"}`,
		`KubernetesNodes tenant-a-dev/prod-gpu {"cluster":"prod"}`,
	}

	p.recoverAll(0, options{DryRun: true})
	require.Empty(t, p.created)

	out := p.recoverAll(command.ExitFailed, options{})
	t.Log(out)
	require.Equal(t, want, p.created)
	require.Contains(t, out, "its application has not adopted it")
	require.True(t, p.mirrorIsReadOnly())
	require.NotContains(t, p.names(&corev1.SecretList{}), "tenant-a-dev/planted")
	talosCA := &corev1.Secret{}
	require.NoError(t, p.Get(t.Context(), client.ObjectKey{Namespace: child.Name, Name: child.Secrets[0].Name}, talosCA))
	require.Equal(t, corev1.SecretTypeTLS, talosCA.Type)
}

func TestAnAncestorGetsItsNewestValues(t *testing.T) {
	p := newPlatform(t)
	for hour, name := range []string{"first", "second"} {
		namespace := "tenant-a-" + name
		p.namespaces = []tenancy.Namespace{
			storedTenant("tenant-a", "", `{"host":"`+name+`"}`),
			storedTenant(namespace, namespace, `{"etcd":true}`),
		}
		p.store(namespace, "last", "l1", hour, etcdApplication("{}"))
	}

	p.recoverAll(0, options{})
	require.Equal(t, `Tenant tenant-root/a {"etcd":false,"host":"second"}`, p.created[0])
	require.False(t, p.mirrorIsReadOnly())
}

func TestARefusedChildDoesNotStopItsSibling(t *testing.T) {
	p := newPlatform(t)
	for _, name := range []string{"tenant-a", "tenant-a-bad", "tenant-a-former", "tenant-a-good"} {
		p.namespaces = append(p.namespaces, storedTenant(name, "tenant-a", "{}"))
	}
	p.store("tenant-a", "last", "l1", 1, etcdApplication("{}"))
	p.refused = "bad"

	out := p.recoverAll(command.ExitFailed, options{Exclude: []string{"tenant-a-former"}})
	require.Regexp(t, "tenant-a +.the etcd. .* recovered", out)
	require.Contains(t, out, "tenant-a-bad: create Tenant tenant-a/bad")
	require.ElementsMatch(t, []string{"/tenant-root", "/tenant-a", "/tenant-a-good"}, p.names(&corev1.NamespaceList{}))
	require.True(t, p.mirrorIsReadOnly(), "new copies would lack the child")
}

func TestAnEtcdApplicationCannotClaimAnotherDataStore(t *testing.T) {
	p := newPlatform(t)
	p.namespaces = []tenancy.Namespace{storedTenant("tenant-a", "tenant-a", "{}")}
	p.store("tenant-a", "last", "l1", 1, etcdApplication(`{"dataStore":{"name":"tenant-b"}}`))

	require.Contains(t, p.recoverAll(command.ExitFailed, options{}), `name the DataStore "tenant-b"`)
	require.Empty(t, p.created)
}

func TestAFormerCustomerMustBeNamedOrExcluded(t *testing.T) {
	const week = 7 * 24
	cases := []struct {
		name        string
		schedules   []string
		hoursBehind int
		flags       options
		code        int
	}{
		{name: "two intervals", schedules: []string{"@hourly"}, hoursBehind: 2},
		{name: "three intervals", schedules: []string{"@hourly"}, hoursBehind: 3, code: command.ExitFailed},
		{name: "a Sunday without runs", schedules: []string{"0 * * * MON-FRI"}, hoursBehind: 10},
		{name: "a week without a Plan", hoursBehind: week},
		{name: "over a week without a Plan", hoursBehind: week + 1, code: command.ExitFailed},
		{name: "named", hoursBehind: week + 1, flags: options{Include: []string{"former"}}},
		{name: "excluded", hoursBehind: week + 1, flags: options{Exclude: []string{"former"}}},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			p := newPlatform(t)
			p.storePlain("former", 0, c.schedules...)
			p.storePlain("current", c.hoursBehind)

			c.flags.DryRun = true
			p.recoverAll(c.code, c.flags)
		})
	}
}

func TestTheMirrorStaysReadOnly(t *testing.T) {
	t.Run("while an etcd is not recovered", func(t *testing.T) {
		p := newPlatform(t)
		p.storePlain("a", 1)
		p.storePlain("b", 1)
		p.failing = "a"

		require.Regexp(t, `b +.the etcd. +\S+ +\S+ +recovered`, p.recoverAll(command.ExitFailed, options{}))
		require.True(t, p.mirrorIsReadOnly())
	})
	t.Run("while a control plane lacks its encryption key", func(t *testing.T) {
		p := newPlatform(t)
		p.storePlain("a", 1)
		p.store("a", "newer", "l1", 2, withControlPlane(none, "a", "kube", `{"dataStore":"a",
			"controlPlane":{"deployment":{"additionalVolumes":[{"secret":{"secretName":"encryption"}}]}}}`))

		require.Contains(t, p.recoverAll(command.ExitFailed, options{}), "create Secret encryption")
		require.True(t, p.mirrorIsReadOnly())
	})
	t.Run("if it gains a copy during the run", func(t *testing.T) {
		p := newPlatform(t)
		p.storePlain("a", 1)
		p.onRestore = func(*backupsv1alpha1.RestoreJob) { p.store("a", "newer", "l1", 2, none) }

		require.Contains(t, p.recoverAll(command.ExitFailed, options{}), "the old cluster is still running")
		require.True(t, p.mirrorIsReadOnly())
	})
	t.Run("if it has a copy from after the start of a restore", func(t *testing.T) {
		p := newPlatform(t)
		p.storePlain("a", 1)
		anHourAgo := metav1.NewTime(time.Now().Add(-time.Hour))
		p.onRestore = func(job *backupsv1alpha1.RestoreJob) { job.CreationTimestamp = anHourAgo }

		p.recoverAll(command.ExitFailed, options{})
		require.True(t, p.mirrorIsReadOnly())
	})
	t.Run("in a rehearsal, which creates no Plan", func(t *testing.T) {
		p := newPlatform(t)
		p.storePlain("a", 1, "@daily")

		p.recoverAll(0, options{Rehearse: true, StagingClass: "primary"})
		require.True(t, p.mirrorIsReadOnly())
		require.Empty(t, p.names(&backupsv1alpha1.PlanList{}))
	})
}

func TestAnEtcdWithoutANewBackupIsNotProtected(t *testing.T) {
	p := newPlatform(t)
	p.storePlain("a", 1, "@daily")

	require.Regexp(t, "etcd is not protected: .*has not ended", p.recoverAll(command.ExitFailed, options{}))
}

func TestALabelThatTheMirrorSelectsIsAskedFor(t *testing.T) {
	p := newPlatform(t)
	p.storePlain("a", 1, "@daily")
	mirror := &mirrorv1alpha1.BackupMirror{}
	require.NoError(t, p.Get(t.Context(), client.ObjectKey{Name: "offsite"}, mirror))
	mirror.Spec.NamespaceSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"tier": "gold"}}
	require.NoError(t, p.Update(t.Context(), mirror))

	require.Contains(t, p.recoverAll(command.ExitFailed, options{}), "only namespaces with tier=gold")
}

func TestAChildThatWasLeftOutCanBeExcludedInTheNextDisaster(t *testing.T) {
	p := newPlatform(t)
	p.storePlain("a", 0)
	sibling := withControlPlane(none, "a", "kube", `{"dataStore":"a"}`)
	p.store("a", "with-child", "l1", 1, withControlPlane(sibling, "a-child", "kube", `{"dataStore":"a"}`))
	p.store("a", "recovered", "l1", 2, sibling)

	p.recoverAll(command.ExitFailed, options{DryRun: true})
	p.recoverAll(0, options{DryRun: true, Exclude: []string{"a-child"}})
}

func TestAnOlderDocumentSaysWhatItLacks(t *testing.T) {
	p := newPlatform(t)
	p.installed("a")
	p.store("a", "last", "l1", 1, none)

	out := p.recoverAll(command.ExitFailed, options{})
	require.Contains(t, out, "lacks Tenants, labels, Talos Secrets, worker pools and Plans")
	require.Regexp(t, "(?s)recovered, not protected.*does not record Plans", out)
}

func TestAFullRecoveryNeedsATrustedMirror(t *testing.T) {
	fromBucket := options{Class: "primary", Full: true}
	require.Contains(t, fromBucket.SourceProblem(), "--full needs --mirror")

	s := &session{Options: &options{Full: true}}
	require.Error(t, s.checkMirror(fault.Terminalf("MirrorInvalid", "it shares a bucket with a class")))
}

func TestATerminalShowsTheTimeTheLossAndEachWarningOnce(t *testing.T) {
	f := newFixture(t)
	snapshot := &importer.Item{TakenAt: noon.Add(time.Millisecond)}
	etcds := []*planning.EtcdPlan{
		{Snapshot: snapshot, Warnings: []string{"the end is unverified"}},
		{Snapshot: snapshot, Warnings: []string{"the end is unverified"}},
	}
	planOnScreen := func(o options) string {
		out := &outcome{}
		s := f.session(o, "", out)
		s.OnScreen = true
		s.report(execution.Start(etcds)).PrintPlan()
		return out.stderr.String()
	}

	brief := planOnScreen(options{})
	require.Contains(t, brief, "all writes after these times")
	require.Contains(t, brief, "2026-03-01T12:00:00Z")
	require.Equal(t, 1, strings.Count(brief, "unverified"))
	require.NotContains(t, brief, "lineage")
	require.Contains(t, planOnScreen(options{Details: true}), "lineage")
}

// succeedWith makes each RestoreJob succeed with a report.
func (p *platform) succeedWith(findings report.Report) {
	data, err := findings.Data()
	require.NoError(p.t, err)
	p.onRestore = func(job *backupsv1alpha1.RestoreJob) {
		job.Name = cmp.Or(job.Name, job.GenerateName+"1")
		job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
		job.Status.Message = report.Sentences(findings.Result)
		name := metav1.ObjectMeta{Namespace: job.Namespace, Name: report.ConfigMapName(job.Name)}
		require.NoError(p.t, p.Create(p.t.Context(), &corev1.ConfigMap{ObjectMeta: name, Data: data}))
	}
}

func TestAFullRecoveryShowsEachWarningOfARestoreOnItsOwnLine(t *testing.T) {
	p := newPlatform(t)
	p.storePlain("a", 1)
	p.succeedWith(report.Report{
		Result: []checkpoint.Note{
			{Code: checkpoint.CodeOutcome, Text: "restored"},
			{Code: checkpoint.CodeKeepSecret, Text: "a Secret is needed"},
		},
		Notes: []checkpoint.Note{
			{Code: checkpoint.CodePrimaryMissing, Text: "a mirror was read"},
			{Code: checkpoint.CodeLeasedKeysDropped, Text: "Events are dropped"},
			{Code: checkpoint.CodeWarning, Text: "a disk is gone"},
			{Code: "OfALaterRelease", Text: "it began at 2026-03-01T13:00:00.123456789Z"},
		},
	})

	output := p.recoverAll(0, options{})

	require.Contains(t, output, `
a/etcd: restored
a/etcd: Warning: a disk is gone
a/etcd: Warning: it began at 2026-03-01 13:00:00 UTC
`)
}

func TestAComputePlaneIsEnabledAfterItsKeysAndData(t *testing.T) {
	p := newPlatform(t)
	p.namespaces = []tenancy.Namespace{storedTenant("tenant-a", "tenant-a", `{"computeplane":true}`)}
	document := withControlPlane(etcdApplication("{}"), "tenant-a", "computeplane-cluster", `{"dataStore":"tenant-a"}`)
	document.ControlPlanes[0].Owner = "KamajiControlPlane"
	p.store("tenant-a", "last", "l1", 1, document)
	enabled := func() bool {
		live := planning.TenantApplication("tenant-a")
		require.NoError(t, p.Get(t.Context(), client.ObjectKeyFromObject(live), live))
		value, _, _ := unstructured.NestedBool(live.Object, "spec", "computeplane")
		return value
	}
	enabledAtRestore := true
	p.onRestore = func(*backupsv1alpha1.RestoreJob) { enabledAtRestore = enabled() }

	require.Contains(t, p.recoverAll(command.ExitFailed, options{}), "has not adopted it")
	require.False(t, enabledAtRestore)
	require.True(t, enabled())
}

func TestWorkersInNodeGroupsArePointedOut(t *testing.T) {
	p := newPlatform(t)
	p.storePlain("a", 0)
	document := withApplication(none, "a", `{"dataStore":"a"}`)
	document.ControlPlanes[0].HelmRelease = releaseOf("Kubernetes", "prod", `{"nodeGroups":{"md0":{}}}`)
	p.store("a", "newer", "l1", 1, document)

	require.Contains(t, p.recoverAll(0, options{DryRun: true}), "which Cozystack ignores from v1.7 on")
}

func TestTheFirstBackupHasAClassThatTheMirrorCopies(t *testing.T) {
	p := newPlatform(t)
	p.installed("a")
	p.namespaces = []tenancy.Namespace{{Name: "a", Plans: []tenancy.Plan{dailyPlan("primary"), dailyPlan("second")}}}
	p.store("a", "last", "l1", 1, none)
	p.patchMirror(`{"spec":{"backupClassNames":["second"]}}`)
	require.Contains(t, p.recoverAll(0, options{DryRun: true}), `needs BackupClass "second"`)
	require.Contains(t, p.recoverAll(command.ExitFailed, options{}), `does not copy BackupClass "primary"`)

	p.addClass("second")
	require.Contains(t, p.recoverAll(command.ExitFailed, options{}), "has not ended")
}
