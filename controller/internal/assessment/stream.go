package assessment

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// pageSize is the number of Backups in one response.
const pageSize = 1000

// BackupStream lists Backups, which outnumber all other objects. It decodes each one as it arrives, and only the fields of a summary.
// The typed client would wait for a whole page, and then parse it three times.
type BackupStream struct{ client rest.Interface }

// NewBackupStream returns a BackupStream for an API server.
func NewBackupStream(config *rest.Config) (BackupStream, error) {
	config = rest.CopyConfig(config)
	config.APIPath, config.GroupVersion = "/apis", &backupsv1alpha1.GroupVersion
	config.NegotiatedSerializer = scheme.Codecs.WithoutConversion()
	c, err := rest.RESTClientFor(config)
	return BackupStream{c}, err
}

// Each visits the Backups of a namespace, or of all if it is empty.
func (s BackupStream) Each(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error {
	for next := ""; ; {
		body, err := s.client.Get().Namespace(namespace).Resource("backups").
			Param("limit", strconv.Itoa(pageSize)).Param("continue", next).Stream(ctx)
		if err != nil {
			return err
		}
		next, err = decodePage(body, visit)
		_ = body.Close()
		if err != nil {
			return fmt.Errorf("list Backups: %w", err)
		}
		if next == "" {
			return nil
		}
	}
}

// decodePage visits the items of a list, and returns its continue token.
func decodePage(r io.Reader, visit func(*backupsv1alpha1.Backup)) (next string, err error) {
	d := json.NewDecoder(r)
	var metadata metav1.ListMeta
	err = within(d, func() error {
		switch key, err := d.Token(); {
		case err != nil:
			return err
		case key == "metadata":
			return d.Decode(&metadata)
		case key != "items":
			return d.Decode(new(json.RawMessage))
		}
		return within(d, func() error {
			var item backupFields
			if err := d.Decode(&item); err != nil {
				return err
			}
			visit(item.backup())
			return nil
		})
	})
	return metadata.Continue, err
}

// within calls read for each element of the next object or array. A response that ends early is an error.
func within(d *json.Decoder, read func() error) error {
	if open, err := d.Token(); open == nil || err != nil {
		return err
	}
	for d.More() {
		if err := read(); err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}

// backupFields is the part of a Backup that a summary needs. Times are strings, so that one that Go cannot parse does not end the list.
type backupFields struct {
	Metadata struct {
		Name, Namespace     string
		UID                 types.UID
		Labels, Annotations map[string]string
		CreationTimestamp   metav1.Time
		DeletionTimestamp   *metav1.Time
	}
	Spec struct {
		ApplicationRef corev1.TypedLocalObjectReference
		StrategyRef    corev1.TypedLocalObjectReference
		TakenAt        string
		DriverMetadata map[string]string
	}
	Status struct {
		Phase      backupsv1alpha1.BackupPhase
		Artifact   *backupsv1alpha1.BackupArtifact
		Conditions []struct{ Type, Status, Reason, Message, LastTransitionTime string }
	}
}

func (f *backupFields) backup() *backupsv1alpha1.Backup {
	b, m := &backupsv1alpha1.Backup{}, f.Metadata
	b.Name, b.Namespace, b.Labels, b.Annotations, b.DeletionTimestamp = m.Name, m.Namespace, m.Labels, m.Annotations, m.DeletionTimestamp
	b.CreationTimestamp = m.CreationTimestamp
	b.UID = m.UID
	b.Spec.StrategyRef = f.Spec.StrategyRef
	b.Spec.ApplicationRef, b.Spec.DriverMetadata = f.Spec.ApplicationRef, f.Spec.DriverMetadata
	b.Spec.TakenAt.Time, _ = time.Parse(time.RFC3339, strings.ToUpper(f.Spec.TakenAt))
	b.Status.Phase, b.Status.Artifact = f.Status.Phase, f.Status.Artifact
	for _, c := range f.Status.Conditions {
		condition := metav1.Condition{Type: c.Type, Status: metav1.ConditionStatus(c.Status), Reason: c.Reason, Message: c.Message}
		condition.LastTransitionTime.Time, _ = time.Parse(time.RFC3339, strings.ToUpper(c.LastTransitionTime))
		b.Status.Conditions = append(b.Status.Conditions, condition)
	}
	return b
}
