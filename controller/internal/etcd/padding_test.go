package etcd

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestThePaddingFollowsTheVersionAndTheSnapshotCount(t *testing.T) {
	cases := []struct {
		version       string
		snapshotCount int64
		want          int
	}{
		{"3.6.18", 0, 10_200},
		{"3.7.5", 0, 10_200},
		{"3.6.18", 50_000, 50_200},
		{"3.6.18", 1, 5300},
		{"3.6.18", 1 << 40, 100_200},
		{"3.5.37", 0, 105_200},
		{"3.5.37", 10_000, 15_200},
	}
	for _, c := range cases {
		assert.Equal(t, c.want, PaddingEntries(c.version, c.snapshotCount), "%+v", c)
	}
}
