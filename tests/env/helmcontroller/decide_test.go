package helmcontroller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

func TestNextStep(t *testing.T) {
	upgraded := func(r fluxv2.UpgradeRemediation, failures int64, versions ...string) *fluxv2.HelmRelease {
		hr := &fluxv2.HelmRelease{Spec: fluxv2.HelmReleaseSpec{Upgrade: &fluxv2.Upgrade{Remediation: &r}}}
		hr.Status.LastAttemptedReleaseAction = "upgrade"
		hr.Status.UpgradeFailures = failures
		for _, s := range versions {
			hr.Status.History = append(hr.Status.History, fluxv2.Snapshot{Status: s})
		}
		return hr
	}
	installed := func(r fluxv2.Remediation, failures int64) *fluxv2.HelmRelease {
		hr := &fluxv2.HelmRelease{Spec: fluxv2.HelmReleaseSpec{Install: &fluxv2.Install{Remediation: &r}}}
		hr.Status.LastAttemptedReleaseAction = "install"
		hr.Status.InstallFailures = failures
		return hr
	}
	retry := upgraded(fluxv2.UpgradeRemediation{Strategy: "uninstall", Retries: -1}, 7)
	retry.Spec.Upgrade.Strategy = &fluxv2.ActionStrategy{Name: fluxv2.StrategyRetryOnFailure}
	corrects := &fluxv2.HelmRelease{
		Spec: fluxv2.HelmReleaseSpec{DriftDetection: &fluxv2.DriftDetection{Mode: "enabled"}},
	}
	warns := &fluxv2.HelmRelease{Spec: fluxv2.HelmReleaseSpec{DriftDetection: &fluxv2.DriftDetection{Mode: "warn"}}}
	leavesLastFailure := fluxv2.UpgradeRemediation{Retries: 1, RemediateLastFailure: new(false)}
	none := &fluxv2.HelmRelease{}

	cases := []struct {
		name      string
		hr        *fluxv2.HelmRelease
		state     state
		forced    bool
		want      step
		exhausted bool
	}{
		{
			name:  "absent installs",
			hr:    none,
			state: absent,
			want:  stepInstall,
		},
		{
			name:      "absent after a failure without retries stops",
			hr:        installed(fluxv2.Remediation{}, 1),
			state:     absent,
			want:      stepNone,
			exhausted: true,
		},
		{
			name:   "absent after a failure, forced, installs",
			hr:     installed(fluxv2.Remediation{}, 1),
			state:  absent,
			forced: true,
			want:   stepInstall,
		},
		{
			name:  "absent with a retry left installs",
			hr:    installed(fluxv2.Remediation{Retries: 1}, 1),
			state: absent,
			want:  stepInstall,
		},
		{
			name:  "absent with endless retries installs",
			hr:    installed(fluxv2.Remediation{Retries: -1}, 99),
			state: absent,
			want:  stepInstall,
		},
		{
			name:  "out of sync upgrades",
			hr:    none,
			state: outOfSync,
			want:  stepUpgrade,
		},
		{
			name:      "out of sync after a rollback without retry stops",
			hr:        upgraded(fluxv2.UpgradeRemediation{}, 1),
			state:     outOfSync,
			want:      stepNone,
			exhausted: true,
		},
		{
			name:  "foreign release is taken over",
			hr:    none,
			state: unmanaged,
			want:  stepUpgrade,
		},
		{
			name:  "interrupted is unlocked",
			hr:    none,
			state: locked,
			want:  stepUnlock,
		},
		{
			name:  "in sync does nothing",
			hr:    none,
			state: inSync,
			want:  stepNone,
		},
		{
			name:   "in sync and forced upgrades",
			hr:     none,
			state:  inSync,
			forced: true,
			want:   stepUpgrade,
		},
		{
			name:  "drift is corrected",
			hr:    corrects,
			state: drifted,
			want:  stepCorrect,
		},
		{
			name:  "drift is only reported",
			hr:    warns,
			state: drifted,
			want:  stepNone,
		},
		{
			name:  "failed without a previous attempt upgrades",
			hr:    none,
			state: failed,
			want:  stepUpgrade,
		},
		{
			name:  "failed in an older generation upgrades",
			hr:    upgraded(fluxv2.UpgradeRemediation{}, 0),
			state: failed,
			want:  stepUpgrade,
		},
		{
			name:      "failed without retries stops",
			hr:        upgraded(fluxv2.UpgradeRemediation{}, 1, "failed", "superseded"),
			state:     failed,
			want:      stepNone,
			exhausted: true,
		},
		{
			name:   "failed and forced upgrades",
			hr:     upgraded(fluxv2.UpgradeRemediation{}, 1),
			state:  failed,
			forced: true,
			want:   stepUpgrade,
		},
		{
			name:  "failed with retries rolls back",
			hr:    upgraded(fluxv2.UpgradeRemediation{Retries: 1}, 1, "failed", "superseded"),
			state: failed,
			want:  stepRollback,
		},
		{
			name:  "last failure with retries is remediated too",
			hr:    upgraded(fluxv2.UpgradeRemediation{Retries: 1}, 2, "failed", "superseded"),
			state: failed,
			want:  stepRollback,
		},
		{
			name:      "last failure is left alone on request",
			hr:        upgraded(leavesLastFailure, 2, "failed", "superseded"),
			state:     failed,
			want:      stepNone,
			exhausted: true,
		},
		{
			name:  "only failure is remediated on request",
			hr:    upgraded(fluxv2.UpgradeRemediation{RemediateLastFailure: new(true)}, 1, "failed", "superseded"),
			state: failed,
			want:  stepRollback,
		},
		{
			name:      "nothing to roll back to stops",
			hr:        upgraded(fluxv2.UpgradeRemediation{Retries: 1}, 1, "failed"),
			state:     failed,
			want:      stepNone,
			exhausted: true,
		},
		{
			name:  "failed upgrade uninstalls",
			hr:    upgraded(fluxv2.UpgradeRemediation{Retries: 1, Strategy: "uninstall"}, 1),
			state: failed,
			want:  stepUninstall,
		},
		{
			name:  "failed install uninstalls",
			hr:    installed(fluxv2.Remediation{Retries: 1}, 1),
			state: failed,
			want:  stepUninstall,
		},
		{
			name:      "failed install without retries stays as it is",
			hr:        installed(fluxv2.Remediation{}, 1),
			state:     failed,
			want:      stepNone,
			exhausted: true,
		},
		{
			name:  "RetryOnFailure makes remediation retries harmless",
			hr:    retry,
			state: failed,
			want:  stepUpgrade,
		},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			got, err := nextStep(c.hr, c.state, c.forced)
			if c.exhausted {
				require.ErrorIs(t, err, errExhausted)
			} else {
				require.NoError(t, err)
			}
			require.Equal(t, c.want, got)
		})
	}
}

func TestRetryInterval(t *testing.T) {
	hr := &fluxv2.HelmRelease{}
	require.Equal(t, 5*time.Minute, retryInterval(hr))
	hr.Spec.Install = &fluxv2.Install{
		Strategy: &fluxv2.ActionStrategy{
			Name:          fluxv2.StrategyRetryOnFailure,
			RetryInterval: &metav1.Duration{Duration: time.Second},
		},
	}
	hr.Status.LastAttemptedReleaseAction = "install"
	require.Equal(t, time.Second, retryInterval(hr))
}
