package checkpoint

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"

	corev1 "k8s.io/api/core/v1"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/recordkind"
)

const (
	// documentKey and clusterKey are the keys of the ConfigMap. The document holds everything but the captured cluster.
	documentKey = "record.json"
	clusterKey  = "cluster.json.gz"
	// maxClusterBytes bounds the decompressed cluster. The API server's limit for an object is about a tenth of it.
	maxClusterBytes = 16 << 20
)

// Labels and annotations of a checkpoint. The namespace is a label, so that checkpoints can be selected by it. The job
// is an annotation, because its name may be too long for a label.
const (
	KindRestore           = "restore"
	LabelNamespace        = "cozy-etcd.io/namespace"
	AnnotationRestoreJob  = "cozy-etcd.io/restorejob"
	AnnotationApplication = "cozy-etcd.io/application"
)

// SetCluster stores the captured EtcdCluster and its digest.
func (cp *Checkpoint) SetCluster(object map[string]any) error {
	raw, err := json.Marshal(object)
	if err != nil {
		return fmt.Errorf("encode the captured cluster: %w", err)
	}
	cp.Cluster = object
	cp.SHA256 = sha256Hex(raw)
	return nil
}

func sha256Hex(raw []byte) string {
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:])
}

// encode returns the checkpoint as a ConfigMap in the given namespace.
func (cp *Checkpoint) encode(namespace string) (*corev1.ConfigMap, error) {
	document, err := json.MarshalIndent(cp, "", "  ")
	if err != nil {
		return nil, err
	}

	cluster, err := json.Marshal(cp.Cluster)
	if err != nil {
		return nil, err
	}
	compressedCluster, err := compress(cluster)
	if err != nil {
		return nil, err
	}

	return &corev1.ConfigMap{
		Namespace:       namespace,
		Name:            Name(cp.Job.UID),
		ResourceVersion: cp.resourceVersion,
		Labels:          map[string]string{recordkind.Label: KindRestore, LabelNamespace: cp.Job.Namespace},
		Annotations: map[string]string{
			AnnotationRestoreJob:  cp.Job.Namespace + "/" + cp.Job.Name,
			AnnotationApplication: cp.Job.Namespace + "/" + cp.Application,
		},
		Data:       map[string]string{documentKey: string(document)},
		BinaryData: map[string][]byte{clusterKey: compressedCluster},
	}, nil
}

// decode reads a checkpoint from its ConfigMap. It refuses an unknown format, and a captured cluster that was modified.
func decode(cm *corev1.ConfigMap) (*Checkpoint, error) {
	cp := &Checkpoint{}
	if err := json.Unmarshal([]byte(cm.Data[documentKey]), cp); err != nil {
		return nil, fmt.Errorf("checkpoint %s: data[%q]: %w", cm.Name, documentKey, err)
	}
	if cp.FormatVersion < oldestFormatVersion || cp.FormatVersion > FormatVersion {
		return nil, fmt.Errorf("checkpoint %s: format version %d, but this controller supports only %d to %d: "+
			"run the version that wrote it", cm.Name, cp.FormatVersion, oldestFormatVersion, FormatVersion)
	}

	cluster, err := decompress(cm.BinaryData[clusterKey])
	if err != nil {
		return nil, fmt.Errorf("checkpoint %s: binaryData[%q]: %w", cm.Name, clusterKey, err)
	}
	if digest := sha256Hex(cluster); digest != cp.SHA256 {
		return nil, fmt.Errorf("checkpoint %s: the captured cluster has sha256 %s, but %s was saved: "+
			"the ConfigMap was modified", cm.Name, digest, cp.SHA256)
	}
	if err := utiljson.Unmarshal(cluster, &cp.Cluster); err != nil {
		return nil, fmt.Errorf("checkpoint %s: captured cluster: %w", cm.Name, err)
	}

	cp.resourceVersion = cm.ResourceVersion
	cp.configMapUID = cm.UID
	return cp, nil
}

func compress(raw []byte) ([]byte, error) {
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	if _, err := writer.Write(raw); err != nil {
		return nil, err
	}
	if err := writer.Close(); err != nil {
		return nil, err
	}
	return compressed.Bytes(), nil
}

func decompress(compressed []byte) ([]byte, error) {
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(io.LimitReader(reader, maxClusterBytes+1))
	if err != nil {
		return nil, err
	}
	if len(raw) > maxClusterBytes {
		return nil, fmt.Errorf("more than %d bytes", maxClusterBytes)
	}
	return raw, reader.Close()
}
