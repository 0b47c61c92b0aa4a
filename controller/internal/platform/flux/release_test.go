package flux

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

var now = time.Unix(1_800_000_000, 0)

func TestSuspendedReleaseIsIdleOnceFluxHasObservedIt(t *testing.T) {
	hr := &fluxv2.HelmRelease{Generation: 4, Spec: fluxv2.HelmReleaseSpec{Suspend: true}}
	hr.Status.ObservedGeneration = 3
	require.True(t, IsBusy(hr, now.Add(-time.Second), now), "an action may just have started")
	require.False(t, IsBusy(hr, now.Add(-SuspendGracePeriod), now), "helm-controller is not running")
	hr.Status.Conditions = []metav1.Condition{
		{
			Type: fluxv2.ConditionReconciling, Status: metav1.ConditionTrue, Reason: "Progressing",
			LastTransitionTime: metav1.NewTime(now.Add(-time.Minute)),
		},
	}
	require.True(t, IsBusy(hr, now.Add(-SuspendGracePeriod), now), "an action is in progress")
	hr.Status.ObservedGeneration = 4
	require.False(t, IsBusy(hr, now, now), "the condition is outdated")
}

func TestBusyRelease(t *testing.T) {
	busy := func(reason string, age time.Duration, timeout *metav1.Duration) bool {
		hr := &fluxv2.HelmRelease{Spec: fluxv2.HelmReleaseSpec{Timeout: timeout}}
		hr.Status.Conditions = []metav1.Condition{
			{Type: fluxv2.ConditionReconciling, Status: metav1.ConditionTrue, Reason: reason, LastTransitionTime: metav1.NewTime(now.Add(-age))},
		}
		return IsBusy(hr, time.Time{}, now)
	}
	require.False(t, IsBusy(&fluxv2.HelmRelease{}, time.Time{}, now))
	require.True(t, busy("Progressing", 5*time.Minute, nil))
	require.False(t, busy("Progressing", 7*time.Minute, nil), "left behind by a controller that crashed")
	require.True(t, busy("Progressing", 7*time.Minute, &metav1.Duration{Duration: 10 * time.Minute}))
	require.False(t, busy("ProgressingWithRetry", time.Second, nil), "waiting for its next retry")
}

func TestUnsafeRelease(t *testing.T) {
	yes := true
	no := false
	uninstall := fluxv2.RemediationUninstall
	for _, c := range []struct {
		name    string
		up      *fluxv2.Upgrade
		applied bool
		unsafe  string
	}{
		{"defaults", nil, false, ""},
		{"force", &fluxv2.Upgrade{Force: true}, false, "spec.upgrade.force"},
		{"force, apply method unknown", &fluxv2.Upgrade{Force: true, ServerSideApply: "auto"}, false, "spec.upgrade.force"},
		{"force, applied server-side so far", &fluxv2.Upgrade{Force: true, ServerSideApply: "auto"}, true, ""},
		{"force, no longer server-side", &fluxv2.Upgrade{Force: true, ServerSideApply: "disabled"}, true, "spec.upgrade.force"},
		{"force with server-side apply", &fluxv2.Upgrade{Force: true, ServerSideApply: "enabled"}, false, ""},
		{
			"uninstalls", &fluxv2.Upgrade{Remediation: &fluxv2.UpgradeRemediation{Retries: 3, Strategy: uninstall}}, false,
			"spec.upgrade.remediation",
		},
		{
			"uninstalls after the last failure", &fluxv2.Upgrade{
				Remediation: &fluxv2.UpgradeRemediation{RemediateLastFailure: &yes, Strategy: uninstall},
			}, false, "spec.upgrade.remediation",
		},
		{
			"never uninstalls", &fluxv2.Upgrade{Remediation: &fluxv2.UpgradeRemediation{RemediateLastFailure: &no, Strategy: uninstall}}, false,
			"",
		},
		{"rolls back, as in Cozystack 1.4 to 1.6", &fluxv2.Upgrade{Remediation: &fluxv2.UpgradeRemediation{Retries: -1}}, false, ""},
		{
			"as in later Cozystack versions", &fluxv2.Upgrade{
				Strategy: &fluxv2.ActionStrategy{Name: fluxv2.StrategyRetryOnFailure}, Remediation: &fluxv2.UpgradeRemediation{Retries: -1},
			}, false, "",
		},
	} {
		got := UnsafeReason(&fluxv2.HelmRelease{Spec: fluxv2.HelmReleaseSpec{Upgrade: c.up}}, c.applied)
		if c.unsafe == "" {
			require.Empty(t, got, c.name)
		} else {
			require.Contains(t, got, c.unsafe, c.name)
		}
	}
}

func TestForcedRollback(t *testing.T) {
	hr := &fluxv2.HelmRelease{
		Spec: fluxv2.HelmReleaseSpec{
			Rollback: &fluxv2.Rollback{Force: true}, Upgrade: &fluxv2.Upgrade{Remediation: &fluxv2.UpgradeRemediation{Retries: -1}},
		},
	}
	require.Contains(t, UnsafeReason(hr, false), "spec.rollback.force")
	require.Empty(t, UnsafeReason(hr, true))
}

func TestUnsafeInstall(t *testing.T) {
	yes := true
	retries := &fluxv2.Remediation{Retries: 3}
	for _, c := range []struct {
		name    string
		in      *fluxv2.Install
		history []string
		unsafe  bool
	}{
		{"defaults", nil, nil, false},
		{"no remediation", &fluxv2.Install{}, nil, false},
		{"no retries", &fluxv2.Install{Remediation: &fluxv2.Remediation{}}, []string{"failed"}, false},
		{"retries, never installed", &fluxv2.Install{Remediation: retries}, nil, true},
		{"retries, the installation failed", &fluxv2.Install{Remediation: retries}, []string{"failed"}, true},
		{"the last failure", &fluxv2.Install{Remediation: &fluxv2.Remediation{RemediateLastFailure: &yes}}, []string{"failed"}, true},
		{"retries, installed", &fluxv2.Install{Remediation: retries}, []string{"deployed"}, false},
		{"retries, an upgrade failed", &fluxv2.Install{Remediation: retries}, []string{"failed", "superseded"}, false},
		{
			"as in Cozystack", &fluxv2.Install{
				Strategy: &fluxv2.ActionStrategy{Name: fluxv2.StrategyRetryOnFailure}, Remediation: &fluxv2.Remediation{Retries: -1},
			}, nil, false,
		},
	} {
		hr := &fluxv2.HelmRelease{Spec: fluxv2.HelmReleaseSpec{Install: c.in}}
		for _, status := range c.history {
			hr.Status.History = append(hr.Status.History, fluxv2.Snapshot{Status: status})
		}
		require.Equal(t, c.unsafe, UnsafeReason(hr, false) != "", c.name)
	}
}
