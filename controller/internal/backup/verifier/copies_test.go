package verifier

import (
	"encoding/json"
	"errors"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

func TestTheFailureClosestToARemedyDecides(t *testing.T) {
	var (
		missing = store.Failed("primary", store.ErrNotFound, "")
		outage  = store.Failed("store", store.ErrUnavailable, "")
		noKey   = fault.Terminalf(backupsv1alpha1.ReasonMirrorKeyRequired, "no key")
		damaged = fault.Terminalf(backupsv1alpha1.ReasonCopyDamaged, "damaged")
	)
	for _, c := range []struct {
		primary error
		copies  []error
		class   fault.Class
		reason  string
	}{
		{missing, []error{damaged}, fault.Terminal, backupsv1alpha1.ReasonObjectNotFound},
		{missing, []error{damaged, noKey}, fault.Terminal, backupsv1alpha1.ReasonMirrorKeyRequired},
		{missing, []error{noKey, outage}, fault.Transient, backupsv1alpha1.ReasonStoreUnavailable},
		{missing, []error{errors.New("the API server is down")}, fault.Transient, backupsv1alpha1.ReasonStoreUnavailable},
		{outage, []error{noKey}, fault.Transient, backupsv1alpha1.ReasonStoreUnavailable},
	} {
		err := noUsableCopy(c.primary, c.copies)
		require.Equal(t, c.class, fault.ClassOf(err), err)
		require.Equal(t, c.reason, fault.ReasonOf(err, ""), err)
		for _, cause := range append(c.copies, c.primary) {
			require.ErrorContains(t, err, cause.Error())
		}
	}
}

// The sample is the field source of a checkpoint, as the first release with mirrors wrote it.
func TestAStoredCopyServesOnlyItsOwnNamespace(t *testing.T) {
	raw, err := os.ReadFile("testdata/source-with-copy.json")
	require.NoError(t, err)
	var source location.Source
	require.NoError(t, json.Unmarshal(raw, &source))
	again, err := json.Marshal(source)
	require.NoError(t, err)
	require.JSONEq(t, string(raw), string(again))

	err = (&Verifier{}).fetchCopy(t.Context(), "tenant-b", source, source.Copies[0], nil)
	require.ErrorContains(t, err, "tenant-a/etcd/first/20260301T120000Z-0123456789abcdef belongs to another namespace")
}
