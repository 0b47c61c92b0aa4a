package chart

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestWhichReleasesKeepTheEtcd(t *testing.T) {
	const cozystack = "_namespace: {etcd: tenant-a}"
	essential := []string{
		"EtcdCluster", "Certificate", "Issuer", "Service", "DataStore", "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding",
	}
	for values, keeps := range map[string]bool{
		"gitops: null":                                     true,
		"keepOnUninstall: false":                           false,
		"keepOnUninstall: 'no'":                            false,
		cozystack:                                          false,
		cozystack + ", keepOnUninstall: true":              true,
		cozystack + ", gitops: {enabled: true}":            true,
		"gitops: {enabled: false, deletionPolicy: Delete}": true,
		"keepOnUninstall: false, gitops: {enabled: true}":  true,
		"keepOnUninstall: true, gitops: {enabled: true, deletionPolicy: delete}": false,
	} {
		objects, err := Objects(Request{Values: "{" + values + "}"})
		require.NoError(t, err, values)
		for _, o := range objects {
			annotations := o.GetAnnotations()
			want := keeps && slices.Contains(essential, o.GetKind())
			assert.Equal(t, want, annotations["helm.sh/resource-policy"] == "keep", "%s: %s", values, o.GetKind())
			assert.Equal(t, want, annotations["argocd.argoproj.io/sync-options"] == "Prune=false,Delete=false", "%s: %s", values, o.GetKind())
		}
		assert.Equal(t, keeps, strings.Contains(notesFor(t, "{"+values+"}"), "Uninstalling keeps"), values)
	}
}

// Without cluster access, the chart cannot tell whether the release has had both values before.
func TestNotesWarnOfAKeepValueThatHasNoEffect(t *testing.T) {
	const warning = "WARNING keepOnUninstall: true has no effect"
	assert.Contains(t, notesFor(t, "{keepOnUninstall: true, gitops: {enabled: true, deletionPolicy: Delete}}"), warning)
	assert.NotContains(t, notesFor(t, "{keepOnUninstall: true, gitops: {enabled: true}}"), warning)
}

func TestNotesSayHowToDrainTheNodeOfTheOnlyMember(t *testing.T) {
	const step = "delete pod -l etcd-operator.cozystack.io/cluster=etcd,app.kubernetes.io/name=etcd"
	assert.Contains(t, notesFor(t, "{replicas: 1, allowDowntime: true}"), step)
	assert.NotContains(t, notesFor(t, "{replicas: 3}"), step)
}
