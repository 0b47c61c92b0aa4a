package undelete

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
)

// search returns the checkpoint and the warnings of an undelete. If revisionsBeforeBase is not 0, a base follows that
// many revisions, and the log after the base is read first, as a part of its own.
func (r *recording) search(of checkpoint.Object, revisionsBeforeBase int) (*checkpoint.Checkpoint, string) {
	_, history := r.history(of)
	if revisionsBeforeBase > 0 {
		deleted, _, err := selection.LookUp(of, r.live(), Prefix)
		require.NoError(r.t, err)

		search := NewSearch(deleted)
		newer := search.History(time.Unix(0, 0))
		for _, revision := range r.revisions[revisionsBeforeBase:] {
			require.NoError(r.t, newer.Add(revision))
		}
		history = search.History(time.Unix(0, 0))
		for _, revision := range r.revisions[:revisionsBeforeBase] {
			require.NoError(r.t, history.Add(revision))
		}
	}

	deletion := history.Deletion()
	require.NotNil(r.t, deletion)
	assessment, err := deletion.Assess(r.states[deletion.Revision], selection.Presence{Intact: true})
	require.NoError(r.t, err)
	return checkpointOf(of, assessment, selection.Findings{}), strings.Join(assessment.Warnings, "\n")
}

func TestAnObjectThatReturnedAfterALaterBaseIsNotMissing(t *testing.T) {
	cm := ConfigMap("shop/settings", "")
	other := ConfigMap("shop/other", "")
	r := record(t, false, Objects{cm, other})
	r.remove(cm, other).wait(time.Hour).put(other)

	cp, warnings := r.search(settings, 2)
	assert.Empty(t, warnings)
	assert.Empty(t, cp.Suggestions())
	assert.False(t, cp.LeavesRemainder())

	r.remove(other)
	_, warnings = r.search(settings, 2)
	assert.Contains(t, warnings, "also took configmaps shop/other")
}

// The suggested restore would revert all Secrets of the namespace, and delete the record of the running release.
func TestAHelmReleaseThatIsDeployedAgainIsNotReverted(t *testing.T) {
	cm := ConfigMap("shop/settings", "")
	next := At("secrets", "shop/sh.helm.release.v1.shop.v2", Stored{Object: &corev1.Secret{}})
	next = next.With(func(o metav1.Object) { o.SetLabels(map[string]string{"owner": "helm", "status": "deployed"}) })

	for command, writes := range map[string]Objects{
		"helm rollback":          {next},
		"helm install --replace": {HelmRelease("superseded"), next},
	} {
		t.Run(command, func(t *testing.T) {
			r := record(t, false, Objects{cm, HelmRelease("deployed")})
			r.put(HelmRelease("uninstalling")).remove(cm).put(HelmRelease("uninstalled")).wait(time.Hour).put(writes...)

			for _, revisionsBeforeBase := range []int{0, 3} {
				cp, warnings := r.search(settings, revisionsBeforeBase)
				assert.Empty(t, warnings)
				assert.Empty(t, cp.Suggestions())
			}
		})
	}
}

func TestASuggestionThatLacksNewerObjectsDoesNotReplaceTheUndelete(t *testing.T) {
	cm := ConfigMap("shop/settings", "")
	newer := ConfigMap("shop/newer", "")
	release := HelmRelease("deployed")

	t.Run("a user creates an object after the uninstall", func(t *testing.T) {
		r := record(t, false, Objects{cm, release})
		r.put(HelmRelease("uninstalling")).remove(cm, release).put(newer).deleteNamespace(newer)

		cp, _ := r.search(theShop, 0)
		require.Len(t, cp.Suggestions(), 1)
		assert.True(t, cp.Suggestions()[0].Afterwards)
	})
	t.Run("a hook of the uninstall leaves an object", func(t *testing.T) {
		r := record(t, false, Objects{cm, release})
		r.put(HelmRelease("uninstalling"), newer).remove(cm, release).deleteNamespace(newer)

		cp, _ := r.search(theShop, 0)
		require.Len(t, cp.Suggestions(), 1)
		assert.False(t, cp.Suggestions()[0].Afterwards)
	})
}

func TestNoSuggestionSelectsTheDeletedNamespaceOfAReleasedVolume(t *testing.T) {
	first := Volume("first", "data", "Retain", "Released")
	second := Volume("second", "logs", "Retain", "Released")
	theFirst := checkpoint.Object{Type: kube.Volumes, Name: "first"}

	t.Run("the namespace is gone", func(t *testing.T) {
		r := record(t, false, Objects{first, second})
		r.deleteNamespace().wait(time.Hour).put(first.Terminating(), second.Terminating()).remove(first, second)

		cp, warnings := r.search(theFirst, 0)
		assert.Empty(t, cp.Suggestions())
		assert.True(t, cp.LeavesRemainder())
		assert.Regexp(t, "also took persistentvolumes second, .* Undelete each", warnings)
	})
	t.Run("the namespace exists", func(t *testing.T) {
		r := record(t, false, Objects{first, second})
		r.put(first.Terminating(), second.Terminating()).remove(first, second)

		cp, _ := r.search(theFirst, 0)
		require.Len(t, cp.Suggestions(), 1)
		written := createdBy(t, cp.Suggestions()[0].Selection, r.states[0], r.live())
		assert.Equal(t, "first second", written)
	})
}

// The change log shows only when an encrypted Namespace was removed. It is Terminating in the states before that, so
// the search must end before it assesses one of them and suggests its time.
func TestAnEncryptedNamespaceEndsTheSearch(t *testing.T) {
	shop, cm := Namespace("shop").Encrypted(), ConfigMap("shop/settings", "").Encrypted()
	for name, c := range map[string]struct {
		of   checkpoint.Object
		lose func(*recording)
	}{
		"the Namespace": {theShop, func(r *recording) {
			r.put(shop.Terminating()).wait(5*time.Second).remove(cm, shop)
		}},
		"an object in it": {settings, func(r *recording) { r.remove(cm) }},
	} {
		t.Run(name, func(t *testing.T) {
			r := record(t, false, Objects{shop, cm})
			c.lose(r)
			deleted, history := r.history(c.of)

			_, err := deleted.In(r.states[history.Deletion().Revision])

			require.ErrorContains(t, err, "Namespace shop is encrypted")
			assert.Equal(t, fault.Terminal, fault.ClassOf(err))
			assert.Equal(t, backupsv1alpha1.ReasonSelectionUnchecked, fault.ReasonOf(err, ""))
		})
	}
}
