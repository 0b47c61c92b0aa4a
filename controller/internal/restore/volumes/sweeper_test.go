package volumes

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

func TestVolumeSweeperReportsErrors(t *testing.T) {
	s := &Sweeper{Reader: brokenReader{}, Now: time.Now}
	require.ErrorContains(t, s.Sweep(t.Context()), "list retained PersistentVolumes")
}

type brokenReader struct{ client.Reader }

func (brokenReader) List(context.Context, client.ObjectList, ...client.ListOption) error {
	return errors.New("no answer")
}
