package private

import (
	"bytes"
	"errors"

	"filippo.io/age"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
)

// IdentityKey is the key of a private store's Secret that has the age identities.
const IdentityKey = "identity"

// Keys encrypt and decrypt the objects of a private store.
type Keys struct {
	// Identities are the current identity and the previous ones.
	Identities []age.Identity
	// Recipient is the public key of the current identity.
	Recipient age.Recipient
}

// ParseKeys parses an age identity file, whose first identity is the current one. Errors quote nothing from the file.
func ParseKeys(identityFile []byte) (Keys, error) {
	identities, err := sealing.Identities(bytes.NewReader(identityFile))
	if err != nil {
		return Keys{}, err
	}
	switch current := identities[0].(type) {
	case *age.X25519Identity: //nolint:staticcheck // X25519 keys stay valid
		return Keys{Identities: identities, Recipient: current.Recipient()}, nil
	case *age.HybridIdentity:
		return Keys{Identities: identities, Recipient: current.Recipient()}, nil
	default:
		return Keys{}, errors.New("its first identity has no public key: use the file that age-keygen wrote")
	}
}
