package backupstrategy

// Suffixes that are appended to a snapshot's key to name its companion objects.
const (
	// ManifestSuffix names the manifest, which describes the snapshot.
	ManifestSuffix = ".json"
	// SecretsSuffix names the encrypted Secrets of the snapshot's control planes.
	SecretsSuffix = ".secrets"
)

// Beside returns the keys of a snapshot's companion objects, in the order in which they are deleted after the snapshot. The manifest is
// last, because it identifies what an interrupted deletion left behind.
func Beside(key string) []string { return []string{key + SecretsSuffix, key + ManifestSuffix} }
