package docs

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

func TestTheChartKnowsAllAnnotationsAndOptions(t *testing.T) {
	var known map[string][]string
	require.NoError(t, yaml.Unmarshal([]byte(read(t, "../charts/etcd-controller/files/known-names.yaml")), &known))
	assert.ElementsMatch(t, knownNames(t, "planParameters|userAnnotations|otherNames"), known["annotations"])
	assert.ElementsMatch(t, firstColumn(t, "Option", "reference/restorejob-options.md"), known["options"])
}
