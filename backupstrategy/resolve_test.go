package backupstrategy

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

func etcdRef() corev1.TypedLocalObjectReference {
	return corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
}

func classEntry(group *string, kind, strategy string, parameters map[string]string) backupsv1alpha1.BackupClassStrategy {
	return backupsv1alpha1.BackupClassStrategy{
		StrategyRef: StrategyRef(strategy),
		Application: backupsv1alpha1.ApplicationSelector{APIGroup: group, Kind: kind},
		Parameters:  parameters,
	}
}

func class(entries ...backupsv1alpha1.BackupClassStrategy) backupsv1alpha1.BackupClass {
	return backupsv1alpha1.BackupClass{
		Name: "daily", Spec: backupsv1alpha1.BackupClassSpec{Strategies: entries},
	}
}

func TestResolveTakesTheFirstMatch(t *testing.T) {
	c := class(classEntry(nil, "Postgres", "p", nil), classEntry(new("apps.cozystack.io"), "Etcd", "first", nil),
		classEntry(nil, "Etcd", "second", nil))
	got, err := Resolve(&c, etcdRef())
	require.NoError(t, err)
	require.Equal(t, "first", got.StrategyRef.Name)
}

func TestResolveDefaultsTheGroupOnBothSides(t *testing.T) {
	c := class(classEntry(nil, "Etcd", "s", nil))
	for _, group := range []*string{nil, new(""), new("apps.cozystack.io")} {
		ref := etcdRef()
		ref.APIGroup = group
		_, err := Resolve(&c, ref)
		require.NoError(t, err)
	}
}

func TestNoMatchIsTerminal(t *testing.T) {
	c := class(classEntry(new("other.example"), "Etcd", "s", nil), classEntry(nil, "Postgres", "s", nil))
	_, err := Resolve(&c, etcdRef())
	require.Equal(t, fault.Terminal, fault.ClassOf(err))
	require.Equal(t, backupsv1alpha1.ReasonNoMatchingStrategy, fault.ReasonOf(err, ""))
	require.ErrorContains(t, err, `"daily"`)
}

func TestStrategyGroupAndKind(t *testing.T) {
	ref := StrategyRef("s")
	require.True(t, IsEtcdStrategy(ref))
	ref.Kind = "Postgres"
	require.True(t, InStrategyGroup(ref))
	require.False(t, IsEtcdStrategy(ref))
	require.False(t, InStrategyGroup(corev1.TypedLocalObjectReference{Kind: "Etcd"}))
}
