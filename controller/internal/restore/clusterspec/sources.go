package clusterspec

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// sniffBytes is how far the decoder reads ahead to tell JSON from YAML.
const sniffBytes = 4096

// FromManifest returns the named EtcdCluster in a Helm manifest, or nil.
func FromManifest(manifest, name string) (map[string]any, error) {
	documents := utilyaml.NewYAMLOrJSONDecoder(strings.NewReader(manifest), sniffBytes)
	for {
		var raw json.RawMessage
		err := documents.Decode(&raw)
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		if err != nil {
			return nil, fmt.Errorf("manifest: %w", err)
		}
		if len(raw) == 0 {
			continue
		}

		// Package utiljson decodes integers as int64, which is what an unstructured object must hold.
		var object map[string]any
		if err := utiljson.Unmarshal(raw, &object); err != nil {
			return nil, fmt.Errorf("manifest: %w", err)
		}
		document := &unstructured.Unstructured{Object: object}
		if document.GroupVersionKind() == Kind && document.GetName() == name {
			return object, nil
		}
	}
}

// SpecFromBackup returns the cluster spec that is stored in a Backup, or nil if it is missing or invalid.
func SpecFromBackup(backup *backupsv1alpha1.Backup) map[string]any {
	stored := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterSpec]
	var spec map[string]any
	if err := utiljson.Unmarshal([]byte(stored), &spec); err != nil {
		return nil
	}
	delete(spec, "bootstrap")
	return spec
}
