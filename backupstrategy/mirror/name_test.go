package mirror_test

import (
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
)

func TestNames(t *testing.T) {
	nameOf := func(change func(*mirror.Origin)) (mirror.Name, error) {
		o := mirror.Origin{
			Namespace: "tenant-a", Application: "etcd", Lineage: "first", UID: "u", Checksum: checksumOf(nil),
			TakenAt: created.Add(-time.Minute + 1).In(time.FixedZone("east", 3600)), Created: created,
		}
		change(&o)
		return mirror.NewName(o)
	}
	base, err := nameOf(func(*mirror.Origin) {})
	require.NoError(t, err)
	require.Regexp(t, `^tenant-a/etcd/first/20260301T115900Z-[0-9a-f]{16}$`, base.String())

	for _, c := range []struct {
		name, want string
		change     func(*mirror.Origin)
		sameID     bool
	}{
		{"a time in the future", "/20260301T120000Z-", func(o *mirror.Origin) { o.TakenAt = created.AddDate(1, 0, 0) }, true},
		{"no time", "/20260301T120000Z-", func(o *mirror.Origin) { o.TakenAt = time.Time{} }, true},
		{"no lineage", "/etcd/unknown/", func(o *mirror.Origin) { o.Lineage = "" }, true},
		{"a path as lineage", "^tenant-a/etcd/[0-9a-f]{16}/2026", func(o *mirror.Origin) { o.Lineage = "../../tenant-b" }, true},
		{"another Backup", "/first/20260301T115900Z-", func(o *mirror.Origin) { o.UID = "v" }, false},
		{"other content", "/first/20260301T115900Z-", func(o *mirror.Origin) { o.Checksum = checksumOf([]byte("x")) }, false},
	} {
		n, err := nameOf(c.change)
		require.NoError(t, err, c.name)
		require.Regexp(t, c.want, n.String(), c.name)
		require.Equal(t, c.sameID, n.ID == base.ID, c.name)
		parsed, err := mirror.ParseName(n.String())
		require.NoError(t, err, c.name)
		require.True(t, parsed == n, "%s: names are compared with ==", c.name)
	}
	for _, change := range []func(*mirror.Origin){
		func(o *mirror.Origin) { o.Application = "../tenant-b" },
		func(o *mirror.Origin) { o.Checksum = "" },
		func(o *mirror.Origin) { o.UID = "" },
	} {
		_, err := nameOf(change)
		require.Error(t, err)
	}
	for _, text := range []string{
		"", "x/" + base.String(), base.String() + "0", strings.Replace(base.String(), "etcd", "..", 1),
		strings.Replace(base.String(), "0301", "1301", 1),
	} {
		_, err := mirror.ParseName(text)
		require.Error(t, err, text)
	}
}

func TestRecipients(t *testing.T) {
	key := newKey(t)
	public := key.Recipient().String()
	hybrid, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	parsed, err := mirror.Recipients([]string{" " + public + "\n", newKey(t).Recipient().String()})
	require.NoError(t, err)
	require.Len(t, parsed, 2)
	for want, keys := range map[string][]string{
		"recipient 2 is a private key":         {public, "# created: today\n" + key.String()},
		"recipient 1 is not an age public key": {public[:20]},
		"no recipients":                        nil,
		"post-quantum":                         {public, hybrid.Recipient().String()},
	} {
		_, err := mirror.Recipients(keys)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), key.String())
	}
}
