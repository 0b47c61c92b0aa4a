package keysync

import "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"

// maxClaims limits the result of claimsByVolume.
const maxClaims = 10_000

// claimsByVolume returns the namespace/name of each claim that the snapshot binds to a PersistentVolume, by the name of
// that volume. If the volume is encrypted at rest, its own name stands in for the claim's.
func (s *Syncer) claimsByVolume() (map[string]string, error) {
	claims := map[string]string{}
	for entry, err := range kube.KeysBelow(s.snapshot, string(s.fullKey(kube.Volumes+"/"))) {
		if err != nil || len(claims) == maxClaims {
			return claims, err
		}
		value, err := entry.Value()
		if err != nil {
			return nil, err
		}
		name := kube.RefOf(entry.Key[len(s.prefix):]).Name
		switch volume := kube.Decode(kube.Volumes, value); {
		case volume.Opaque:
			claims[name] = "that of volume " + name
		case volume.Claim != kube.NoClaim:
			claims[name] = volume.Claim
		}
	}
	return claims, nil
}
