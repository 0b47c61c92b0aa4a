package inventory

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

// Stream lists Backups, which outnumber all other objects. It decodes each Backup as it arrives, and only the
// fields that a summary needs. The typed client would wait for a whole page, and then parse that page three times.
type Stream struct {
	client rest.Interface
}

// NewStream returns a Stream for an API server.
func NewStream(config *rest.Config) (Stream, error) {
	config = rest.CopyConfig(config)
	config.APIPath = "/apis"
	config.GroupVersion = &backupsv1alpha1.GroupVersion
	config.NegotiatedSerializer = scheme.Codecs.WithoutConversion()

	restClient, err := rest.RESTClientFor(config)
	return Stream{client: restClient}, err
}

// Each visits the Backups of a namespace, or of all namespaces if namespace is empty.
func (s Stream) Each(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error {
	var continueToken string
	for {
		body, err := s.client.Get().
			Namespace(namespace).
			Resource("backups").
			Param("limit", strconv.Itoa(pageSize)).
			Param("continue", continueToken).
			Stream(ctx)
		if err != nil {
			return err
		}

		continueToken, err = decodePage(body, visit)
		_ = body.Close()
		if err != nil {
			return fmt.Errorf("list Backups: %w", err)
		}
		if continueToken == "" {
			return nil
		}
	}
}

// decodePage visits the items of one page of a BackupList, and returns the token for the next page.
func decodePage(page io.Reader, visit func(*backupsv1alpha1.Backup)) (continueToken string, err error) {
	decoder := json.NewDecoder(page)
	var metadata metav1.ListMeta
	err = forEachElement(decoder, func() error {
		field, err := decoder.Token()
		if err != nil {
			return err
		}
		switch field {
		case "metadata":
			return decoder.Decode(&metadata)
		case "items":
			return decodeItems(decoder, visit)
		default:
			var ignored json.RawMessage
			return decoder.Decode(&ignored)
		}
	})
	return metadata.Continue, err
}

// decodeItems visits the Backups in the decoder's next value, which is an array.
func decodeItems(decoder *json.Decoder, visit func(*backupsv1alpha1.Backup)) error {
	return forEachElement(decoder, func() error {
		var item backupFields
		if err := decoder.Decode(&item); err != nil {
			return err
		}
		visit(item.toBackup())
		return nil
	})
}

// forEachElement calls readElement for each element of the decoder's next value, which is an object, an array or null.
// It returns an error if the input ends before that value does.
func forEachElement(decoder *json.Decoder, readElement func() error) error {
	opening, err := decoder.Token()
	if err != nil {
		return err
	}
	if opening == nil {
		return nil
	}

	for decoder.More() {
		if err := readElement(); err != nil {
			return err
		}
	}

	// This reads the closing delimiter.
	_, err = decoder.Token()
	return err
}

// backupFields is the part of a Backup that a summary needs. The times in its spec and status are strings, so that a
// time that Go cannot parse does not end the list.
type backupFields struct {
	Metadata struct {
		Name, Namespace     string
		UID                 types.UID
		ResourceVersion     string
		Labels, Annotations map[string]string
		CreationTimestamp   metav1.Time
		DeletionTimestamp   *metav1.Time
	}
	Spec struct {
		ApplicationRef corev1.TypedLocalObjectReference
		StrategyRef    corev1.TypedLocalObjectReference
		PlanRef        *corev1.LocalObjectReference
		TakenAt        string
		DriverMetadata map[string]string
	}
	Status struct {
		Phase      backupsv1alpha1.BackupPhase
		Artifact   *backupsv1alpha1.BackupArtifact
		Conditions []struct{ Type, Status, Reason, Message, LastTransitionTime string }
	}
}

func (f *backupFields) toBackup() *backupsv1alpha1.Backup {
	backup := &backupsv1alpha1.Backup{
		Name:              f.Metadata.Name,
		Namespace:         f.Metadata.Namespace,
		UID:               f.Metadata.UID,
		ResourceVersion:   f.Metadata.ResourceVersion,
		Labels:            f.Metadata.Labels,
		Annotations:       f.Metadata.Annotations,
		CreationTimestamp: f.Metadata.CreationTimestamp,
		DeletionTimestamp: f.Metadata.DeletionTimestamp,
		Spec: backupsv1alpha1.BackupSpec{
			ApplicationRef: f.Spec.ApplicationRef,
			StrategyRef:    f.Spec.StrategyRef,
			PlanRef:        f.Spec.PlanRef,
			TakenAt:        parseTimeOrZero(f.Spec.TakenAt),
			DriverMetadata: f.Spec.DriverMetadata,
		},
		Status: backupsv1alpha1.BackupStatus{
			Phase:    f.Status.Phase,
			Artifact: f.Status.Artifact,
		},
	}
	for _, condition := range f.Status.Conditions {
		backup.Status.Conditions = append(backup.Status.Conditions, metav1.Condition{
			Type:               condition.Type,
			Status:             metav1.ConditionStatus(condition.Status),
			Reason:             condition.Reason,
			Message:            condition.Message,
			LastTransitionTime: parseTimeOrZero(condition.LastTransitionTime),
		})
	}
	return backup
}

// parseTimeOrZero parses an RFC 3339 time. That standard allows a lowercase "t" and "z", but Go's parser does not.
func parseTimeOrZero(value string) metav1.Time {
	parsed, _ := time.Parse(time.RFC3339, strings.ToUpper(value))
	return metav1.NewTime(parsed)
}
