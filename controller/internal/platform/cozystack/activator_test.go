package cozystack

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/env/helm"
)

func TestTheTakeoverLastsFromReadinessUntilTheUninstall(t *testing.T) {
	e := controlPlane.Env(t)
	ctx := t.Context()
	n := &tenant{T: t, namespace: controlPlane.Namespace(t), admin: e.Client, builtIn: clientFor(t, driver)}
	releases, err := helm.New(e.Config)
	require.NoError(t, err)
	_, err = releases.Install(ctx, n.namespace, "etcd-controller", chartDir(t), withoutCRDs)
	require.NoError(t, err)
	t.Cleanup(func() { _ = releases.Uninstall(n.namespace, "etcd-controller") })
	n.create(n.backup("etcd", "Etcd"), "")
	class := n.class("Etcd", "Etcd")
	job := n.jobOfClass("Etcd", class)
	writes := map[string]func() error{
		"a BackupJob":  n.start(n.builtIn, job),
		"a RestoreJob": n.start(n.builtIn, n.create(n.restoreWith("etcd", `{"restoreTimeoutSeconds":60}`), "")),
		"a snapshot":   func() error { return n.builtIn.Create(ctx, n.snapshot(job.GetName()), client.DryRunAll) },
	}
	expectAll := func(text, when string) {
		for what, write := range writes {
			n.expect(text, write, what+" "+when)
		}
	}
	readiness := make(chan error)
	a := n.activator()
	a.Ready = append(a.Ready, func(*http.Request) error { return <-readiness })
	running, stop := context.WithCancel(ctx)
	defer stop()
	go func() { _ = a.Start(running) }()
	for range 2 { // the second check shows that the first has had its effect
		readiness <- errors.New("the caches are syncing")
	}
	n.expect(reserved, n.start(n.builtIn, n.create(n.restoreWith("etcd", `{"dryRun":true}`), "")), "that driver would ignore the option")
	n.create(n.backup("kubernetes-prod-etcd", "Etcd"), "")
	n.expect(reserved, n.start(n.builtIn, n.restoreJob("other", "kubernetes-prod-etcd", "")), "that driver would replace the etcd named etcd")
	expectAll("", "before the controller is ready")
	close(readiness)
	expectAll(reserved, "once it is ready")
	stop()

	upgrade := func() string {
		release, err := releases.Upgrade(ctx, n.namespace, "etcd-controller", chartDir(t), withoutCRDs)
		require.NoError(t, err)
		return release.Manifest
	}
	require.Contains(t, upgrade(), "resource('takeover')", "retrying a failed install must not take over")
	expectAll(reserved, "after an upgrade, while no controller runs")

	// An earlier chart has no such condition, and its controller binds no Role.
	policy := &admissionv1.ValidatingAdmissionPolicy{}
	policy.Name = policyJobs
	earlier := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"variables":null,"validations":[{"expression":"true"}]}}`))
	require.NoError(t, n.admin.Patch(ctx, policy, earlier))
	require.NotContains(t, upgrade(), "resource('takeover')")
	expectAll(reserved, "after an upgrade from an earlier chart")

	require.NoError(t, releases.Uninstall(n.namespace, "etcd-controller"))
	key := client.ObjectKey{Namespace: n.namespace, Name: TakeoverRole}
	n.expect("not found", func() error { return n.admin.Get(ctx, key, &rbacv1.RoleBinding{}) }, "the next install must wait again")
}

// The new Pod of such an upgrade is not ready before the takeover, so the running leader must activate it.
func TestTheRunningLeaderActivatesATakeoverThatAnUpgradeEnables(t *testing.T) {
	e := controlPlane.Env(t)
	ctx := t.Context()
	n := &tenant{T: t, namespace: controlPlane.Namespace(t), admin: e.Client, builtIn: clientFor(t, driver)}
	valuesWith := func(takeover bool) map[string]any {
		return map[string]any{"crds": withoutCRDs["crds"], "takeover": map[string]any{"enabled": takeover}}
	}
	releases, err := helm.New(e.Config)
	require.NoError(t, err)
	_, err = releases.Install(ctx, n.namespace, "etcd-controller", chartDir(t), valuesWith(false))
	require.NoError(t, err)
	t.Cleanup(func() { _ = releases.Uninstall(n.namespace, "etcd-controller") })
	startJob := n.start(n.builtIn, n.jobOfClass("Etcd", n.class("Etcd", "Etcd")))

	readiness := make(chan error)
	leader := n.activator()
	leader.Ready = append(leader.Ready, func(*http.Request) error { return <-readiness })
	go func() { _ = leader.Start(ctx) }()
	readiness <- nil // the leader looks for the Role, and finds none
	close(readiness)
	n.expect("", startJob, "while the takeover is disabled")

	_, err = releases.Upgrade(ctx, n.namespace, "etcd-controller", chartDir(t), valuesWith(true))
	require.NoError(t, err)
	n.expect(reserved, startJob, "after the upgrade")
}
