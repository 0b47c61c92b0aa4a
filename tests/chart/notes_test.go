package chart

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func notesFor(t *testing.T, values string) string {
	t.Helper()
	release, err := Render(Request{Values: values})
	require.NoError(t, err)
	return release.Info.Notes
}

func TestNotesWarnOfAVulnerableVersion(t *testing.T) {
	for affected, fixed := range map[string]string{"3.5.32": "3.5.37", "v3.6.2": "3.6.18", "3.6.17": "3.6.18", "3.7.0": "3.7.5"} {
		assert.Contains(t, notesFor(t, "version: "+affected), "Set version to "+fixed)
		assert.NotContains(t, notesFor(t, "version: "+fixed), "Set version")
	}
}

func TestNotesSayHowToTakeTheFirstBackup(t *testing.T) {
	assert.Contains(t, notesFor(t, ""), "kubectl cozy-etcd backup -n tenant-a --wait")
}

func TestNotesWaitForThePromotionOfTheLastMember(t *testing.T) {
	const wait = "s\n  kubectl -n tenant-a wait etcdcluster/etcd --for=condition=Progressing=False --timeout=2m\n  kubectl"
	assert.Contains(t, notesFor(t, "replicas: 3"), wait)
	assert.NotContains(t, notesFor(t, "replicas: 1"), "Progressing")
}

// The EtcdCluster gets a commit only later, and does not exist right after the install.
func TestNotesWaitForTheEtcdInGitOpsMode(t *testing.T) {
	notes := notesFor(t, "gitops: {enabled: true}")
	assert.Contains(t, notes, "wait etcds.gitops.cozy-etcd.io/etcd --for=condition=Ready")
	assert.NotContains(t, notes, "wait etcdcluster/etcd")
	assert.NotContains(t, notes, "immediately")
}
