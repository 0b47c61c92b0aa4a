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

// FromManifest returns the named EtcdCluster in a Helm manifest, or nil.
func FromManifest(manifest, name string) (map[string]any, error) {
	documents := utilyaml.NewYAMLOrJSONDecoder(strings.NewReader(manifest), 4096)
	for {
		var raw json.RawMessage
		var object map[string]any
		err := documents.Decode(&raw)
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		if err == nil && len(raw) > 0 {
			err = utiljson.Unmarshal(raw, &object) // decodes integers as int64, as in any unstructured object
		}
		if err != nil {
			return nil, fmt.Errorf("manifest: %w", err)
		}
		if u := (&unstructured.Unstructured{Object: object}); u.GroupVersionKind() == Kind && u.GetName() == name {
			return object, nil
		}
	}
}

// SpecFromBackup returns the cluster spec that is stored in a Backup, or nil if it is missing or invalid.
func SpecFromBackup(backup *backupsv1alpha1.Backup) map[string]any {
	var spec map[string]any
	if err := utiljson.Unmarshal([]byte(backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterSpec]), &spec); err != nil {
		return nil
	}
	delete(spec, "bootstrap")
	return spec
}
