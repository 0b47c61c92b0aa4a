package cozystack

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// class creates a BackupClass with one entry for each kind of strategy, and returns its name.
func (n *tenant) class(application string, strategies ...string) string {
	class := &backupsv1alpha1.BackupClass{GenerateName: "class-"}
	for _, kind := range strategies {
		entry := backupsv1alpha1.BackupClassStrategy{StrategyRef: backupstrategy.StrategyRef("s")}
		entry.Application.Kind = application
		entry.StrategyRef.Kind = kind
		class.Spec.Strategies = append(class.Spec.Strategies, entry)
	}
	return n.create(class, "").GetName()
}

func (n *tenant) jobOfClass(application, class string) client.Object {
	return n.create(&backupsv1alpha1.BackupJob{ObjectMeta: n.meta(class), Spec: backupsv1alpha1.BackupJobSpec{
		ApplicationRef: corev1.TypedLocalObjectReference{Kind: application, Name: "x"}, BackupClassName: class,
	}}, "")
}

func (n *tenant) backupOfStrategy(name, application, strategy string) {
	backup := n.backup(name, application)
	backup.Spec.StrategyRef.Kind = strategy
	n.create(backup, "")
}

func (n *tenant) restoreWith(backup, options string) client.Object {
	job := &backupsv1alpha1.RestoreJob{Namespace: n.namespace, GenerateName: "restore-"}
	job.Spec.BackupRef.Name = backup
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(options)}
	return job
}

func TestTheStrategyDecidesWhoRunsAJob(t *testing.T) {
	n := newTenant(t)
	n.activate()
	// Admission sees objects in the order of their creation, so the denials below show that it has seen these too.
	n.backupOfStrategy("its", "Kubernetes", "Kubernetes")
	n.backupOfStrategy("third-party", "Etcd", "Other")
	theirs := map[string]client.Object{
		"a Kubernetes strategy": n.jobOfClass("Kubernetes", n.class("Kubernetes", "Kubernetes", "Etcd")),
		"its restore":           n.restoreJob("its", "its", ""),
		"no matching entry":     n.jobOfClass("Kubernetes", n.class("Etcd", "Etcd")),
		"our condition's name":  n.backupJob("postgres", "Postgres", startedByUs),
	}
	thirdParty := []client.Object{n.jobOfClass("Etcd", n.class("Etcd", "Other")), n.restoreJob("third-party", "third-party", "")}
	n.backupOfStrategy("cluster", "Kubernetes", "Etcd")
	n.backupOfStrategy("etcd", "Etcd", "Etcd")
	ours := map[string]client.Object{
		"a Kubernetes backup":  n.jobOfClass("Kubernetes", n.class("Kubernetes", "Etcd", "Kubernetes")),
		"a Kubernetes restore": n.restoreJob("cluster", "cluster", ""),
		"a started backup":     n.backupJob("started", "Kubernetes", startedByUs),
		"an Etcd backup":       n.jobOfClass("Etcd", n.class("Etcd", "Etcd")),
		"an Etcd restore":      n.restoreJob("etcd", "etcd", ""),
	}
	renamed := clientFor(t, "system:serviceaccount:elsewhere:backup-strategy-etcd")
	for _, c := range []client.Client{n.builtIn, renamed} {
		for what, job := range ours {
			n.expect(reserved, n.start(c, job), what)
		}
		n.expect(reserved, func() error { return c.Create(t.Context(), n.snapshot("started"), client.DryRunAll) }, "a second snapshot")
		for what, job := range theirs {
			require.NoError(t, n.start(c, job)(), what)
		}
	}
	for _, job := range thirdParty {
		require.NoError(t, n.start(renamed, job)(), "a third party keeps its own strategy")
	}
	g := &Guard{Client: clientFor(t, n.controller()), Now: time.Now}
	require.Contains(t, g.probeJob(t.Context(), theirs["a Kubernetes strategy"]), "does not block")
	for what, job := range ours {
		require.Eventually(t, func() bool { return g.probeJob(t.Context(), job) == "" }, time.Minute, 20*time.Millisecond, what)
		n.expect("", func() error { return n.write(g.Client, job, started) }, what)
	}
	scheduled := &backupsv1alpha1.BackupJob{ObjectMeta: n.meta("scheduled")}
	scheduled.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "x"}
	scheduled.Spec.BackupClassName = "daily"
	require.NoError(t, renamed.Create(t.Context(), clone(scheduled), client.DryRunAll), "Flux dry-runs what it applies")
	plans := clientFor(t, "system:serviceaccount:"+DefaultNamespace+":backup-controller")
	require.NoError(t, plans.Create(t.Context(), scheduled), "Plans run in the driver's namespace")
}

func TestOurOptionsAreRejectedForCozystacksKubernetesStrategy(t *testing.T) {
	n := newTenant(t)
	early := n.create(n.restoreWith("its", `{"dryRun":true}`), "")
	n.backupOfStrategy("our", "Kubernetes", "Etcd")
	n.backupOfStrategy("postgres", "Postgres", "CNPG")
	n.backupOfStrategy("its", "Kubernetes", "Kubernetes")
	for _, option := range []string{"dryRun", "dry-run", "onlyNamespaces", "onlyResources", "addOnly", "undelete", "recoveryTime"} {
		create := func(backup string) error {
			return n.admin.Create(t.Context(), n.restoreWith(backup, `{"`+option+`":true}`), client.DryRunAll)
		}
		n.expect("which ignores "+option+" and", func() error { return create("its") }, option)
		require.NoError(t, create("our"), option)
		require.NoError(t, create("postgres"), option)
	}
	patch := func(job client.Object, text string) error {
		return n.admin.Patch(t.Context(), job, client.RawPatch(types.MergePatchType, []byte(text)), client.DryRunAll)
	}
	own := n.create(n.restoreWith("its", `{"etcd":true,"volumes":false}`), "")
	require.NoError(t, n.start(n.builtIn, own)())
	n.expect("ignores dryRun", func() error { return patch(own, `{"spec":{"options":{"dryRun":true}}}`) }, "an edit")
	n.expect("ignores dryRun", n.start(n.builtIn, early), "the job is older than its Backup")
	require.NoError(t, patch(early, `{"metadata":{"finalizers":["backups.cozystack.io/cleanup"]}}`), "finalizers can still be changed")
}
