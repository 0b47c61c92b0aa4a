package sealing_test

import (
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
)

func TestAPostQuantumKeyIsAcceptedButNotBesideAClassicOne(t *testing.T) {
	hybrid, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	classic, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	annotations := map[string]string{sealing.AnnotationRecipients: hybrid.Recipient().String()}

	recipients, err := sealing.Recipients(annotations)
	require.NoError(t, err)
	require.Len(t, recipients, 1)

	annotations[sealing.AnnotationRecipients] += " " + classic.Recipient().String()
	_, err = sealing.Recipients(annotations)
	require.ErrorContains(t, err, "-pq=false")
}
