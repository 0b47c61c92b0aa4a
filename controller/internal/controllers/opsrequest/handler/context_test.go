package handler

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

func TestAWebhookOutageDeniesNoRequest(t *testing.T) {
	refusal, err := DenyUnlessAdmitted(fault.Transientf(backupsv1alpha1.ReasonMembersNotAdmitted, "the webhook does not respond"))
	require.Error(t, err)
	require.Nil(t, refusal)
	refusal, err = DenyUnlessAdmitted(fault.Terminalf(backupsv1alpha1.ReasonMembersNotAdmitted, "a policy refuses the Pod"))
	require.NoError(t, err)
	require.NotNil(t, refusal)
}
