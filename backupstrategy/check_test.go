package backupstrategy

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

func TestCheckReportsInvalidStrategies(t *testing.T) {
	cases := map[string]struct {
		edit func(*strategyv1alpha1.Etcd, *backupsv1alpha1.BackupClass)
		want string // empty: no problem
	}{
		"valid":        {func(*strategyv1alpha1.Etcd, *backupsv1alpha1.BackupClass) {}, ""},
		"no entry yet": {func(_ *strategyv1alpha1.Etcd, c *backupsv1alpha1.BackupClass) { c.Spec.Strategies = nil }, ""},
		"entry of another strategy": {func(_ *strategyv1alpha1.Etcd, c *backupsv1alpha1.BackupClass) {
			c.Spec.Strategies[0].StrategyRef.Name = "other"
			c.Spec.Strategies[0].Parameters = nil
		}, ""},
		"key depends on the application's spec": {func(s *strategyv1alpha1.Etcd, _ *backupsv1alpha1.BackupClass) {
			s.Spec.Template.Destination.S3.Key = "{{ .Application.metadata.namespace }}/{{ .Application.spec.version }}/"
		}, ".Application.spec.version can change"},
		"Secret depends on a label": {func(s *strategyv1alpha1.Etcd, _ *backupsv1alpha1.BackupClass) {
			s.Spec.Template.Destination.S3.CredentialsSecretRef.Name = "s3-{{ .Application.metadata.labels.tier }}"
		}, ".Application.metadata.labels"},
		"key depends on an optional field": {func(s *strategyv1alpha1.Etcd, _ *backupsv1alpha1.BackupClass) {
			s.Spec.Template.Destination.S3.Key = "{{ .Application.metadata.namespace }}/{{ with .Application.spec }}{{ .version }}{{ end }}"
		}, ".version"},
		"syntax": {func(s *strategyv1alpha1.Etcd, c *backupsv1alpha1.BackupClass) {
			s.Spec.Template.Destination.S3.Region = "{{ .Parameters."
			c.Spec.Strategies = nil
		}, "s3.region"},
		"parameter": {func(_ *strategyv1alpha1.Etcd, c *backupsv1alpha1.BackupClass) {
			delete(c.Spec.Strategies[0].Parameters, "bucket")
		}, `BackupClass "daily", spec.strategies[0]: spec.template.destination.s3.bucket: the template uses .Parameters.bucket`},
		"destination": {func(_ *strategyv1alpha1.Etcd, c *backupsv1alpha1.BackupClass) {
			c.Spec.Strategies[0].Parameters["host"] = "s3.example/path"
		}, "path"},
		"key shared by all namespaces": {func(s *strategyv1alpha1.Etcd, _ *backupsv1alpha1.BackupClass) {
			s.Spec.Template.Destination.S3.Key = "shared/{{ .Application.metadata.name }}/"
		}, `spec.template.destination.s3.key renders to "shared/etcd/" for every namespace`},
		"namespace and name joined with a dash": {func(s *strategyv1alpha1.Etcd, _ *backupsv1alpha1.BackupClass) {
			s.Spec.Template.Destination.S3.Key = "etcd/{{ .Application.metadata.namespace }}-{{ .Application.metadata.name }}"
		}, `application "two-etcd" of namespace "one" and "etcd" of "one-two" would share s3://backups/etcd/one-two-etcd/ at`},
		"namespace and name joined without a separator": {func(s *strategyv1alpha1.Etcd, _ *backupsv1alpha1.BackupClass) {
			s.Spec.Template.Destination.S3.Key = "{{ .Application.metadata.namespace }}{{ .Application.metadata.name }}"
		}, `application "twoetcd" of namespace "one"`},
		"a name within the folder of a namespace": {func(s *strategyv1alpha1.Etcd, _ *backupsv1alpha1.BackupClass) {
			s.Spec.Template.Destination.S3.Key = "{{ .Application.metadata.namespace }}/x-{{ .Application.metadata.name }}"
		}, ""},
		"a bucket for each namespace": {func(s *strategyv1alpha1.Etcd, _ *backupsv1alpha1.BackupClass) {
			s.Spec.Template.Destination.S3.Key = "etcd/"
			s.Spec.Template.Destination.S3.Bucket = "backups-{{ .Application.metadata.namespace }}"
		}, ""},
		"no store": {func(s *strategyv1alpha1.Etcd, _ *backupsv1alpha1.BackupClass) { s.Spec.Template.Destination.S3 = nil }, "is not set"},
		"annotation": {func(s *strategyv1alpha1.Etcd, _ *backupsv1alpha1.BackupClass) {
			s.Annotations = map[string]string{AnnotationFormerDestinations: "nonsense"}
		}, AnnotationFormerDestinations},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			s := &strategyv1alpha1.Etcd{
				Name: "s", Spec: strategyv1alpha1.EtcdSpec{Template: templateOf(templateS3())},
			}
			k := class(classEntry(nil, "Etcd", "s", parameters()))
			c.edit(s, &k)
			got := Check(s, []backupsv1alpha1.BackupClass{k})
			if c.want == "" {
				require.Empty(t, got)
				return
			}
			require.Len(t, got, 1)
			require.Contains(t, got[0], c.want)
		})
	}
}

func TestCheckRejectsLoopbackEndpoints(t *testing.T) {
	for endpoint, refused := range map[string]bool{
		"http://localhost:9000": true, "http://LocalHost:9000": true, "http://minio.localhost": true,
		"http://127.0.0.1:9000": true, "http://127.1:9000": true, "http://[::1]:9000": true,
		"http://0.0.0.0:9000": true, "http://[::ffff:127.0.0.1]:9000": true,
		"http://minio.storage.svc:9000": false, "http://10.0.0.7:9000": false, "https://localhost.example": false, "https://127.example": false,
	} {
		s := &strategyv1alpha1.Etcd{Name: "s", Spec: strategyv1alpha1.EtcdSpec{Template: templateOf(templateS3())}}
		s.Spec.Template.Destination.S3.Endpoint = "{{ .Parameters.endpoint }}"
		p := parameters()
		p["endpoint"] = endpoint
		got := Check(s, []backupsv1alpha1.BackupClass{class(classEntry(nil, "Etcd", "s", p))})
		if !refused {
			require.Empty(t, got, endpoint)
			continue
		}
		require.Len(t, got, 1, endpoint)
		require.Contains(t, got[0], "write the store's Service with its namespace")
	}
}

func TestWarnsAboutGoogleCloudStorage(t *testing.T) {
	for endpoint, warned := range map[string]bool{
		"https://storage.googleapis.com": true, "https://storage.europe-west3.rep.googleapis.com": true,
		"https://s3.example": false, "https://googleapis.com.example": false,
	} {
		s := &strategyv1alpha1.Etcd{Name: "s", Spec: strategyv1alpha1.EtcdSpec{Template: templateOf(templateS3())}}
		s.Spec.Template.Destination.S3.Endpoint = endpoint
		classes := []backupsv1alpha1.BackupClass{class(classEntry(nil, "Etcd", "s", parameters()))}
		require.Empty(t, Check(s, classes), endpoint)
		require.Equal(t, warned, len(Warn(s, classes)) == 1, endpoint)
	}
}
