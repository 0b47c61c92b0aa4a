package sealing

import (
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
)

func TestOnlyRecipientsCanDecrypt(t *testing.T) {
	var pairs [3]*age.X25519Identity
	for i := range pairs {
		var err error
		pairs[i], err = sealingtest.ClassicKey()
		require.NoError(t, err)
	}
	to, err := Recipients(map[string]string{
		AnnotationRecipients: pairs[0].Recipient().String() + ",\n " + pairs[1].Recipient().String() + "\n",
	})
	require.NoError(t, err)
	require.Len(t, to, 2)
	items := []Secret{{Namespace: "a", Name: "kube-ca", ControlPlane: "kube", Data: map[string][]byte{"ca.key": []byte("hush")}}}
	sealed, err := SealDocument(Secrets{Items: items}, to)
	require.NoError(t, err)
	require.NotContains(t, string(sealed), "hush")
	for _, pair := range pairs[:2] {
		identities, err := Identities(strings.NewReader("# a comment\n" + pair.String() + "\n"))
		require.NoError(t, err)
		got, err := OpenDocument(sealed, identities)
		require.NoError(t, err)
		require.Equal(t, items, got.Items)
	}
	_, err = OpenDocument(sealed, []age.Identity{pairs[2]})
	require.ErrorContains(t, err, "another key")
	sealed[len(sealed)-1] ^= 1
	_, err = OpenDocument(sealed, []age.Identity{pairs[0]})
	require.ErrorContains(t, err, "damaged")
}

// The error explains a mix-up of public and private keys without quoting the key.
func TestKeysOfTheWrongKind(t *testing.T) {
	pair, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	for text, want := range map[string]string{
		pair.String(): "key 1 is a private key", pair.Recipient().String() + " hunter2": "key 2 is not an age public key",
	} {
		_, err := Recipients(map[string]string{AnnotationRecipients: text})
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), pair.String())
		require.NotContains(t, err.Error(), "hunter2")
	}
	_, err = Identities(strings.NewReader(pair.Recipient().String()))
	require.ErrorContains(t, err, "no age private key")
	none, err := Recipients(nil)
	require.NoError(t, err)
	require.Empty(t, none)
}

func TestSpacesAroundAPrivateKeyAreIgnored(t *testing.T) {
	pair, err := sealingtest.ClassicKey()
	require.NoError(t, err)

	identities, err := Identities(strings.NewReader("  # a comment\n \n\t" + pair.String() + " \r\n"))
	require.NoError(t, err)
	require.Equal(t, []age.Identity{pair}, identities)
}
