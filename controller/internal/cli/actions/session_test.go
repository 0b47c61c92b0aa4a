package actions

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

func TestNamesOfOneMinuteDifferEvenWithTheSameRandomSuffix(t *testing.T) {
	nameAt := func(second int) string {
		rand.Seed(1)
		now := func() time.Time { return time.Date(2030, 1, 1, 12, 0, second, 0, time.UTC) }
		return (&session{Env: &command.Env{Now: now}}).newName("restore")
	}
	require.Less(t, nameAt(9), nameAt(10))
}
