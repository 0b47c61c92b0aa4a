package backupmirror

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestABackupOfOneControlPlaneIsNotCopied(t *testing.T) {
	require.True(t, isCopyable(builder.Backup("a", "whole").Ready().Build()))
	require.False(t, isCopyable(builder.Backup("a", "r").OfControlPlane("a", "kube").Ready().Build()))
	require.False(t, isCopyable(builder.Backup("a", "f").FromFile("a", "kube").Ready().Build()))
}
