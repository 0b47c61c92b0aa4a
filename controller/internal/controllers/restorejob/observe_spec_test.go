package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheSpecInABackupCannotTurnTLSOff(t *testing.T) {
	withPeer := func(secret string) map[string]any {
		return map[string]any{"spec": map[string]any{"tls": map[string]any{"peer": map[string]any{"secretRef": map[string]any{"name": secret}}}}}
	}
	plain := map[string]any{"spec": map[string]any{}}
	keepTLS(plain, nil)
	require.Empty(t, plain["spec"], "no other description is known")
	keepTLS(plain, withPeer("release"))
	require.Equal(t, withPeer("release"), plain)

	equal := withPeer("backup")
	keepTLS(equal, withPeer("release"))
	require.Equal(t, withPeer("backup"), equal)
}
