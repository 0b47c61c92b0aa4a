package chart

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheNotesWarnOfEachReleaseWithoutAMemberPolicy(t *testing.T) {
	withoutPolicies := slices.DeleteFunc(slices.Clone(cozystack), func(kind string) bool { return strings.HasPrefix(kind, "admission") })
	for _, c := range []struct {
		request Request
		warning string
	}{
		{Request{}, ""},
		{Request{Kinds: cozystack}, ""},
		{Request{Values: "{protectMembers: true, dataStore: {enabled: false}}"}, ""},
		{Request{Values: "dataStore: {enabled: false}"}, "without a DataStore, it needs protectMembers: true"},
		{Request{Values: "protectMembers: 'off'"}, "protectMembers is false"},
		{Request{Kinds: withoutPolicies}, "the cluster does not serve"},
	} {
		release, err := Render(c.request)
		require.NoError(t, err)
		protected := c.warning == ""
		notes := release.Info.Notes
		assert.Equal(t, protected, strings.Contains(release.Manifest, "kind: ValidatingAdmissionPolicy\n"), c)
		assert.Equal(t, protected, strings.Contains(notes, "validatingadmissionpolicy etcd-members.tenant-a.cozy-etcd.io"), c)
		assert.Equal(t, !protected, strings.Contains(notes, "protects the members' volumes: "+c.warning), c)
	}
}
