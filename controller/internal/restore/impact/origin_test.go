package impact

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

func TestWhoseDataAControlPlaneMayGet(t *testing.T) {
	const notInBackup, notMovable = backupsv1alpha1.ReasonControlPlaneNotInBackup, backupsv1alpha1.ReasonPrefixNotMovable
	type changes = []func(*fixture)
	forUID := func(uid string) func(*fixture) { return func(s *fixture) { s.cp.ControlPlaneUID = uid } }
	recreated := func(s *fixture) { s.now[0].UID = "2" }
	moved := func(s *fixture) {
		s.now[0].UID = "2"
		s.cp.FromPrefix = "/old/"
		s.cp.Origin.ControlPlanes[0].Schema = "old"
	}
	unlisted := func(s *fixture) { s.cp.Origin.ControlPlanes[0].Schema = "other" }
	original := func(s *fixture) {
		s.now = append(s.now, tenantControlPlane("b", "kube", taken, func(p *kamajiv1alpha1.TenantControlPlane) {
			p.Spec.DataStore = "elsewhere"
			p.Spec.DataStoreSchema = "old"
		}))
	}
	encrypted := func(key string) func(*fixture) {
		return func(s *fixture) {
			s.cp.AllowUnknownEncryptionKeys = true
			s.facts.Encryption = map[string][]database.EncryptionKey{"a_kube": {{Name: key}}}
		}
	}
	for name, c := range map[string]struct {
		changes changes
		reason  string
	}{
		"its own data":             {changes{forUID("1")}, ""},
		"a predecessor's":          {changes{forUID("2"), recreated}, notInBackup},
		"recreated during the job": {changes{forUID("1"), recreated}, notInBackup},
		"a new prefix":             {changes{moved}, ""},
		"the original exists":      {changes{moved, original}, notMovable},
		"another name":             {changes{moved, func(s *fixture) { s.cp.Origin.ControlPlanes[0].Name = "b/kube" }}, notMovable},
		"keys without an owner":    {changes{moved, unlisted}, backupsv1alpha1.ReasonControlPlaneNotNamed},
		"the same, but included":   {changes{moved, unlisted, func(s *fixture) { s.cp.IncludeControlPlanes = []string{"a/kube"} }}, ""},
		"aesgcm":                   {changes{moved, encrypted("aesgcm:v1:k")}, notMovable},
		"kms":                      {changes{moved, encrypted("kms:v2:k")}, notMovable},
		"secretbox":                {changes{moved, encrypted("secretbox:v1:k")}, ""},
		"aesgcm, the same prefix":  {changes{encrypted("aesgcm:v1:k")}, ""},
	} {
		s := newFixture("/a_kube/", c.changes...)
		reason := ""
		if refusal := s.survey().Review(s.facts).Refusal; refusal != nil {
			reason = refusal.Reason
		}
		require.Equal(t, c.reason, reason, name)
	}
}
