package selection

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

func TestADeletionThatIsStillRunningNamesTheDisksToSave(t *testing.T) {
	const saveData = `^VolumeAtRisk: .* PersistentVolume pv-data \(claim shop/data\)\. .*kubectl patch pv pv-data -p '.*"Retain"}}'`
	shop := namespace("shop")
	cm := configMap("shop/settings", "")
	data := claim("shop/data", "pv-data")
	logs := claim("shop/logs", "pv-logs")
	dataVolume := volume("pv-data", "data", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound)
	logsVolume := volume("pv-logs", "logs", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound)
	retained := volume("pv-data", "data", corev1.PersistentVolumeReclaimRetain, corev1.VolumeBound)
	released := volume("pv-data", "data", corev1.PersistentVolumeReclaimDelete, corev1.VolumeReleased)
	theClaim := checkpoint.Object{Type: "pvc", Namespace: "shop", Name: "data"}
	theBlog := checkpoint.Object{Type: "ns", Name: "blog"}
	then := encode(t, false, objects{shop, namespace("blog"), cm, data, logs, dataVolume, logsVolume})
	for name, c := range map[string]struct {
		of   checkpoint.Object
		now  objects
		want string
	}{
		"a claim that a Pod uses": {theClaim, objects{shop, data.terminating(), logs, dataVolume, logsVolume}, saveData},
		"a namespace": {theShop, objects{shop.terminating(), data.terminating(), logs, dataVolume, logsVolume},
			`^VolumeAtRisk: .*kubectl patch pv pv-data pv-logs -p`},
		"an object of that namespace": {settings, objects{shop.terminating(), data, dataVolume}, saveData},
		"an owner with a finalizer":   {settings, objects{shop, cm.terminating(), data.ownedBy(cm), dataVolume}, saveData},
		"a volume that is released":   {theShop, objects{shop.terminating(), released}, saveData},
		"a retained volume":           {theClaim, objects{shop, data.terminating(), retained}, "^NotDeleted: .* still being deleted"},
		"a namespace without disks":   {theShop, objects{shop.terminating(), data, retained}, "^NamespaceTerminating: .* now"},
		"a disk of another namespace": {theBlog, objects{shop, namespace("blog").terminating(), data.terminating(), dataVolume}, "^NamespaceTerminating"},
	} {
		now := encode(t, false, c.now)
		_, refusal, err := LookUp(c.of, now, prefix)
		require.NoError(t, err)
		assert.Regexp(t, c.want, refusalOf(Findings{Refusal: refusal}), "%s, from the running etcd alone", name)

		found := run(t, checkpoint.Selection{Undelete: c.of, AddOnly: true}, then, now, maxMemory)
		assert.Regexp(t, c.want, refusalOf(found), "%s, with a recovery target", name)
	}
	now := encode(t, false, objects{shop.terminating(), data, dataVolume})
	assert.Regexp(t, saveData, refusalOf(run(t, only("shop"), then, now, maxMemory)), "a partial restore")
}

func TestTheCommandThatSavesManyDisksIsNotCutOff(t *testing.T) {
	now := objects{namespace("shop").terminating()}
	for i := range 200 {
		name := fmt.Sprintf("pvc-%036d", i)
		now = append(now, volume(name, name, corev1.PersistentVolumeReclaimDelete, corev1.VolumeReleased))
	}
	_, refusal, err := LookUp(theShop, encode(t, false, now), prefix)
	require.NoError(t, err)
	named := strings.Count(refusal.Message, "(claim ")
	require.Contains(t, refusal.Message, fmt.Sprintf("and %d more", 200-named))
	require.Less(t, len(refusal.Message), status.MaxMessage)
}

func TestTheUndeleteOfANamespaceNamesTheDisksThatItsTerminatingObjectsHold(t *testing.T) {
	const saveBoth = `^VolumeAtRisk: .*kubectl patch pv pv-data pv-logs -p`
	shop := namespace("shop")
	cm := configMap("shop/settings", "")
	data := claim("shop/data", "pv-data")
	logs := claim("shop/logs", "pv-logs")
	dataVolume := volume("pv-data", "data", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound)
	logsVolume := volume("pv-logs", "logs", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound)
	retained := volume("pv-data", "data", corev1.PersistentVolumeReclaimRetain, corev1.VolumeBound)
	then := encode(t, false, objects{shop, cm, configMap("shop/deleted", ""), data, logs, dataVolume, logsVolume})
	for name, c := range map[string]struct {
		now  objects
		want string
	}{
		"it exists":          {objects{shop, data.terminating(), logs.terminating(), dataVolume, logsVolume}, saveBoth},
		"it was forced away": {objects{data.terminating(), logs.terminating(), dataVolume, logsVolume}, saveBoth},
		"one claim stays":    {objects{shop, data.terminating(), logs, dataVolume, logsVolume}, `^VolumeAtRisk: .*patch pv pv-data -p`},
		"a retained volume":  {objects{shop, data.terminating(), logs, retained, logsVolume}, "^passed"},
	} {
		now := encode(t, false, c.now)
		_, refusal, err := LookUp(theShop, now, prefix)
		require.NoError(t, err)
		assert.Regexp(t, c.want, refusalOf(Findings{Refusal: refusal}), "%s, from the running etcd alone", name)

		found := run(t, checkpoint.Selection{Undelete: theShop, AddOnly: true}, then, now, maxMemory)
		assert.Regexp(t, c.want, refusalOf(found), "%s, with a recovery target", name)
	}

	now := encode(t, false, objects{shop, cm.terminating(), data.ownedBy(cm), logs, dataVolume, logsVolume})
	found := run(t, checkpoint.Selection{Undelete: theShop, AddOnly: true}, then, now, maxMemory)
	assert.Regexp(t, `^VolumeAtRisk: act now: configmaps shop/settings .*patch pv pv-data -p`, refusalOf(found), "an owner of a claim")
}

func TestADeletionIsBlamedOnlyForTheClaimsThatItReaches(t *testing.T) {
	const onlyData = `^VolumeAtRisk: .*kubectl patch pv pv-data -p`
	cm := configMap("shop/settings", "")
	crd := definition("x.io", "v1")
	instance := widget("x.io", "shop/db")
	data := claim("shop/data", "pv-data")
	theClaim := checkpoint.Object{Type: "pvc", Namespace: "shop", Name: "data"}
	theCRD := checkpoint.Object{Type: "crd", Name: "widgets.x.io"}
	for name, c := range map[string]struct {
		of   checkpoint.Object
		now  objects
		want string
	}{
		"a claim":              {theClaim, objects{data.terminating()}, onlyData},
		"an owner":             {settings, objects{cm.terminating(), data.ownedBy(cm)}, onlyData},
		"an unrelated object":  {settings, objects{cm.terminating(), data}, "^NotDeleted"},
		"a CRD":                {theCRD, objects{crd.terminating(), instance.terminating(), data.ownedBy(instance)}, onlyData},
		"an owner that's gone": {theCRD, objects{crd.terminating(), data.ownedBy(instance).terminating()}, onlyData},
	} {
		now := slices.Concat(c.now, objects{
			namespace("shop"),
			claim("shop/logs", "pv-logs").terminating(),
			volume("pv-data", "data", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound),
			volume("pv-logs", "logs", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound),
		})
		_, refusal, err := LookUp(c.of, encode(t, false, now), prefix)
		require.NoError(t, err)
		assert.Regexp(t, c.want, refusalOf(Findings{Refusal: refusal}), name)
	}
}
