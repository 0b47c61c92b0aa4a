package recovery

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
)

var none sealing.Secrets

func TestContradictoryFlagsAreRefused(t *testing.T) {
	bucket, mirror := importer.Source{Class: "c"}, importer.Source{Mirror: "m"}
	for want, o := range map[string]options{
		"either one tenant":     {Source: mirror, AllNamespaces: true},
		"name the source":       {},
		"needs --staging-class": {Source: bucket, Rehearse: true},
		"needs --rehearse":      {Source: bucket, StagingClass: "s"},
		"--parallel":            {Source: bucket},
	} {
		require.Contains(t, o.UsageProblem("a"), want)
	}
	require.Empty(t, (&options{Source: mirror, Apply: true, Parallel: 1, Timeout: 1}).UsageProblem("a"))
}

func TestControlPlanesAreCreatedOnlyFromDocumentsThatNoTenantCouldForge(t *testing.T) {
	bucket := importer.Source{Class: "c"}
	require.Contains(t, (&options{Source: bucket, Apply: true}).SourceProblem(), "--apply needs --mirror or a private store")

	private := &options{Source: bucket, FromPrivateStore: true, Full: true}
	require.Empty(t, private.SourceProblem())
	require.True(t, (&session{Options: private}).SourceTrusted())

	// That key opens the documents from before the store became private.
	identity, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	private.Identities = append(private.Identities, identity)
	require.Contains(t, private.SourceProblem(), "leave out --identity")
	require.False(t, (&session{Options: private}).SourceTrusted())
}

func TestChoiceOfTheSnapshot(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	chosen := func(code int, o options) string {
		o.DryRun = true
		return f.run(code, o, "").stderr.String()
	}
	f.store("a", "old", "aaaaaaaa-1", 1, none)
	f.store("a", "good", "aaaaaaaa-1", 2, none)
	f.store("a", "safety", "aaaaaaaa-1", 3, none, func(m *backupstrategy.Manifest) { m.SafetyFor = "job" })
	f.store("a", "empty", "bbbbbbbb-1", 4, none, func(m *backupstrategy.Manifest) { m.Etcd.Revision = "1" })
	require.Contains(t, chosen(0, options{To: "snapshot"}), "Backup good of")
	require.Contains(t, chosen(command.ExitFailed, options{Lineages: []string{"bbbbbbbb"}}), "never written to")
	require.Contains(t, chosen(0, options{Backup: "safety"}), "Backup safety of")
	require.Contains(t, chosen(command.ExitFailed, options{Backup: "typo"}), `Backup named "typo"`)

	f.store("a", "recreated", "cccccccc-1", 5, none)
	require.Regexp(t, "several lineages.*lineage cccccccc.*; lineage aaaaaaaa", chosen(command.ExitFailed, options{}))
	require.Contains(t, chosen(0, options{Lineages: []string{"aaaaaaaa"}}), "Backup good of")
	require.Contains(t, chosen(0, options{Lineages: []string{"newest"}}), "Backup recreated of")
	chosen(command.ExitUsage, options{Lineages: []string{"dddddddd"}})

	mine := f.identity
	other, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	f.identity = other
	f.store("a", "rotated", "cccccccc-1", 6, none)
	f.identity = mine
	refusal := chosen(command.ExitFailed, options{Lineages: []string{"newest"}})
	require.Regexp(t, "encrypted for another key.*--backup recreated", refusal)
	require.Contains(t, chosen(0, options{Lineages: []string{"aaaaaaaa"}}), "not the newest snapshot")
	require.Empty(t, f.names(&backupsv1alpha1.BackupList{}), "a dry run changes nothing")
}

func TestOneFailingTenantDoesNotStopTheOthers(t *testing.T) {
	f := newFixture(t)
	for _, namespace := range []string{"a", "b"} {
		f.installed(namespace)
		f.store(namespace, "last", "l1", 1, withControlPlane(none, namespace, "kube", `{"dataStore":"`+namespace+`"}`))
	}
	f.store("c", "last", "l1", 1, none)
	f.failing = "a"
	out := f.run(command.ExitFailed, options{Apply: true}, "recover\n")
	require.Regexp(t,
		`(?s)RESULT\nb +kube +\S+ +\S+ +recovered\na .* not recovered\nc .* not recovered\n.*it broke.*it is not installed`,
		out.stderr.String())
	require.Equal(t, []string{"b/kube"}, f.names(&kamajiv1alpha1.TenantControlPlaneList{}))
	require.Contains(t, out.stdout.String(), "namespace: b")
	require.NotContains(t, out.stdout.String(), "namespace: a", "it would start on an empty etcd")
	require.NotContains(t, f.names(&corev1.SecretList{}), "system/offsite-identity")

	f.failing = ""
	f.run(0, options{Yes: true, Exclude: []string{"b", "c"}}, "")
	jobs := f.names(&backupsv1alpha1.RestoreJobList{})
	require.Regexp(t, `^a/recover-\w+-1 a/recover-\w+-2 b/recover-\w+-1$`, strings.Join(jobs, " "))
}

func TestDataIsReplacedOnlyAfterConfirmation(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "last", "l1", 1, none)
	f.keys["a"] = 7
	f.run(command.ExitError, options{}, "")
	require.Contains(t, f.run(command.ExitFailed, options{Yes: true}, "").stderr.String(), "it has 7 keys")
	f.run(command.ExitFailed, options{}, "recover\nb/etcd\n")
	require.Empty(t, f.names(&backupsv1alpha1.BackupList{}))

	// It was empty at the time of the plan.
	f.keys["a"] = 0
	s := f.session(options{Yes: true}, "", &outcome{})
	etcds, err := s.Plan(t.Context())
	require.NoError(t, err)
	require.NoError(t, etcds[0].Refusal)
	f.keys["a"] = 1
	require.ErrorContains(t, s.recoverEtcd(t.Context(), execution.Start(etcds)[0]), "it has 1 key,")
	require.Empty(t, f.names(&backupsv1alpha1.RestoreJobList{}))

	f.run(0, options{}, "recover\na/etcd\n")
	f.run(0, options{Yes: true, Overwrite: true}, "")
	require.Len(t, f.names(&backupsv1alpha1.RestoreJobList{}), 2)
}

func TestApplyStaysWithinTheTenant(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.installed("b")
	f.apply(`{apiVersion: v1, kind: Namespace, metadata: {name: a-child, labels: {namespace.cozystack.io/etcd: a}}}`,
		`{apiVersion: v1, kind: Secret, metadata: {namespace: system, name: offsite-identity}}`)
	d := withControlPlane(none, "a", "own", `{"dataStore":"a"}`)
	d = withControlPlane(d, "a-child", "child", `{"dataStore":"a"}`)
	d = withControlPlane(d, "b", "foreign", `{"dataStore":"a"}`)
	d = withControlPlane(d, "a", "on-b", `{"dataStore":"b"}`)
	d = withControlPlane(d, "a", "partly-on-b", `{"dataStore":"a","dataStoreOverrides":[{"dataStore":"b"}]}`)
	d = withControlPlane(d, "a", "keyless", `{"dataStore":"a"}`)
	d.Items[len(d.Items)-1].Name = "etcd-ca-tls"
	f.store("a", "last", "l1", 1, d)
	out := f.run(command.ExitFailed, options{Yes: true, Apply: true}, "")
	require.ElementsMatch(t, []string{"a/own", "a-child/child"}, f.names(&kamajiv1alpha1.TenantControlPlaneList{}))
	_, result, _ := strings.Cut(out.stderr.String(), "RESULT")
	require.Equal(t, 4, strings.Count(result, "incomplete"))
	require.Contains(t, out.stdout.String(), "\n#   namespace: b\n", "piping the output to kubectl must not create it either")
	secrets := strings.Join(f.names(&corev1.SecretList{}), " ")
	require.NotRegexp(t, "b/foreign|etcd-ca-tls", secrets)
	require.Contains(t, secrets, "system/offsite-identity", "the administrator's own Secret stays")
}

func TestAnUnreadyDataStoreIsValidatedAgain(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.installed("b")
	f.store("a", "last", "l1", 1, none)
	f.run(0, options{Yes: true}, "")
	for name, annotated := range map[string]bool{"a": true, "b": false} {
		store := &kamajiv1alpha1.DataStore{}
		require.NoError(t, f.Get(t.Context(), client.ObjectKey{Name: name}, store))
		require.Equal(t, annotated, store.Annotations["cozy-etcd.io/revalidate"] != "", name)
	}
}

func TestNodeAccessNeedsAPodSecurityLevel(t *testing.T) {
	const labelPodSecurity = "pod-security.kubernetes.io/enforce"
	f := newFixture(t)
	f.installed("a")
	d := none
	for name, deployment := range map[string]string{
		"plain":   `"additionalVolumes":[{"emptyDir":{}}]`,
		"host":    `"additionalVolumes":[{"hostPath":{"path":"/var"}}]`,
		"sidecar": `"additionalContainers":[{"name":"x"}]`,
		"init":    `"additionalInitContainers":[{"name":"x"}]`,
	} {
		d = withControlPlane(d, "a", name, `{"dataStore":"a","controlPlane":{"deployment":{`+deployment+`}}}`)
	}
	f.store("a", "last", "l1", 1, d)
	require.Contains(t, f.run(command.ExitFailed, options{Yes: true, Apply: true}, "").stderr.String(), "the label "+labelPodSecurity)
	require.Equal(t, []string{"a/plain"}, f.names(&kamajiv1alpha1.TenantControlPlaneList{}))

	namespace := &corev1.Namespace{}
	require.NoError(t, f.Get(t.Context(), client.ObjectKey{Name: "a"}, namespace))
	namespace.Labels = map[string]string{labelPodSecurity: "baseline"}
	require.NoError(t, f.Update(t.Context(), namespace))
	f.run(0, options{Yes: true, Apply: true}, "")
	require.Len(t, f.names(&kamajiv1alpha1.TenantControlPlaneList{}), 4)
}

func TestOtherKeysAreFoundBeforeTheRestore(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.apply(`{apiVersion: v1, kind: Secret, metadata: {namespace: a, name: kube-ca}, data: {key: bmV3}}`)
	f.store("a", "last", "l1", 1, withControlPlane(none, "a", "kube", `{"dataStore":"a"}`))
	require.Contains(t, f.run(command.ExitFailed, options{Yes: true}, "").stderr.String(), "created too early")
	require.Empty(t, f.names(&backupsv1alpha1.RestoreJobList{}))
}

func TestTakenBackupNameIsAvoided(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.apply(`{apiVersion: backups.cozystack.io/v1alpha1, kind: Backup, metadata: {namespace: a, name: last}}`)
	f.store("a", "last", "l1", 1, none)
	require.Contains(t, f.run(0, options{Yes: true}, "").stderr.String(), "imported Backup recover-")
}

func TestWhichReleasesAreInstalled(t *testing.T) {
	const chart = `"chartRef":{"kind":"HelmChart","name":"etcd","namespace":"flux"}`
	for spec, want := range map[string]string{
		chart + `,"values":{"password":"hush"}`:                    "create HelmRelease etcd, with chart HelmChart flux/etcd and Flux's default",
		chart + `,"suspend":true`:                                  "it was suspended",
		chart + `,"releaseName":"other"`:                           `installs the release "other"`,
		chart + `,"targetNamespace":"a"`:                           `installs the release "a-etcd"`,
		chart + `,"serviceAccountName":"tenant"`:                   "it needs ServiceAccount a/tenant",
		chart + `,"values":{"dataStore":{"name":7}}`:               `name the DataStore "7"`,
		chart + `,"valuesFrom":[{"optional":true}]`:                `name the DataStore "merged"`,
		chart + `,"targetNamespace":"kube-system"`:                 "spec.targetNamespace reaches beyond",
		chart + `,"postRenderers":[{}]`:                            "spec.postRenderers reaches beyond",
		chart + `,"valuesFrom":[{"kind":"Secret","name":"extra"}]`: "it needs Secret a/extra",
		chart + `,"values":{"dataStore":{"name":"b"}}`:             `name the DataStore "b"`,
		`"chartRef":{"kind":"HelmChart","name":"gone"}`:            "it needs HelmChart a/gone",
	} {
		f := newFixture(t)
		f.apply(`{apiVersion: source.toolkit.fluxcd.io/v1, kind: HelmChart, metadata: {namespace: flux, name: etcd}}`)
		f.store("a", "last", "l1", 1, sealing.Secrets{
			Release:     &sealing.Release{Values: []byte(`{"dataStore":{"name":"merged"}}`)},
			HelmRelease: &sealing.Object{Namespace: "b", Name: "etcd", Spec: []byte("{" + spec + "}")},
		})
		out := &outcome{}
		s := f.session(options{DryRun: true}, "", out)
		err := s.run(t.Context())
		require.Contains(t, out.stderr.String(), want)
		require.Equal(t, strings.HasPrefix(want, "create"), err == nil)
		require.NotContains(t, out.stdout.String()+out.stderr.String(), "hush")

		s.Mirror = "" // the same document in a class's bucket
		etcds, err := s.Plan(t.Context())
		require.NoError(t, err)
		require.ErrorContains(t, etcds[0].Refusal, "tenants can write a class's bucket")
	}
}

func TestMirrorInAClassBucketIsNotTrusted(t *testing.T) {
	f := newFixture(t)
	f.store("a", "last", "l1", 1, sealing.Secrets{Release: &sealing.Release{}, HelmRelease: &sealing.Object{Name: "etcd", Spec: []byte("{}")}})
	shared, out := fault.Terminalf("MirrorInvalid", "shared"), &outcome{}
	require.ErrorContains(t, f.session(options{Apply: true}, "", out).checkMirror(shared), "leave out --apply")
	s := f.session(options{DryRun: true}, "", out)
	require.NoError(t, s.checkMirror(nil))
	require.NoError(t, s.run(t.Context()))
	require.NoError(t, s.checkMirror(shared))
	require.Error(t, s.run(t.Context()))
	require.Regexp(t, "(?s)Tenants can write the source.*HelmRelease is not created", out.stderr.String())
}

func TestCozystackIsToldWhatToSet(t *testing.T) {
	application := func(kind, name, spec string) *sealing.Object {
		labels := map[string]string{"apps.cozystack.io/application.kind": kind, "apps.cozystack.io/application.name": name}
		return &sealing.Object{Name: name, Labels: labels, Spec: []byte(spec)}
	}
	f := newFixture(t)
	d := withControlPlane(sealing.Secrets{HelmRelease: application("Etcd", "etcd", "{}")}, "tenant-a-b", "kubernetes-prod", "{}")
	d.ControlPlanes[0].Owner = "KamajiControlPlane"
	d.ControlPlanes[0].HelmRelease = application("Kubernetes", "prod", `{"values":{"token":"hush"}}`)
	f.store("tenant-a-b", "last", "l1", 1, d)
	require.Contains(t, f.run(command.ExitFailed, options{Yes: true}, "").stderr.String(),
		"Set etcd: true in Tenant b of namespace tenant-a,")
	require.Empty(t, f.names(&corev1.NamespaceList{}))

	f.installed("tenant-a-b")
	printed := f.run(0, options{Yes: true}, "").stdout.String()
	require.Contains(t, printed, "create the Kubernetes application prod in namespace tenant-a-b")
	require.NotContains(t, printed, "hush")
	require.Contains(t, f.run(0, options{DryRun: true, ShowSecrets: true}, "").stdout.String(),
		"kind: Kubernetes\nmetadata:\n  name: prod\n  namespace: tenant-a-b\nspec:\n  token: hush\n")
}

func TestThePlanNamesTheVersionThatASharedEtcdNeedsBeforeItIsInstalled(t *testing.T) {
	release := &sealing.Object{Name: "etcd", Labels: map[string]string{"apps.cozystack.io/application.kind": "Etcd"}, Spec: []byte("{}")}
	f := newFixture(t)
	d := withControlPlane(sealing.Secrets{HelmRelease: release}, "tenant-a", "prod", "{}")
	f.store("tenant-a", "last", "l1", 1, withControlPlane(d, "tenant-a", "dev", "{}"),
		func(m *backupstrategy.Manifest) { m.Etcd.Version = "3.6.18" })

	require.Contains(t, f.run(command.ExitFailed, options{Yes: true}, "").stderr.String(), "Set version: 3.6.18 in its Etcd application")
}

func TestHelmGetsTheValuesOnStdinAndTheSameCluster(t *testing.T) {
	dir := t.TempDir()
	const fakeHelm = "#!/bin/sh\nread -r values\necho \"$* $HELM_KUBECONTEXT$values\"\nexit 1\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "helm"), []byte(fakeHelm), 0o700))
	t.Setenv("PATH", dir)
	t.Setenv("HELM_KUBECONTEXT", "production")
	f := newFixture(t)
	f.store("a", "last", "l1", 1, sealing.Secrets{Release: &sealing.Release{Values: []byte(`{"size":"8Gi"}`)}})
	require.Contains(t, f.run(command.ExitFailed, options{Yes: true}, "").stderr.String(), "name its chart with --chart")

	out := &outcome{}
	s := f.session(options{Yes: true, Chart: "./etcd"}, "", out)
	*s.Flags.Context = "new"
	require.Error(t, s.run(t.Context()))
	require.Contains(t, out.stderr.String(), `upgrade --install --kube-context=new --namespace=a --values=- -- etcd ./etcd {"size":"8Gi"}`)

	*s.Flags.APIServer = "https://other.example"
	require.Error(t, s.run(t.Context()))
	require.Contains(t, out.stderr.String(), "only by --kubeconfig and --context")
}

func TestRehearsalCannotWriteToTheMirror(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "last", "l1", 1, none)
	s := f.session(options{Rehearse: true, StagingClass: "scratch"}, "", &outcome{})
	s.Staging = class("offsite")
	etcds, err := s.Plan(t.Context())
	require.NoError(t, err)
	require.ErrorContains(t, etcds[0].Refusal, "could write to the source")

	const object = `{apiVersion: mirror.cozy-etcd.io/v1alpha1, kind: BackupMirror, spec: {destination: {s3: {bucket: offsite}}, `
	f.apply(object + `readOnly: true}, metadata: {name: offsite}}`)
	require.NoError(t, s.prepareRehearsal(t.Context()))
	f.apply(object + `readOnly: false}, metadata: {name: second}}`)
	require.ErrorContains(t, s.prepareRehearsal(t.Context()), `BackupMirror "second" lets`)
}

func TestAnotherRestoreIsNotOvertaken(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "last", "l1", 1, none)
	f.apply(`{apiVersion: backups.cozystack.io/v1alpha1, kind: Backup, metadata: {namespace: a, name: b},
		spec: {applicationRef: {kind: Etcd, name: etcd}}}`,
		`{apiVersion: backups.cozystack.io/v1alpha1, kind: RestoreJob, metadata: {namespace: a, name: manual},
		spec: {backupRef: {name: b}}, status: {phase: Running}}`)
	require.Contains(t, f.run(command.ExitFailed, options{Yes: true}, "").stderr.String(), "RestoreJob manual is restoring")
	require.NoError(t, f.DeleteAllOf(t.Context(), &backupsv1alpha1.RestoreJob{}, client.InNamespace("a")))
	f.run(0, options{Yes: true}, "")
}

// The import command reads a mirror through the same inventory.
func TestImportTakesEveryCopyAndTheNewestKeys(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	d := withControlPlane(none, "a", "kube", "{}")
	f.store("a", "first", "l1", 1, d)
	d.Items[0].Data["key"] = []byte("rotated")
	f.store("a", "second", "l1", 2, d)
	s, k := f.session(options{}, "", &outcome{}), importer.Importer{Client: f}
	items, err := s.Inventory.Find(t.Context())
	require.NoError(t, err)
	missing, err := k.CreateBackups(t.Context(), items)
	require.NoError(t, err)
	require.Equal(t, []string{"a/keys"}, missing)
	require.Equal(t, []string{"a/first", "a/second"}, f.names(&backupsv1alpha1.BackupList{}))
	keys, err := s.Inventory.Unseal(t.Context(), items, s.Identities)
	require.NoError(t, err)
	require.NoError(t, k.CreateSecrets(t.Context(), keys))
	secret := &corev1.Secret{}
	require.NoError(t, f.Get(t.Context(), client.ObjectKey{Namespace: "a", Name: "kube-ca"}, secret))
	require.Equal(t, "rotated", string(secret.Data["key"]))
}
