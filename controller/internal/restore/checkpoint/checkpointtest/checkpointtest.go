// Package checkpointtest helps tests compare stored checkpoints.
package checkpointtest

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// retiredFields are in stored checkpoints, and are no longer read. Their names must not get another meaning.
var retiredFields = [][]string{
	{"recoveryWarnings"},
	{"notes"},
	{"findings", "warnings"},
	{"findings", "notes"},
	{"guards", "isolation"},
}

// WithoutRetiredFields returns what must remain of a stored record.json after it was read and written again.
func WithoutRetiredFields(t *testing.T, stored []byte) []byte {
	t.Helper()
	var document map[string]any
	require.NoError(t, json.Unmarshal(stored, &document))
	for _, field := range retiredFields {
		unstructured.RemoveNestedField(document, field...)
	}
	if guards, _ := document["guards"].(map[string]any); len(guards) == 0 {
		delete(document, "guards")
	}
	remaining, err := json.Marshal(document)
	require.NoError(t, err)
	return remaining
}
