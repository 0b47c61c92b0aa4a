package backupmirror

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

func TestAStoredNoticePeriodDoesNotStartAgain(t *testing.T) {
	raw, err := os.ReadFile("../../../api/testdata/format-7/backupmirror.yaml")
	require.NoError(t, err)
	m := &mirrorv1alpha1.BackupMirror{}
	require.NoError(t, yaml.UnmarshalStrict(raw, m))
	settings, err := mirroring.SettingsOf(m)
	require.NoError(t, err)

	announced := time.Date(2026, time.November, 17, 3, 0, 0, 0, time.UTC)
	aDayLater := func() time.Time { return announced.Add(day) }
	fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithStatusSubresource(m).WithObjects(m).Build()
	r := &Reconciler{Common: depstest.New(fakeAPI, nil, aDayLater), RetentionNow: aDayLater}

	effectiveFrom, err := r.announceRetention(t.Context(), m, settings, nil)
	require.NoError(t, err)
	require.Equal(t, announced, effectiveFrom.UTC())
}
