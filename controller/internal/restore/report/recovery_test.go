package report

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The later state may be the damage that the user is undoing.
func TestTheTextNamesALaterStateWithoutItsCommand(t *testing.T) {
	r := Report{Later: &LaterState{Revision: 70, Command: []string{"restore", "base", "--to=latest"}}}

	require.Regexp(t, "Later: .* revision 70", r.Text())
	require.NotContains(t, r.Text(), "--to=latest")
}

func TestTheTextHasNoNegativeDistance(t *testing.T) {
	r := Report{RevisionDistance: new(int64(-1))}

	require.Contains(t, r.Text(), "Distance:  none: the restored state is 1 revision ahead")
}
