package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestCozystacksBackupsAreNeverRestored(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	ours := newBackup()
	f.create(builder.Backup(ours.Namespace, ours.Name).ByCozystack("prod").Build(), newJob("theirs"))
	before := f.job("theirs").ResourceVersion

	_, err := f.reconcileOnce("theirs")
	require.NoError(t, err)
	require.Equal(t, before, f.job("theirs").ResourceVersion)
	require.Empty(t, f.drainEvents())
}
