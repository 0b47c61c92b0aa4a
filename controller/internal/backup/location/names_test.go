package location

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

func TestNeedsOnlyNames(t *testing.T) {
	for key, want := range map[string]bool{
		`{{ .Parameters.install }}/{{ .Application.metadata.namespace }}/{{ .Application.metadata.name }}/`: true,
		`{{ index .Parameters "in-stall" }}/{{ .Application.metadata.name | printf "%q" }}/`:                true,
		"backups/": true,
		"":         true,
		"{{ .Application.metadata.labels.place }}/": false,
		`{{ index .Application "spec" }}/`:          false,
		`{{ .Application }}/`:                       false,
		`{{ (index .Application.metadata).name }}/`: false,
		`{{ . }}/`: false,
		`{{ $ }}/`: false,
		`{{ $a := .Application.metadata.name }}{{ $a }}/`:                                       false,
		`{{ with .Application }}{{ .spec.place }}{{ end }}/`:                                    false,
		`{{ define "x" }}{{ .Application.spec.place }}{{ end }}{{ template "x" . }}/`:           false,
		`{{ if .Application.metadata.name }}{{ .Application.spec.place }}{{ else }}x{{ end }}/`: false,
		"{{ broken": false,
	} {
		s := &strategyv1alpha1.Etcd{}
		s.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{Endpoint: "http://s3", Bucket: "{{ .Parameters.bucket }}", Key: key}
		require.Equal(t, want, NeedsOnlyNames(s), key)
	}
	s := &strategyv1alpha1.Etcd{}
	s.Annotations = map[string]string{
		backupstrategy.AnnotationFormerDestinations: `[{"endpoint":"http://s3","bucket":"b","key":"{{ .Application.spec.place }}/"}]`,
	}
	require.False(t, NeedsOnlyNames(s), "a previous destination counts as well")
}

func TestHasFixedEndpoints(t *testing.T) {
	strategy := func(endpoint, previous string) *strategyv1alpha1.Etcd {
		s := &strategyv1alpha1.Etcd{}
		s.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{Endpoint: endpoint, Key: "{{ .Application.spec.folder }}/"}
		s.Annotations = map[string]string{backupstrategy.AnnotationFormerDestinations: previous}
		return s
	}
	require.True(t, HasFixedEndpoints(strategy("{{ .Parameters.endpoint }}", "")))
	require.True(t, HasFixedEndpoints(strategy("https://s3.example", `[{"endpoint": "https://old.example"}]`)))
	require.False(t, HasFixedEndpoints(strategy("{{ .Application.spec.endpoint }}", "")))
	require.False(t, HasFixedEndpoints(strategy("https://s3.example", `[{"endpoint": "{{ .Application.spec.endpoint }}"}]`)))
}
