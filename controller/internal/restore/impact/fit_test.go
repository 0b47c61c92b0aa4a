package impact

import (
	"testing"

	"github.com/stretchr/testify/require"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestASuccessorWithAnotherNetworkCannotBlockTheReplaceOfABrokenEtcd(t *testing.T) {
	b := newAfterBackup()
	b.add("a", "here")
	isAccepted := func() bool {
		s := b.survey()
		return s.acceptsOtherNetwork(s.controlPlanes[0])
	}
	require.False(t, isAccepted(), "without consent")

	b.cp.IncludeControlPlanes = []string{"ns/a"}
	require.True(t, isAccepted())

	b.findings.LiveAuth = new(false)
	require.False(t, isAccepted(), "with a quorum, the control plane can be created again")
}

func TestOnlyAResourceThatHasMovedToThisEtcdRefusesARestore(t *testing.T) {
	type stores = map[string]string
	for name, c := range map[string]struct {
		main      string
		then, now stores
		refused   bool
	}{
		"removed":                   {main: "here", then: stores{"/pods": "other"}, refused: true},
		"pointed at this etcd":      {main: "here", then: stores{"/pods": "other"}, now: stores{"/pods": "here"}, refused: true},
		"added to this part":        {main: "other", then: stores{"/events": "here"}, now: stores{"/pods": "here"}, refused: true},
		"unchanged":                 {main: "here", then: stores{"/pods": "other"}, now: stores{"/pods": "other"}},
		"added for another etcd":    {main: "here", then: stores{"/events": "other"}, now: stores{"/pods": "other"}},
		"removed within this etcd":  {main: "here", then: stores{"/pods": "here"}},
		"not recorded in this part": {main: "other", now: stores{"/pods": "here"}},
	} {
		b := newAfterBackup()
		atBackup := &b.cp.Origin.ControlPlanes[0]
		atBackup.UID, atBackup.DataStore, atBackup.Overrides = "new", c.main, c.then
		spec := &b.add("a", c.main).Spec
		for resource, store := range c.now {
			spec.DataStoreOverrides = append(spec.DataStoreOverrides, kamajiv1alpha1.DataStoreOverride{Resource: resource, DataStore: store})
		}

		var review checkpoint.Review
		b.survey().ReviewOverrides(&review)

		require.Equal(t, c.refused, review.Refusal != nil, name)
	}
}
