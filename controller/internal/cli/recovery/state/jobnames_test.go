package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

func TestARepeatedRunContinuesOnlyTheSameTarget(t *testing.T) {
	item := &importer.Item{Application: "etcd", Key: "k"}
	for _, c := range []struct {
		earlier, to string
		named, want bool
	}{
		{"10m ago", "10m ago", false, true},
		{"latest", "", false, true},
		{"snapshot", "", true, true},
		{"latest", "", true, false},
		{"latest", "snapshot", false, false},
		{"snapshot", "latest", false, false},
		{"10m ago", "20m ago", false, false},
	} {
		require.Equal(t, c.want, jobMatchesFlags(TargetJobPrefix(item, c.earlier)+"12", item, c.to, c.named), "%+v", c)
	}
}
