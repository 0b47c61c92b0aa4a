package snapshotinfo

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestStoredFormatOfDataSizes(t *testing.T) {
	sample, err := os.ReadFile("testdata/data-bytes.json")
	require.NoError(t, err)
	roots := map[string]int64{"tenant_a_prod": 900, "tenant_a_test": 80}
	require.JSONEq(t, string(sample), DataSizesAnnotation(database.Facts{Keys: database.Count{Bytes: 1000}, RootBytes: roots}))
	sizes, ok := ParseDataSizes(string(sample))
	require.True(t, ok)
	require.Equal(t, DataSizes{Total: 1000, Roots: roots}, sizes)
	for _, invalid := range []string{"", "[]", `{"total":-1}`, `{"total":1,"roots":{"a":2}}`, `{"total":1,"roots":{"a":-1}}`} {
		_, ok := ParseDataSizes(invalid)
		require.False(t, ok, invalid)
	}
}

func TestInDataSizesOnlyTheLargestShortRootsAreKept(t *testing.T) {
	facts := database.Facts{Keys: database.Count{Bytes: 1 << 30}, RootBytes: map[string]int64{strings.Repeat("\x01", 100): 5000}}
	for i := range int64(1000) {
		facts.RootBytes[fmt.Sprint(i)] = i
	}
	sizes, _ := ParseDataSizes(DataSizesAnnotation(facts))
	require.Len(t, sizes.Roots, maxRoots)
	require.Subset(t, sizes.Roots, map[string]int64{"999": 999, "968": 968})
}

func TestStoredFormatOfTheInputsOfARestore(t *testing.T) {
	annotation := DataSizesAnnotation(database.Facts{
		Keys:          database.Count{Bytes: 10},
		RootBytes:     map[string]int64{"a": 5, "b": 5},
		DatabaseBytes: 4096,
		InUseBytes:    4096,
		Encryption: map[string][]database.EncryptionKey{
			"a": {{Name: "aescbc:v1:old", Secrets: true}},
			"b": {{Name: strings.Repeat("too long", 100)}},
		},
	})

	sample, err := os.ReadFile("../../../api/testdata/format-9/backup.yaml")
	require.NoError(t, err)
	backup := &backupsv1alpha1.Backup{}
	require.NoError(t, yaml.UnmarshalStrict(sample, backup))
	stored := backup.Annotations[backupsv1alpha1.AnnotationDataBytes]
	require.JSONEq(t, stored, annotation)

	sizes, ok := ParseDataSizes(stored)
	require.True(t, ok)
	require.EqualValues(t, 4096, sizes.Restored)
	require.Equal(t, []database.EncryptionKey{{Name: "aescbc:v1:old", Secrets: true}}, sizes.Encryption["a"])
}
