package capture

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

func TestALogContinuesWithASecretOfAnotherName(t *testing.T) {
	r := newRig(t, startServer(t), often)
	stop := r.start()
	before := r.awaitHead(r.put("/a/before", "x"))
	stop()

	r.reassign(func(a *changelogstate.Assignment) { a.Destination.CredentialsSecretName = "rotated" })
	revision := r.put("/a/after", "x")
	r.start()

	after := r.awaitHead(revision)
	require.Equal(t, before.ID(), after.ID())
	assert.Equal(t, "rotated", after.Destination.CredentialsSecretName)
	assert.Equal(t, r.want, r.recorded(after))
}
