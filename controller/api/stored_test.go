package api

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"sigs.k8s.io/yaml"
)

// The samples are written in the form that released controllers store. Add new ones, but do not edit them.
func TestStoredObjectsKeepAllFields(t *testing.T) {
	files, err := filepath.Glob("testdata/*.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		stored, err := yaml.YAMLToJSON(text)
		require.NoError(t, err, file)
		object, _, err := serializer.NewCodecFactory(NewScheme()).UniversalDeserializer().Decode(stored, nil, nil)
		require.NoError(t, err, file)
		written, err := json.Marshal(object)
		require.NoError(t, err, file)
		require.JSONEq(t, string(stored), string(written), file)
	}
}
