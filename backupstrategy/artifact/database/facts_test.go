package database

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMinorOf(t *testing.T) {
	for version, want := range map[string]string{
		"3.6.11": "3.6", "v3.5.0": "3.5", "3.6": "3.6", "3.10.1": "3.10", "3": "", "": "", "x.y.z": "", "3..1": "", "3.6.0-rc.1": "3.6",
	} {
		require.Equal(t, want, MinorOf(version), version)
	}
}
