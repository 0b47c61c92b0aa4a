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
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

func TestADeletionThatIsStillRunningNamesTheDisksToSave(t *testing.T) {
	const saveData = `^VolumeAtRisk: .* PersistentVolume pv-data \(claim shop/data\)\. .*kubectl patch pv pv-data -p '.*"Retain"}}'`
	shop := Namespace("shop")
	cm := ConfigMap("shop/settings", "")
	data := Claim("shop/data", "pv-data")
	logs := Claim("shop/logs", "pv-logs")
	dataVolume := Volume("pv-data", "data", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound)
	logsVolume := Volume("pv-logs", "logs", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound)
	retained := Volume("pv-data", "data", corev1.PersistentVolumeReclaimRetain, corev1.VolumeBound)
	released := Volume("pv-data", "data", corev1.PersistentVolumeReclaimDelete, corev1.VolumeReleased)
	theClaim := checkpoint.Object{Type: "pvc", Namespace: "shop", Name: "data"}
	theBlog := checkpoint.Object{Type: "ns", Name: "blog"}
	then := Encode(t, false, Objects{shop, Namespace("blog"), cm, data, logs, dataVolume, logsVolume})
	for name, c := range map[string]struct {
		of   checkpoint.Object
		now  Objects
		want string
	}{
		"a claim that a Pod uses": {theClaim, Objects{shop, data.Terminating(), logs, dataVolume, logsVolume}, saveData},
		"a namespace": {theShop, Objects{shop.Terminating(), data.Terminating(), logs, dataVolume, logsVolume},
			`^VolumeAtRisk: .*kubectl patch pv pv-data pv-logs -p`},
		"an object of that namespace": {settings, Objects{shop.Terminating(), data, dataVolume}, saveData},
		"an owner with a finalizer":   {settings, Objects{shop, cm.Terminating(), data.OwnedBy(cm), dataVolume}, saveData},
		"a volume that is released":   {theShop, Objects{shop.Terminating(), released}, saveData},
		"a retained volume":           {theClaim, Objects{shop, data.Terminating(), retained}, "^NotDeleted: .* still being deleted"},
		"a namespace without disks":   {theShop, Objects{shop.Terminating(), data, retained}, "^NamespaceTerminating: .* now"},
		"a disk of another namespace": {theBlog, Objects{shop, Namespace("blog").Terminating(), data.Terminating(), dataVolume}, "^NamespaceTerminating"},
	} {
		now := Encode(t, false, c.now)
		_, refusal, err := LookUp(c.of, now, Prefix)
		require.NoError(t, err)
		assert.Regexp(t, c.want, refusalOf(Findings{Refusal: refusal}), "%s, from the running etcd alone", name)

		found := run(t, checkpoint.Selection{Undelete: c.of, AddOnly: true}, then, now, maxMemory)
		assert.Regexp(t, c.want, refusalOf(found), "%s, with a recovery target", name)
	}
	now := Encode(t, false, Objects{shop.Terminating(), data, dataVolume})
	assert.Regexp(t, saveData, refusalOf(run(t, only("shop"), then, now, maxMemory)), "a partial restore")
}

func TestTheCommandThatSavesManyDisksIsNotCutOff(t *testing.T) {
	now := Objects{Namespace("shop").Terminating()}
	for i := range 200 {
		name := fmt.Sprintf("pvc-%036d", i)
		now = append(now, Volume(name, name, corev1.PersistentVolumeReclaimDelete, corev1.VolumeReleased))
	}
	_, refusal, err := LookUp(theShop, Encode(t, false, now), Prefix)
	require.NoError(t, err)
	named := strings.Count(refusal.Message, "(claim ")
	require.Contains(t, refusal.Message, fmt.Sprintf("and %d more", 200-named))
	require.Less(t, len(refusal.Message), status.MaxMessage)
}

func TestTheUndeleteOfANamespaceNamesTheDisksThatItsTerminatingObjectsHold(t *testing.T) {
	const saveBoth = `^VolumeAtRisk: .*kubectl patch pv pv-data pv-logs -p`
	shop := Namespace("shop")
	cm := ConfigMap("shop/settings", "")
	data := Claim("shop/data", "pv-data")
	logs := Claim("shop/logs", "pv-logs")
	dataVolume := Volume("pv-data", "data", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound)
	logsVolume := Volume("pv-logs", "logs", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound)
	retained := Volume("pv-data", "data", corev1.PersistentVolumeReclaimRetain, corev1.VolumeBound)
	then := Encode(t, false, Objects{shop, cm, ConfigMap("shop/deleted", ""), data, logs, dataVolume, logsVolume})
	for name, c := range map[string]struct {
		now  Objects
		want string
	}{
		"it exists":          {Objects{shop, data.Terminating(), logs.Terminating(), dataVolume, logsVolume}, saveBoth},
		"it was forced away": {Objects{data.Terminating(), logs.Terminating(), dataVolume, logsVolume}, saveBoth},
		"one claim stays":    {Objects{shop, data.Terminating(), logs, dataVolume, logsVolume}, `^VolumeAtRisk: .*patch pv pv-data -p`},
		"a retained volume":  {Objects{shop, data.Terminating(), logs, retained, logsVolume}, "^passed"},
	} {
		now := Encode(t, false, c.now)
		_, refusal, err := LookUp(theShop, now, Prefix)
		require.NoError(t, err)
		assert.Regexp(t, c.want, refusalOf(Findings{Refusal: refusal}), "%s, from the running etcd alone", name)

		found := run(t, checkpoint.Selection{Undelete: theShop, AddOnly: true}, then, now, maxMemory)
		assert.Regexp(t, c.want, refusalOf(found), "%s, with a recovery target", name)
	}

	now := Encode(t, false, Objects{shop, cm.Terminating(), data.OwnedBy(cm), logs, dataVolume, logsVolume})
	found := run(t, checkpoint.Selection{Undelete: theShop, AddOnly: true}, then, now, maxMemory)
	assert.Regexp(t, `^VolumeAtRisk: act now: configmaps shop/settings .*patch pv pv-data -p`, refusalOf(found), "an owner of a claim")
}

func TestADeletionIsBlamedOnlyForTheClaimsThatItReaches(t *testing.T) {
	const onlyData = `^VolumeAtRisk: .*kubectl patch pv pv-data -p`
	cm := ConfigMap("shop/settings", "")
	crd := Definition("x.io", "v1")
	instance := Widget("x.io", "shop/db")
	data := Claim("shop/data", "pv-data")
	theClaim := checkpoint.Object{Type: "pvc", Namespace: "shop", Name: "data"}
	theCRD := checkpoint.Object{Type: "crd", Name: "widgets.x.io"}
	for name, c := range map[string]struct {
		of   checkpoint.Object
		now  Objects
		want string
	}{
		"a claim":              {theClaim, Objects{data.Terminating()}, onlyData},
		"an owner":             {settings, Objects{cm.Terminating(), data.OwnedBy(cm)}, onlyData},
		"an unrelated object":  {settings, Objects{cm.Terminating(), data}, "^NotDeleted"},
		"a CRD":                {theCRD, Objects{crd.Terminating(), instance.Terminating(), data.OwnedBy(instance)}, onlyData},
		"an owner that's gone": {theCRD, Objects{crd.Terminating(), data.OwnedBy(instance).Terminating()}, onlyData},
	} {
		now := slices.Concat(c.now, Objects{
			Namespace("shop"),
			Claim("shop/logs", "pv-logs").Terminating(),
			Volume("pv-data", "data", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound),
			Volume("pv-logs", "logs", corev1.PersistentVolumeReclaimDelete, corev1.VolumeBound),
		})
		_, refusal, err := LookUp(c.of, Encode(t, false, now), Prefix)
		require.NoError(t, err)
		assert.Regexp(t, c.want, refusalOf(Findings{Refusal: refusal}), name)
	}
}
