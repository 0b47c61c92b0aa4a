package actions

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestABackupFromAFileImpliesItsControlPlane(t *testing.T) {
	for _, c := range []struct {
		given restoreflags.Options
		want  any
	}{
		{restoreflags.Options{}, "a/kube"},
		{restoreflags.Options{restoreflags.Method: "Live"}, "a/kube"},
		{restoreflags.Options{restoreflags.Undelete: "ns/shop"}, "a/kube"},
		{restoreflags.Options{restoreflags.ControlPlane: "other"}, "other"},
		{restoreflags.Options{restoreflags.Method: "replace"}, nil},
	} {
		r := restoration{backup: builder.Backup("a", "f").FromFile("a", "kube").Build(), jobOptions: c.given}
		r.implyControlPlaneOfFile()
		require.Equal(t, c.want, r.jobOptions[restoreflags.ControlPlane])
	}
}
