package mirroring

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestStoredRecordsAreRead(t *testing.T) {
	raw, err := os.ReadFile("testdata/copies.json")
	require.NoError(t, err)
	stored := strings.TrimSpace(string(raw))
	b := builder.Backup("tenant-a", "b").WithAnnotation(mirrorv1alpha1.AnnotationCopies, stored).Build()
	require.Len(t, CopiesOf(b), 1)
	require.Equal(t, "v1", CopiesOf(b)[0].Stored.Data.Version)
	require.Equal(t, time.Date(2026, 11, 27, 3, 0, 5, 0, time.UTC), HoldUntil(b))

	SetRecords(b, RecordsOf(b), func(string) bool { return true })
	require.Equal(t, stored, b.Annotations[mirrorv1alpha1.AnnotationCopies])
	require.Equal(t, mirrorv1alpha1.StatePending, b.Labels[mirrorv1alpha1.LabelMirror], "one of the mirrors has no copy")
	require.Equal(t, metav1.ConditionFalse, b.Status.Conditions[0].Status)
	SetRecords(b, RecordsOf(b), func(name string) bool { return name != "near" })
	require.Equal(t, mirrorv1alpha1.StateCopied, b.Labels[mirrorv1alpha1.LabelMirror])
	require.Equal(t, metav1.ConditionTrue, b.Status.Conditions[0].Status)

	b.Namespace = "tenant-b"
	require.Empty(t, CopiesOf(b), "the copy is another tenant's")
	b.Annotations[mirrorv1alpha1.AnnotationCopies] = stored[:40]
	require.Empty(t, RecordsOf(b))
}

func TestStoredRecordOfAChangeLogIsRead(t *testing.T) {
	raw, err := os.ReadFile("testdata/copies-with-log.json")
	require.NoError(t, err)
	b := builder.Backup("tenant-a", "b").WithAnnotation(mirrorv1alpha1.AnnotationCopies, string(raw)).Build()
	require.Equal(t, time.Date(2026, 11, 27, 4, 0, 0, 0, time.UTC), HoldUntil(b))
	SetRecords(b, RecordsOf(b), func(string) bool { return true })
	require.JSONEq(t, string(raw), b.Annotations[mirrorv1alpha1.AnnotationCopies])
	require.Equal(t, mirrorv1alpha1.StateCopied, b.Labels[mirrorv1alpha1.LabelMirror], "the snapshot can be restored")
	require.Contains(t, b.Status.Conditions[0].Message, "change log has waited since 2026-11-20T04:00:00Z")
}

func TestSettings(t *testing.T) {
	type spec = mirrorv1alpha1.BackupMirrorSpec
	key, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	valid := &mirrorv1alpha1.BackupMirror{Name: "m", Spec: spec{
		Destination: mirrorv1alpha1.Destination{S3: mirrorv1alpha1.S3{
			Endpoint: "https://s3.example.com", Bucket: "copies", Key: "a", CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: "s"},
		}},
		Encryption: mirrorv1alpha1.Encryption{Recipients: []mirrorv1alpha1.Recipient{mirrorv1alpha1.Recipient(key.Recipient().String())}},
	}}
	s, err := SettingsOf(valid)
	require.NoError(t, err)
	require.Equal(t, []any{100, 7 * 24 * time.Hour, "m-identity", "a/"},
		[]any{s.DailyLimit, s.CheckInterval, s.IdentitySecret, s.Destination.Prefix})
	require.Zero(t, s.Retention)

	for want, edit := range map[string]func(*spec){
		"spec.destination.s3.endpoint":          func(s *spec) { s.Destination.S3.Endpoint = "s3.example.com" },
		"spec.destination.s3.key is not a temp": func(s *spec) { s.Destination.S3.Key = "{{ .Application }}" },
		"spec.destination.s3.caBundle":          func(s *spec) { s.Destination.S3.CABundle = "no certificate" },
		"recipient 1 is a private key":          func(s *spec) { s.Encryption.Recipients[0] = mirrorv1alpha1.Recipient(key.String()) },
		"identitySecretRef.name":                func(s *spec) { s.Encryption.IdentitySecretRef = &mirrorv1alpha1.SecretRef{Name: key.String()} },
		`maxAge is "6m": write at least 1d`:     func(s *spec) { s.Retention = &mirrorv1alpha1.Retention{MaxAge: "6m"} },
		`spec.checkInterval is "5s"`:            func(s *spec) { s.CheckInterval = "5s" },
		`spec.primaryRetentionWait is "999y"`:   func(s *spec) { s.PrimaryRetentionWait = "999y" },
		"spec.namespaceSelector": func(s *spec) {
			s.NamespaceSelector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "a", Operator: "Is"}}}
		},
		"longer than spec.retention.maxAge": func(s *spec) {
			s.Retention = &mirrorv1alpha1.Retention{MaxAge: "1d"}
			s.ObjectLock = &mirrorv1alpha1.ObjectLock{Period: "2d"}
		},
	} {
		m := valid.DeepCopy()
		edit(&m.Spec)
		_, err := SettingsOf(m)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), key.String())
		require.Equal(t, mirrorv1alpha1.ReasonMirrorInvalid, fault.ReasonOf(err, ""))
	}
}
