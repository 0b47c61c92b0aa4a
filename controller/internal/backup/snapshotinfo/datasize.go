package snapshotinfo

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// These constants limit the size of AnnotationDataBytes, because tenants choose their keys, and the controller caches
// the annotations of all Backups.
const (
	// maxRoots is how many roots the annotation lists.
	maxRoots = 32
	// maxRootBytes is how long the name of a listed root may be, encoded as JSON.
	maxRootBytes = 128
	// maxEncryptionBytes is how long the list of a root's encryption keys may be, encoded as JSON.
	maxEncryptionBytes = 512
)

// DataSizes say how much of a Backup's data belongs to each control plane, in bytes of live keys and values, without
// history. The sizes come from the Backup's verification, which reads the whole snapshot anyway. A running etcd could
// report them only by sending every value.
type DataSizes struct {
	Total int64 `json:"total"`
	// Roots has the sizes of the largest roots. A root is the first segment of a key. The root of a control plane's
	// keys is its dataStoreSchema.
	Roots map[string]int64 `json:"roots,omitempty"`
	// Restored is the size of the database that a restore with the method Replace starts from. A stored Backup may
	// lack it.
	Restored int64 `json:"restored,omitempty"`
	// Encryption names the keys that an API server needs to read the data of those roots.
	Encryption map[string][]database.EncryptionKey `json:"encryption,omitempty"`
}

// DataSizesAnnotation returns the value of AnnotationDataBytes for a snapshot.
func DataSizesAnnotation(facts database.Facts) string {
	largestFirst := func(a, b string) int {
		return cmp.Or(cmp.Compare(facts.RootBytes[b], facts.RootBytes[a]), cmp.Compare(a, b))
	}
	sizes := DataSizes{
		Total:      facts.Keys.Bytes,
		Roots:      map[string]int64{},
		Restored:   artifact.PreparedBytes(facts.DatabaseBytes, facts.InUseBytes),
		Encryption: map[string][]database.EncryptionKey{},
	}
	for _, root := range slices.SortedFunc(maps.Keys(facts.RootBytes), largestFirst) {
		if len(sizes.Roots) == maxRoots {
			break
		}
		if encodedRoot, _ := json.Marshal(root); len(encodedRoot) <= maxRootBytes {
			sizes.Roots[root] = facts.RootBytes[root]
		}
	}
	for root := range sizes.Roots {
		keys := facts.Encryption[root]
		if encodedKeys, _ := json.Marshal(keys); len(keys) > 0 && len(encodedKeys) <= maxEncryptionBytes {
			sizes.Encryption[root] = keys
		}
	}

	// Encoding strings and integers cannot fail.
	encoded, _ := json.Marshal(sizes)
	return string(encoded)
}

// ParseDataSizes reads AnnotationDataBytes. It reports false if the annotation is missing or invalid.
func ParseDataSizes(annotation string) (DataSizes, bool) {
	var sizes DataSizes
	if err := json.Unmarshal([]byte(annotation), &sizes); err != nil {
		return DataSizes{}, false
	}
	if sizes.Total < 0 || sizes.Restored < 0 {
		return DataSizes{}, false
	}
	for _, bytes := range sizes.Roots {
		if bytes < 0 || bytes > sizes.Total {
			return DataSizes{}, false
		}
	}
	return sizes, true
}
