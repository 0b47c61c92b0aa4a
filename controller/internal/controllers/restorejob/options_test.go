package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
)

func TestOptions(t *testing.T) {
	for in, want := range map[string]time.Duration{
		``: state.DefaultTimeout, `{}`: state.DefaultTimeout, `{"restoreTimeoutSeconds":10}`: 10 * time.Second, `{"restoreTimeoutSeconds":604800}`: 7 * 24 * time.Hour,
	} {
		o, problem := state.ParseOptions(&runtime.RawExtension{Raw: []byte(in)}, "")
		require.Nil(t, problem, in)
		require.Equal(t, want, seconds(o.TimeoutSeconds), in)
	}
	for in, say := range map[string]string{
		`{"restoreTimeoutSecond":60}`:                        "spec.options.restoreTimeoutSecond is unknown",
		`{"restoreTimeoutSeconds":9}`:                        "is 9: give a whole number",
		`{"restoreTimeoutSeconds":604801}`:                   "is 604801",
		`{"restoreTimeoutSeconds":"soon"}`:                   `is "soon"`,
		`{"dryrun":true}`:                                    "dryrun is unknown: write dryRun",
		`{"restoreTimeoutSeconds":1.5}`:                      "is 1.5",
		`{"restoreTimeoutSeconds":99999999999999999999}`:     "is 9999",
		`{"restoreTimeoutSeconds":60,"safetysnapshot":true}`: "safetysnapshot is unknown",
		`{"dryRun":null}`:                                    "spec.options.dryRun is null: give true or false",
		`{"dryRun":"maybe"}`:                                 `is "maybe": give true or false`,
		`{"safetySnapshot":null}`:                            "is null: give true or false",
		`[]`:                                                 "not an object", `7`: "not an object",
	} {
		_, problem := state.ParseOptions(&runtime.RawExtension{Raw: []byte(in)}, "")
		require.NotNil(t, problem, in)
		require.Equal(t, backupsv1alpha1.ReasonOptionsInvalid, problem.Reason)
		require.Contains(t, problem.Message, say)
	}
	allowed, problem := state.ParseOptions(&runtime.RawExtension{Raw: []byte(`{"allowOtherMinor":true}`)}, "")
	require.Nil(t, problem)
	require.True(t, allowed.AllowOtherMinor)
	_, problem = state.ParseOptions(&runtime.RawExtension{Raw: []byte(`{"allowOtherMinor":"3.5"}`)}, "")
	require.Contains(t, problem.Message, "give true or false")
	o, problem := state.ParseOptions(nil, "")
	require.Nil(t, problem)
	require.Equal(t, state.DefaultTimeout, seconds(o.TimeoutSeconds))
}

func TestOptionsInAnotherSpellingGiveTheSameResult(t *testing.T) {
	for other, clean := range map[string]string{
		`{"keepOldVolumes":"30d"}`:        `{"keepOldVolumes":"720h"}`,
		`{"keepOldVolumes":" 2 Weeks"}`:   `{"keepOldVolumes":"336h"}`,
		`{"keepOldVolumes":"1d12h30m"}`:   `{"keepOldVolumes":"36h30m"}`,
		`{"restoreTimeoutSeconds":"60"}`:  `{"restoreTimeoutSeconds":60}`,
		`{"restoreTimeoutSeconds":"45m"}`: `{"restoreTimeoutSeconds":2700}`,
		`{"dryRun":"True"}`:               `{"dryRun":true}`,
		`{"safetySnapshot":"no"}`:         `{"safetySnapshot":false}`,
		`{"storageSize":"2 Gi"}`:          `{"storageSize":"2Gi"}`,
		`{"storageSize":2147483648}`:      `{"storageSize":"2147483648"}`,
	} {
		want, problem := state.ParseOptions(&runtime.RawExtension{Raw: []byte(clean)}, "")
		require.Nil(t, problem, clean)
		got, problem := state.ParseOptions(&runtime.RawExtension{Raw: []byte(other)}, "")
		require.Nil(t, problem, other)
		require.Equal(t, want, got, other)
	}
}

func TestOptionsThatChangeTheClusterAreValidated(t *testing.T) {
	for _, in := range []string{
		`{"storageSize":"2GB"}`, `{"storageSize":"-1Gi"}`, `{"storageSize":"0"}`, `{"storageSize":2}`, `{"storageSize":"1e999999999"}`,
		`{"storageClassName":"a/b"}`, `{"storageClassName":["a"]}`, `{"tls":{"client":"secret"}}`, `{"tls":{"peer":{"secretRef":{"name":1}}}}`,
	} {
		_, problem := state.ParseOptions(&runtime.RawExtension{Raw: []byte(in)}, "")
		require.NotNil(t, problem, in)
		require.Equal(t, backupsv1alpha1.ReasonOptionsInvalid, problem.Reason, in)
	}
}

func TestStorageSizeMustFitInt64(t *testing.T) {
	for size, valid := range map[string]bool{
		"7Ei": true, "9e18": true, "8Ei": false, "9999Ei": false, "10E": false, "1e99": false, "99999999999999999999": false,
	} {
		_, problem := state.ParseOptions(&runtime.RawExtension{Raw: []byte(`{"storageSize":"` + size + `"}`)}, "")
		require.Equal(t, valid, problem == nil, size)
	}
}

func TestBusyRelease(t *testing.T) {
	busy := func(reason string, age time.Duration, timeout *metav1.Duration) bool {
		hr := &fluxv2.HelmRelease{Spec: fluxv2.HelmReleaseSpec{Timeout: timeout}}
		hr.Status.Conditions = []metav1.Condition{{Type: fluxv2.ConditionReconciling, Status: metav1.ConditionTrue, Reason: reason, LastTransitionTime: metav1.NewTime(now.Add(-age))}}
		return flux.IsBusy(hr, time.Time{}, now)
	}
	require.False(t, flux.IsBusy(&fluxv2.HelmRelease{}, time.Time{}, now))
	require.True(t, busy("Progressing", 5*time.Minute, nil))
	require.False(t, busy("Progressing", 7*time.Minute, nil), "left behind by a controller that died")
	require.True(t, busy("Progressing", 7*time.Minute, &metav1.Duration{Duration: 10 * time.Minute}))
	require.False(t, busy("ProgressingWithRetry", time.Second, nil), "it waits for its next try")
}

func TestC57UnsafeRelease(t *testing.T) {
	yes, no, uninstall := true, false, fluxv2.RemediationUninstall
	for _, c := range []struct {
		name    string
		up      *fluxv2.Upgrade
		applied bool
		unsafe  string
	}{
		{"nothing said", nil, false, ""},
		{"force", &fluxv2.Upgrade{Force: true}, false, "spec.upgrade.force"},
		{"force, apply method unknown", &fluxv2.Upgrade{Force: true, ServerSideApply: "auto"}, false, "spec.upgrade.force"},
		{"force, applied server-side so far", &fluxv2.Upgrade{Force: true, ServerSideApply: "auto"}, true, ""},
		{"force, no longer server-side", &fluxv2.Upgrade{Force: true, ServerSideApply: "disabled"}, true, "spec.upgrade.force"},
		{"force with server-side apply", &fluxv2.Upgrade{Force: true, ServerSideApply: "enabled"}, false, ""},
		{"uninstalls", &fluxv2.Upgrade{Remediation: &fluxv2.UpgradeRemediation{Retries: 3, Strategy: uninstall}}, false, "spec.upgrade.remediation"},
		{"uninstalls after the last failure", &fluxv2.Upgrade{Remediation: &fluxv2.UpgradeRemediation{RemediateLastFailure: &yes, Strategy: uninstall}}, false, "spec.upgrade.remediation"},
		{"never uninstalls", &fluxv2.Upgrade{Remediation: &fluxv2.UpgradeRemediation{RemediateLastFailure: &no, Strategy: uninstall}}, false, ""},
		{"rolls back, as Cozystack 1.4 to 1.6 makes them", &fluxv2.Upgrade{Remediation: &fluxv2.UpgradeRemediation{Retries: -1}}, false, ""},
		{"as later ones make them", &fluxv2.Upgrade{Strategy: &fluxv2.ActionStrategy{Name: fluxv2.StrategyRetryOnFailure}, Remediation: &fluxv2.UpgradeRemediation{Retries: -1}}, false, ""},
	} {
		got := flux.UnsafeReason(&fluxv2.HelmRelease{Spec: fluxv2.HelmReleaseSpec{Upgrade: c.up}}, c.applied)
		if c.unsafe == "" {
			require.Empty(t, got, c.name)
		} else {
			require.Contains(t, got, c.unsafe, c.name)
		}
	}
}

func TestC57ForcedRollback(t *testing.T) {
	hr := &fluxv2.HelmRelease{Spec: fluxv2.HelmReleaseSpec{Rollback: &fluxv2.Rollback{Force: true}, Upgrade: &fluxv2.Upgrade{Remediation: &fluxv2.UpgradeRemediation{Retries: -1}}}}
	require.Contains(t, flux.UnsafeReason(hr, false), "spec.rollback.force")
	require.Empty(t, flux.UnsafeReason(hr, true))
}

func TestC57UnsafeInstall(t *testing.T) {
	yes := true
	retries := &fluxv2.Remediation{Retries: 3}
	for _, c := range []struct {
		name    string
		in      *fluxv2.Install
		history []string
		unsafe  bool
	}{
		{"nothing said", nil, nil, false},
		{"nothing about failures", &fluxv2.Install{}, nil, false},
		{"no retries", &fluxv2.Install{Remediation: &fluxv2.Remediation{}}, []string{"failed"}, false},
		{"retries, never installed", &fluxv2.Install{Remediation: retries}, nil, true},
		{"retries, the installation failed", &fluxv2.Install{Remediation: retries}, []string{"failed"}, true},
		{"the last failure", &fluxv2.Install{Remediation: &fluxv2.Remediation{RemediateLastFailure: &yes}}, []string{"failed"}, true},
		{"retries, installed", &fluxv2.Install{Remediation: retries}, []string{"deployed"}, false},
		{"retries, an upgrade failed", &fluxv2.Install{Remediation: retries}, []string{"failed", "superseded"}, false},
		{"as Cozystack makes them", &fluxv2.Install{Strategy: &fluxv2.ActionStrategy{Name: fluxv2.StrategyRetryOnFailure}, Remediation: &fluxv2.Remediation{Retries: -1}}, nil, false},
	} {
		hr := &fluxv2.HelmRelease{Spec: fluxv2.HelmReleaseSpec{Install: c.in}}
		for _, status := range c.history {
			hr.Status.History = append(hr.Status.History, fluxv2.Snapshot{Status: status})
		}
		require.Equal(t, c.unsafe, flux.UnsafeReason(hr, false) != "", c.name)
	}
}
