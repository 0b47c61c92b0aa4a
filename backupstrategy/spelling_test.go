package backupstrategy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

func TestCheckReportsMisspelledNames(t *testing.T) {
	check := func(parameters, onStrategy, onClass map[string]string, key string) []string {
		strategy := &strategyv1alpha1.Etcd{}
		class := backupsv1alpha1.BackupClass{}
		strategy.Name = "s"
		strategy.Annotations = onStrategy
		class.Annotations = onClass
		strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
			Endpoint: "https://s3.example", Bucket: "backups", Key: "{{ .Application.metadata.namespace }}/" + key,
			CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "credentials"},
		}
		class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{{
			StrategyRef: StrategyRef("s"), Application: backupsv1alpha1.ApplicationSelector{Kind: "Etcd"}, Parameters: parameters,
		}}
		return Check(strategy, []backupsv1alpha1.BackupClass{class})
	}
	expect := func(problems []string, want string) {
		t.Helper()
		if assert.Len(t, problems, 1, want) {
			assert.Contains(t, problems[0], want)
		}
	}
	for name, want := range map[string]string{
		"Retention.maxCount": "retention.maxCount", "retension.maxCount": "retention.maxCount", "retention.maxcount": "retention.maxCount",
		"Restore.method": "restore.method", "proof.drillevery": "proof.drillEvery",
	} {
		expect(check(map[string]string{name: "1"}, nil, nil, ""), `write "`+want+`"`)
	}
	expect(check(nil, map[string]string{"cozy-etcd.io/secret-recipients": ""}, nil, ""), `write "cozy-etcd.io/secrets-recipients"`)
	expect(check(nil, nil, map[string]string{"cozy-etcd.io/secrets-recipients": ""}, ""), "has no effect on a BackupClass")
	require.Empty(t, check(map[string]string{"schedule": "daily"}, nil, nil, "{{ .Parameters.schedule }}/"), "a template reads it")
	require.Empty(t, check(map[string]string{
		verificationpolicy.ParameterLevel: "Stored", verificationpolicy.ParameterSample: "1", verificationpolicy.ParameterVerifyEvery: "0", verificationpolicy.ParameterTestRestoreEvery: "0",
	}, nil, nil, ""))
}

// Ignoring a misspelled rule would delete Backups that it was meant to keep.
func TestMisspelledRetentionRuleDisablesRetention(t *testing.T) {
	_, err := ParseRetention(map[string]string{"retention.maxCount": "2", "Retention.monthly": "12"}, nil)
	assert.ErrorContains(t, err, `write "retention.monthly"`)
	_, err = ParseRetention(map[string]string{"retention.maxCount": "2"}, map[string]string{"cozy-etcd.io/retension.maxCount": "30"})
	assert.ErrorContains(t, err, `write "cozy-etcd.io/retention.maxCount"`)
	_, err = ParseRetention(map[string]string{"retention.maxCount": "2", "Schedule.window": "1h"}, nil)
	assert.NoError(t, err, "a mistake in another family does not affect retention")
}

func TestParametersAcceptOtherSpellingsOfValues(t *testing.T) {
	const day = 24 * time.Hour
	rules, err := ParseRetention(map[string]string{
		"retention.maxAge": "30 days", "retention.othersMaxAge": "1.5D", "retention.dryRun": "Yes",
	}, nil)
	assert.NoError(t, err)
	assert.Equal(t, Retention{MaxAge: 30 * day, OthersMaxAge: 36 * time.Hour, DryRun: true}, rules)
	policy, err := verificationpolicy.PolicyOf(map[string]string{verificationpolicy.ParameterVerifyEvery: "2w", verificationpolicy.ParameterTestRestoreEvery: "1d12h"})
	assert.NoError(t, err)
	assert.Equal(t, []time.Duration{14 * day, 36 * time.Hour}, []time.Duration{policy.VerifyEvery, policy.TestRestoreEvery})
	_, err = ParseRetention(map[string]string{"retention.maxAge": "6M"}, nil)
	assert.Error(t, err, "months or minutes")
}
