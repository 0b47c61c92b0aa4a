package clusterspec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	utiljson "k8s.io/apimachinery/pkg/util/json"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
)

// HelmManifest returns the manifest in a Helm release Secret.
func HelmManifest(data []byte) (string, error) {
	release, err := helm.Decode(data)
	return release.Manifest, err
}

// FromManifest returns the named EtcdCluster in a Helm manifest, or nil.
func FromManifest(manifest, name string) (map[string]any, error) {
	documents := utilyaml.NewYAMLOrJSONDecoder(bytes.NewReader([]byte(manifest)), 4096)
	for {
		var object map[string]any
		err := documents.Decode(&object)
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		if err != nil {
			return nil, fmt.Errorf("manifest: %w", err)
		}
		metadata, _ := object["metadata"].(map[string]any)
		if object["kind"] == Kind.Kind && metadata["name"] == name && object["apiVersion"] == etcdv1alpha2.GroupVersion.String() {
			return jsonTypes(object)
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

// jsonTypes converts an object to the Go types of unstructured objects.
func jsonTypes(object map[string]any) (map[string]any, error) {
	raw, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}
	var out map[string]any
	return out, utiljson.Unmarshal(raw, &out)
}
