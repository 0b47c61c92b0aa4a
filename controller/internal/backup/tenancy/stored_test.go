package tenancy

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The code of release 5bdaa0c1 wrote this sample. Do not edit it.
func TestAStoredDocumentKeepsAllFields(t *testing.T) {
	stored, err := os.ReadFile("testdata/format-8/document.json")
	require.NoError(t, err)
	var document Document
	require.NoError(t, json.Unmarshal(stored, &document))
	require.NotEmpty(t, document.Namespaces)

	written, err := json.Marshal(document)
	require.NoError(t, err)
	require.JSONEq(t, string(stored), string(written))
}
