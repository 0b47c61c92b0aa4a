package recovery

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

type listing = backupstrategy.ControlPlanes

func plane(name, uid string) backupstrategy.ManifestControlPlane {
	return backupstrategy.ManifestControlPlane{Namespace: "a", Name: name, DataStoreSchema: backupstrategy.Schema(name), UID: uid}
}

func certificate(ca string) string {
	return "-----BEGIN CERTIFICATE-----\n" + ca + "\n-----END CERTIFICATE-----\n"
}

// hosts sets the control planes of the next snapshots. All get this CA, which their specs name too.
func (l *logged) hosts(ca string, controlPlanes ...backupstrategy.ManifestControlPlane) {
	l.controlPlanes, l.document = append(listing{}, controlPlanes...), none
	for _, p := range controlPlanes {
		l.document = withControlPlane(l.document, "a", p.Name, `{"dataStore":"a","since":"`+ca+`"}`)
		l.document.Items[len(l.document.Items)-2].Data = map[string][]byte{"ca.crt": []byte(certificate(ca))}
	}
}

func creates(schema string) changelog.Event {
	return changelogtest.Put("/"+schema+"/namespaces/kube-system", "v", 11, 1)
}

func deletes(schema string) changelog.Event {
	return changelogtest.Delete("/" + schema + "/namespaces/kube-system")
}

func publishes(schema, ca string) changelog.Event {
	return changelogtest.Put("/"+schema+"/configmaps/kube-system/kube-root-ca.crt", "k8s\x00"+certificate(ca), 11, 1)
}

// recoversWith recovers the etcd, and requires the CA and the spec of a control plane. It removes the keys again.
func (l *logged) recoversWith(name, ca string, o options) {
	l.t.Helper()
	o.Yes = true
	out, secret := l.run(0, o, ""), &corev1.Secret{}
	require.NoError(l.t, l.Get(l.t.Context(), client.ObjectKey{Namespace: "a", Name: name + "-ca"}, secret), &out.stderr)
	require.Equal(l.t, certificate(ca), string(secret.Data["ca.crt"]))
	require.Contains(l.t, out.stdout.String(), "since: "+ca)
	require.NoError(l.t, l.DeleteAllOf(l.t.Context(), secret, client.InNamespace("a")))
}

func TestAnEmptiedEtcdIsRefusedWithATimeBeforeTheDeletion(t *testing.T) {
	l := newLogged(t)
	l.snapshot("good", true)
	l.write()
	l.write(deletes("kube"))
	l.write(creates("kube")) // its API server is still running
	const refused = "(?s)kube +2026-03-01T13:00:00Z .* needs a decision.*--to=2026-03-01T13:59:59Z"
	require.Regexp(t, refused, l.plan(command.ExitFailed, options{}))

	l.controlPlanes[0].Deleting = true
	l.snapshot("during", true)
	require.Regexp(t, refused, l.plan(command.ExitFailed, options{}))

	l.hosts("")
	for _, name := range []string{"emptied", "still-empty"} {
		l.write()
		l.snapshot(name, true)
		require.Regexp(t, refused, l.plan(command.ExitFailed, options{}))
	}
	require.Contains(t, l.refusal(options{To: "snapshot"}), "--backup=good")
	require.Contains(t, l.plan(0, options{To: "latest"}), "a/kube: it was deleted")
	before := l.plan(0, options{To: "2026-03-01T13:59:59Z"})
	require.Regexp(t, "(?s)Backup good of.*revision 11,.*Control plane: +a/kube", before)
	require.NotContains(t, before, "Warning")
}

func TestTheAdvisedTimeIsBeforeTheFirstOfSeveralDeletions(t *testing.T) {
	l := newLogged(t)
	l.hosts("ca", plane("dev", "1"), plane("prod", "2"))
	l.snapshot("good", true)
	l.write()
	l.write(deletes("prod"))
	l.write(deletes("dev"))
	l.hosts("")
	l.write()
	l.snapshot("emptied", true)
	require.Contains(t, l.refusal(options{}), "--to=2026-03-01T13:59:59Z")
}

func TestNoStateIsAdvisedThatLosesAWriteOfAnotherControlPlane(t *testing.T) {
	for name, alsoDeleted := range map[string]bool{"that runs": false, "that is deleted later": true} {
		t.Run(name, func(t *testing.T) {
			l := newLogged(t)
			l.hosts("ca", plane("kube", "1"), plane("trial", "2"))
			l.snapshot("good", true)
			l.write(deletes("trial"))
			l.write()
			if alsoDeleted {
				l.write(deletes("kube"))
			}

			refusal := l.refusal(options{})
			require.Contains(t, refusal, "--include-control-planes=a/trial")
			require.NotRegexp(t, "--to|--backup|--state", refusal)
		})
	}
}

func TestADeletionIsRefusedAlthoughAPredecessorWasRecreated(t *testing.T) {
	l := newLogged(t)
	l.hosts("ca", plane("kube", "first"))
	l.snapshot("predecessor", true)
	l.write()
	l.hosts("ca", plane("kube", "second"))
	l.snapshot("successor", true)
	l.write()
	l.write(deletes("kube"))
	require.Regexp(t, "(?s)get the last a/kube.*get the previous a/kube.*leave out", l.plan(command.ExitFailed, options{}))
}

func TestANewEtcdIsRecoveredFromItsChangeLogAlone(t *testing.T) {
	l := newLogged(t)
	l.snapshot("first", true, func(m *backupstrategy.Manifest) { m.Etcd.Revision = "1" })
	require.Contains(t, l.plan(command.ExitFailed, options{}), "never written to")
	l.write(creates("kube"))
	require.Contains(t, l.plan(0, options{}), "revision 11, from the snapshot and its change log")
	require.Contains(t, l.plan(command.ExitFailed, options{To: "snapshot"}), "never written to")
}

func TestTheDeletionOfAControlPlaneThatNoSnapshotListsIsRefused(t *testing.T) {
	l := newLogged(t)
	l.hosts("")
	l.snapshot("first", true, func(m *backupstrategy.Manifest) { m.Etcd.Revision = "1" })
	l.write(creates("kube"))
	l.write(deletes("kube"))
	require.Regexp(t, "(?s)a/kube: it was deleted.*--to=2026-03-01T13:59:59Z", l.refusal(options{}))
	require.Contains(t, l.refusal(options{To: "2026-03-01T13:59:59Z"}), "a/kube: only the change log has it")
	l.plan(0, options{ExcludedControlPlanes: []string{"a/kube"}})
}

func TestADeletionIsNoticedWithoutAChangeLog(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	left := withControlPlane(none, "a", "left", "{}")
	f.store("a", "both", "l1", 1, withControlPlane(left, "a", "kube", "{}"))
	f.store("a", "one", "l1", 2, left)
	plan := func(code int, o options) string {
		o.DryRun = true
		return f.run(code, o, "").stderr.String()
	}
	require.Regexp(t, "kube +2026-03-01T13:00:00Z .* needs a decision", plan(command.ExitFailed, options{}))
	require.Regexp(t, "a/kube: it was deleted", plan(0, options{To: "snapshot"}))
	f.store("a", "a-week-later", "l1", 170, left)
	require.NotContains(t, plan(0, options{}), "a/kube")
}

func TestFlawedSnapshotsAreNotPassedOverInSilence(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "safety", "l1", 2, none, func(m *backupstrategy.Manifest) { m.SafetyFor = "job" })
	require.Contains(t, f.run(command.ExitFailed, options{DryRun: true}, "").stderr.String(), "apart from safety snapshots")
	f.store("a", "good", "l1", 1, none)
	require.Regexp(t, "RestoreJob job may have replaced .* safety Backup safety .* use --backup NAME",
		f.run(command.ExitFailed, options{DryRun: true}, "").stderr.String())
}

func TestASnapshotOfOneControlPlaneShowsARestoreButIsNeverRecovered(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "good", "l1", 1, none)
	f.store("a", "safety", "l1", 2, none, func(m *backupstrategy.Manifest) { m.SafetyFor, m.OnlyPrefix = "job", "/a_kube/" })

	asked := f.run(command.ExitFailed, options{DryRun: true}, "")
	require.Contains(t, asked.stderr.String(), "RestoreJob job may have replaced")
	require.NotRegexp(t, "--backup[ =]safety", asked.stdout.String()+asked.stderr.String())

	named := f.run(command.ExitFailed, options{DryRun: true, Backup: "safety"}, "")
	require.Contains(t, named.stderr.String(), `no usable snapshot of a Backup named "safety"`)
}

func TestAHalfRestoredControlPlaneDoesNotSetItsNeighborsBack(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	both := withControlPlane(withControlPlane(none, "a", "kube", "{}"), "a", "neighbor", "{}")
	f.store("a", "complete", "l1", 1, both)
	f.store("a", "newest", "l1", 2, both, func(m *backupstrategy.Manifest) { m.ControlPlanes[0].HalfRestored = true })

	plan := f.run(0, options{DryRun: true}, "").stderr.String()
	require.NotContains(t, plan, "is newer")
	require.Regexp(t, "Warning: +control plane a/kube is half restored in this state. .* is Backup complete of", plan)
}

func TestKeysAndSpecsAreThoseOfTheTarget(t *testing.T) {
	l := newLogged(t)
	l.hosts("first", plane("kube", "1"))
	l.snapshot("base", true)
	l.write()
	l.write(publishes("kube", "rotated"))
	l.write()
	plan := l.plan(0, options{})
	require.Regexp(t, "Warning: +the keys of control plane a/kube are missing.*before 2026-03-01T14:00:00Z", plan)
	require.NotContains(t, plan, "restore its keys")

	l.hosts("rotated", plane("kube", "1"))
	l.snapshot("manual", false)
	l.write()
	l.recoversWith("kube", "first", options{To: "2026-03-01T13:30:00Z"})
	l.recoversWith("kube", "rotated", options{})

	// A repeated run follows the restore of the first, whose Backup is the base.
	require.NoError(t, l.DeleteAllOf(t.Context(), &backupsv1alpha1.RestoreJob{}, client.InNamespace("a")))
	s := l.session(options{}, "", &outcome{})
	etcds, err := s.Plan(t.Context())
	require.NoError(t, err)
	job, err := s.createJob(t.Context(), etcds[0], backupsv1alpha1.RestoreJobSpec{}, map[string]any{})
	require.NoError(t, err)
	job.Status.Phase = backupsv1alpha1.RestoreJobRunning
	require.NoError(t, l.Update(t.Context(), job))
	require.Regexp(t, "(?s)of an earlier run.*since: rotated", func() string {
		out := l.run(0, options{DryRun: true}, "")
		return out.stderr.String() + out.stdout.String()
	}())
}

func TestARepeatedRunKeepsTheRestoredMomentAfterAFailedAudit(t *testing.T) {
	l := newLogged(t)
	l.hosts("first", plane("kube", "1"))
	l.snapshot("base", true)
	l.write(publishes("kube", "rotated"))
	l.hosts("rotated", plane("kube", "1"))
	l.snapshot("manual", false)
	l.write()

	s := l.session(options{}, "", &outcome{})
	etcds, err := s.Plan(t.Context())
	require.NoError(t, err)
	job, err := s.createJob(t.Context(), etcds[0], backupsv1alpha1.RestoreJobSpec{}, map[string]any{})
	require.NoError(t, err)
	job.Status.Phase = backupsv1alpha1.RestoreJobRunning
	require.NoError(t, l.Update(t.Context(), job))

	state, _, err := changelogstate.Get(t.Context(), l, "system", "a", "etcd")
	require.NoError(t, err)
	state.Ledger.Mismatches = []changelogstate.Mismatch{{LogID: l.log.Head.LogID, From: 10, To: 12, Finding: "1 key differs"}}
	_, err = changelogstate.Save(t.Context(), l, state)
	require.NoError(t, err)

	// The etcd gets the data of revision 12, so it needs the keys of that time, whatever the audit has found.
	out := l.run(0, options{DryRun: true}, "")
	plan := out.stderr.String()
	require.Contains(t, plan, "of an earlier run")
	require.Contains(t, out.stdout.String(), "since: rotated")
	require.NotContains(t, plan, "those of the snapshot")
	require.Regexp(t, "Warning: +the data at revision 12 may be wrong.*failed its audit.*1 key differs", plan)

	require.NoError(t, l.DeleteAllOf(t.Context(), &backupsv1alpha1.RestoreJob{}, client.InNamespace("a")))
	require.Regexp(t, "a/etcd: .*failed its audit", l.plan(command.ExitFailed, options{}), "a first run is refused")
}

func TestKeysThatWereStoredAfterTheTargetAreUsedIfTheLogConfirmsThem(t *testing.T) {
	l := newLogged(t)
	l.hosts("first", plane("kube", "1"))
	l.snapshot("base", true)
	l.write(publishes("kube", "rotated"))
	l.write(creates("new"), publishes("new", "rotated"))
	l.write()
	require.Contains(t, l.refusal(options{}), "a/new: only the change log has it")

	l.hosts("rotated", plane("kube", "1"), plane("new", "2"))
	l.snapshot("next", true)
	for _, name := range []string{"kube", "new"} {
		l.recoversWith(name, "rotated", options{To: "2026-03-01T14:30:00Z"})
	}
}

func TestARecreatedControlPlaneDoesNotGetItsPredecessorsKeys(t *testing.T) {
	l := newLogged(t)
	l.hosts("first", plane("kube", "1"))
	l.snapshot("base", true)
	l.write(deletes("kube"))
	l.write(creates("kube"))
	l.write()
	plan := l.plan(0, options{To: "latest"})
	require.Regexp(t, "kube .* left out", plan)
	require.NotContains(t, plan, "restore its keys")

	l.hosts("second", plane("kube", "2"))
	l.snapshot("manual", false)
	l.write()
	require.Regexp(t, "empty replacement.*of 2026-03-01T12:00:00Z", l.refusal(options{}))
	l.recoversWith("kube", "second", options{To: "latest"})
}

func TestThePredecessorsLastStateIsNamed(t *testing.T) {
	l := newLogged(t)
	l.hosts("first", plane("kube", "1"))
	l.snapshot("base", true)
	l.write()
	l.write(deletes("kube"))
	l.write(creates("kube"))
	l.hosts("second", plane("kube", "2"))
	l.snapshot("next", true)
	l.write()
	require.Regexp(t, "empty replacement.*of 2026-03-01T13:00:00Z", l.refusal(options{}))
}

func TestASurvivingControlPlaneKeepsItsNewerKeys(t *testing.T) {
	l := newLogged(t)
	l.hosts("first", plane("kube", "1"))
	l.snapshot("base", true)
	l.apply(`{apiVersion: v1, kind: Secret, metadata: {namespace: a, name: kube-ca}, data: {ca.crt: bmV3}}`,
		`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane, metadata: {namespace: a, name: kube, uid: "1"}}`)
	require.Regexp(t, "(?s)it keeps its current keys.*Warning: +Secret a/kube-ca differs", l.plan(0, options{}))
}

func TestAnEtcdThatReturnsWithDefaultValuesIsReported(t *testing.T) {
	f := newFixture(t)
	release := &sealing.Object{Name: "etcd", Labels: map[string]string{"apps.cozystack.io/application.kind": "Etcd"}, Spec: []byte("{}")}
	f.store("a", "last", "l1", 1, sealing.Secrets{HelmRelease: release}, func(m *backupstrategy.Manifest) {
		m.ClusterSpec = []byte(`{"storage":{"size":"4Gi"},"resources":{"limits":{"memory":"2Gi"}}}`)
	})
	require.Contains(t, f.run(command.ExitFailed, options{DryRun: true}, "").stderr.String(), "had size: 4Gi, resources.memory: 2Gi")
	f.apply(`{apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {namespace: a, name: etcd},
		spec: {storage: {size: 4096Mi}, resources: {limits: {memory: 512Mi}}}}`)
	require.Regexp(t, `Warning: .*which had resources.memory: 2Gi \(now 512Mi\)\..*its Etcd application`,
		f.run(0, options{DryRun: true}, "").stderr.String())
}

func TestCredentialsAreCopiedUnderThePlatformsName(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "last", "l1", 1, none)
	s, secret := f.session(options{Yes: true}, "", &outcome{}), &corev1.Secret{}
	s.Inventory.Destinations.Strategy.Spec.Template.Destination.S3.CredentialsSecretRef.Name = "cozy-backups-creds"
	require.NoError(t, s.run(t.Context()))
	require.NoError(t, f.Get(t.Context(), client.ObjectKey{Namespace: "a", Name: "cozy-backups-creds"}, secret))
	require.Equal(t, backupsv1alpha1.LabelManagedByCozystackBackup, secret.Labels[backupsv1alpha1.LabelManagedBy], "the platform may refresh it")
}

func TestANamespaceThatWaitsForKamajiNamesTheFinalizers(t *testing.T) {
	f := newFixture(t)
	f.store("a", "last", "l1", 1, none)
	f.apply(`{apiVersion: v1, kind: Namespace, metadata: {name: a, finalizers: [tests/content]}}`)
	require.NoError(t, f.DeleteAllOf(t.Context(), &corev1.Namespace{}))
	require.Contains(t, f.run(command.ExitFailed, options{DryRun: true}, "").stderr.String(), "wait until it is gone")
	f.apply(`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane,
		metadata: {namespace: a, name: kube, finalizers: [finalizer.kamaji.clastix.io]}}`,
		`{apiVersion: v1, kind: Secret,
		metadata: {namespace: a, name: kube-datastore-config, finalizers: [finalizer.kamaji.clastix.io/datastore-secret]}}`)
	require.Regexp(t, "clastix.io, .*/datastore-secret.*patch tenantcontrolplane kube .* && .*patch secret kube-datastore-config",
		f.run(command.ExitFailed, options{DryRun: true}, "").stderr.String())
}

func TestAnAPIServerThatDoesNotReturnHoldsUpNoOtherControlPlane(t *testing.T) {
	l := newLogged(t)
	l.notReady = true
	l.hosts("first", plane("kube", "1"))
	l.snapshot("base", true)
	l.recoversWith("kube", "first", options{})
}

func TestAnUnreadableOldManifestDoesNotBlockTheNewestSnapshot(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "old", "l1", 1, none)
	memory := f.bucket.Store.(*storetest.Memory)
	old := memory.Keys()
	f.store("a", "new", "l1", 2, none)
	memory.Fail = func(verb, key string) error {
		if verb == "GET" && slices.Contains(old, key) {
			return errors.New("the store has lost a volume")
		}
		return nil
	}
	plan := func(to string) (string, error) {
		out := &outcome{}
		err := f.session(options{DryRun: true, To: to}, "", out).run(t.Context())
		return out.stderr.String(), err
	}
	out, err := plan("")
	require.Error(t, err)
	require.Contains(t, out, "use --to latest or --to snapshot")
	out, err = plan("snapshot")
	require.NoError(t, err, out)
	require.Regexp(t, "Warning: +older snapshots were not checked", out)
}

func TestADiskAtRiskDoesNotBlockTheRecoveryOfAnEtcdThatHasData(t *testing.T) {
	l := newLogged(t)
	l.snapshot("base", true)
	l.keys["a"] = 1
	l.run(0, options{Yes: true, Overwrite: true}, "")
	require.Equal(t, []string{`{"allowVolumeDeletion":true,"method":"Replace"}`}, l.jobOptions())
}

func TestADeletedControlPlaneDoesNotReturnHalfRestored(t *testing.T) {
	l := newLogged(t)
	l.hosts("ca", plane("kube", "1"), plane("neighbor", "2"))
	l.snapshot("complete", true)
	l.write()
	l.write()
	l.controlPlanes[0].HalfRestored = true
	l.snapshot("half", true)
	l.write()
	l.write(deletes("kube"))
	l.hosts("ca", plane("neighbor", "2"))
	l.snapshot("deleted", true)
	require.Regexp(t, "kube +2026-03-01T12:00:00Z .* needs a decision", l.refusal(options{}))
}

// ofCluster sets the UID of the EtcdCluster that a snapshot was taken of.
func ofCluster(uid string) func(*backupstrategy.Manifest) {
	return func(m *backupstrategy.Manifest) { m.Etcd.ClusterUID = uid }
}

func TestAControlPlaneThatWasRecoveredDoesNotCountAsDeleted(t *testing.T) {
	planAfter := func(code int, cluster, schema string) string {
		l := newLogged(t)
		l.hosts("ca", plane("kube", "first"))
		l.snapshot("before", true, ofCluster("old"))
		l.write()

		successor := plane("kube", "second")
		successor.DataStoreSchema = backupstrategy.Schema(schema)
		l.hosts("ca", successor)
		l.snapshot("after", true, ofCluster(cluster))
		return l.plan(code, options{})
	}

	recovered := planAfter(0, "new", "kube")
	require.Regexp(t, "(?s)Backup after of.*Control plane: +a/kube", recovered)
	require.NotContains(t, recovered, "was deleted")

	const question = "a/kube: it may be an empty replacement"
	require.Contains(t, planAfter(command.ExitFailed, "old", "kube"), question, "the etcd has outlived the control plane")
	require.Contains(t, planAfter(command.ExitFailed, "", "kube"), question, "the cluster is unknown")
	require.Contains(t, planAfter(command.ExitFailed, "new", "other"), question, "the new control plane does not read the old data")
}

func TestARepeatedRunFindsTheRestoreFromAnEmptyBase(t *testing.T) {
	l := newLogged(t)
	l.snapshot("empty", true, func(m *backupstrategy.Manifest) { m.Etcd.Revision = "1" })
	l.write(creates("kube"))

	s := l.session(options{}, "", &outcome{})
	etcds, err := s.Plan(t.Context())
	require.NoError(t, err)
	job, err := s.createJob(t.Context(), etcds[0], backupsv1alpha1.RestoreJobSpec{}, map[string]any{})
	require.NoError(t, err)
	job.Status.Phase = backupsv1alpha1.RestoreJobRunning
	require.NoError(t, l.Update(t.Context(), job))

	l.snapshot("written", false)
	require.Regexp(t, "(?s)Backup empty of.*of an earlier run", l.plan(0, options{}))
}

func TestAControlPlaneThatHasSurvivedOnAnotherEtcdIsLeftAlone(t *testing.T) {
	l := newLogged(t)
	l.hosts("ca", plane("kube", "1"))
	l.snapshot("base", true)
	l.installed("b")
	l.apply(`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane,
		metadata: {namespace: a, name: kube, uid: "1"}, spec: {dataStore: b}}`)

	require.Contains(t, l.plan(0, options{AllNamespaces: true}), "a/kube has moved to another etcd")
}

func TestAnUpgradeAfterTheLastSnapshotIsNotPassedOver(t *testing.T) {
	l := newLogged(t)
	l.document = withControlPlane(none, "a", "kube", `{"dataStore":"a","kubernetes":{"version":"v1.34.2"}}`)
	l.snapshot("base", true)
	runs := func(version string) changelog.Event {
		config := "k8s\x00kind: ClusterConfiguration\nkubernetesVersion: " + version + "\n"
		return changelogtest.Put("/kube/configmaps/kube-system/kubeadm-config", config, 11, 2)
	}
	l.write(runs("v1.34.3"))
	l.plan(0, options{})

	l.write(runs("v1.35.0"))
	require.Contains(t, l.refusal(options{}), "a/kube: it was upgraded to Kubernetes v1.35.0")
	l.apply(`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane, metadata: {namespace: a, name: kube},
		spec: {dataStoreSchema: kube, kubernetes: {version: v1.35.1}}}`)
	l.plan(0, options{})
}

func TestAControlPlaneThatRunsOnAnotherEtcdIsNotAskedAbout(t *testing.T) {
	l := newLogged(t)
	l.hosts("ca", plane("kube", "1"), plane("moved", "2"))
	l.snapshot("before", true)
	l.write()
	l.hosts("ca", plane("kube", "1"))
	l.snapshot("after", true)
	l.installed("b")
	l.apply(`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane,
		metadata: {namespace: a, name: moved, uid: "2"}, spec: {dataStore: b}}`)

	l.plan(0, options{})
}
