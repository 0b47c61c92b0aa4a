package selection

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// kubectl apply would keep the fields that were added since.
func TestTheUndeleteOfAnExistingObjectSaysHowToRevertIt(t *testing.T) {
	require.Contains(t, refuseExisting(kube.Ref{Name: "web"}, &kube.Object{}).Message, "kubectl replace -f -")
}
