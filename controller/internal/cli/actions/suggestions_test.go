package actions

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestASuggestedCommandNamesTheSameControlPlane(t *testing.T) {
	var (
		shop     = checkpoint.Selection{Undelete: checkpoint.Object{Type: "namespaces", Name: "shop"}}
		claim    = checkpoint.Selection{Undelete: checkpoint.Object{Type: "persistentvolumeclaims", Namespace: "shop", Name: "data"}}
		roles    = checkpoint.Selection{OnlyResources: []string{"clusterroles", "roles"}, AddOnly: true}
		noon     = checkpoint.Moment{RecoveryTime: "2026-11-19T12:00:00Z"}
		revision = checkpoint.Moment{RecoveryRevision: 7}
	)
	const target = " --control-plane=prod --etcd=etcd"
	for _, c := range []struct {
		suggestion checkpoint.Suggestion
		when       suggestionTime
		want       string
	}{
		{
			suggestion: checkpoint.Suggestion{Selection: shop, Moment: noon},
			want:       "undelete namespaces/shop --to=2026-11-19T12:00:00Z" + target,
		},
		{
			suggestion: checkpoint.Suggestion{Selection: shop, Moment: noon}, when: afterUndelete,
			want: "undelete namespaces/shop --to=2026-11-19T12:00:00Z --control-plane=prod --pause-control-plane --etcd=etcd",
		},
		{
			suggestion: checkpoint.Suggestion{Selection: shop, Moment: noon, Afterwards: true},
			want:       "undelete namespaces/shop --to=2026-11-19T12:00:00Z --control-plane=prod --pause-control-plane --etcd=etcd",
		},
		{
			suggestion: checkpoint.Suggestion{Selection: shop, Moment: revision},
			want:       "restore found --undelete=namespaces/shop --to-revision=7" + target,
		},
		{
			suggestion: checkpoint.Suggestion{Selection: claim},
			want:       "undelete persistentvolumeclaims/data -N shop" + target,
		},
		{
			suggestion: checkpoint.Suggestion{Selection: roles},
			want:       "restore found --control-plane=prod --only-resource=clusterroles,roles --add-only --etcd=etcd",
		},
	} {
		r := restoration{backup: &backupsv1alpha1.Backup{}, jobOptions: restoreflags.Options{
			restoreflags.ControlPlane: "prod", restoreflags.DryRun: true, restoreflags.Undelete: "cm/a", restoreflags.RecoveryRevision: "9",
		}}
		r.backup.Spec.ApplicationRef = command.Target{Etcd: "etcd"}.Ref()
		assert.Equal(t, c.want, strings.Join(r.suggestedArgs(c.suggestion, "found", c.when), " "))
	}
}

func TestASuggestedUndeleteOfANamespaceMentionsThePause(t *testing.T) {
	namespace := checkpoint.Suggestion{Selection: checkpoint.Selection{Undelete: checkpoint.Object{Type: "namespaces", Name: "shop"}}}
	assert.Contains(t, pauseNote(namespace, inPlaceOfUndelete), "--yes needs --pause-control-plane")
	assert.Equal(t, " (this stops the API servers)", pauseNote(namespace, afterUndelete))

	secret := checkpoint.Suggestion{Selection: checkpoint.Selection{Undelete: checkpoint.Object{Type: "secrets", Name: "a"}}}
	assert.Empty(t, pauseNote(secret, afterUndelete))
}
