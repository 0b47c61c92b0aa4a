package resources

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEachShortNameFindsItsResource(t *testing.T) {
	for resource, short := range shortNames {
		assert.Equal(t, resource, BuiltIn(short))
	}
}
