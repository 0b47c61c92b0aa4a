package logstate

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Label is "true" on the ConfigMaps that hold a State.
const Label = "cozy-etcd.io/change-log"

// Keys of the ConfigMap. The first two are plain text, and the others JSON.
const (
	keyNamespace    = "namespace"
	keyApplication  = "application"
	keyAssignment   = "assignment"
	keyLedger       = "ledger"
	keyLogs         = "logs"
	keyFlushRequest = "flushRequest"
)

// ErrMoved means that another writer has changed the logs since they were read.
var ErrMoved = errors.New("another writer has moved the head of the change log")

// +kubebuilder:rbac:groups="",resources=configmaps,namespace=system,verbs=get;list;watch;create;patch;delete

// Name returns the name of an etcd's ConfigMap. The hash keeps names apart that contain dashes or were shortened.
func Name(namespace, application string) string {
	sum := sha256.Sum256([]byte(namespace + "/" + application))
	return fmt.Sprintf("change-log-%s-%x", namespace, sum[:8])
}

// ApplicationOf returns the etcd of a ConfigMap without decoding the rest.
func ApplicationOf(cm *corev1.ConfigMap) client.ObjectKey {
	return client.ObjectKey{Namespace: cm.Data[keyNamespace], Name: cm.Data[keyApplication]}
}

// SettingsChanged reports whether the controller's part of a state differs between two versions. The writer's heads do not count.
func SettingsChanged(before, after *corev1.ConfigMap) bool {
	return before.Data[keyAssignment] != after.Data[keyAssignment] || before.Data[keyLedger] != after.Data[keyLedger]
}

// Decode reads a ConfigMap.
func Decode(cm *corev1.ConfigMap) (State, error) {
	application := ApplicationOf(cm)
	s := State{
		Namespace: application.Namespace, Application: application.Name, rawLogs: cm.Data[keyLogs],
		object: metav1.ObjectMeta{Namespace: cm.Namespace, Name: cm.Name, UID: cm.UID, ResourceVersion: cm.ResourceVersion},
	}
	if cm.Name != Name(s.Namespace, s.Application) {
		return State{}, fmt.Errorf("ConfigMap %s/%s: its name does not match its keys %s and %s", cm.Namespace, cm.Name, keyNamespace,
			keyApplication)
	}
	parts := map[string]any{keyAssignment: &s.Assignment, keyLedger: &s.Ledger, keyLogs: &s.Logs, keyFlushRequest: &s.FlushRequest}
	for key, into := range parts {
		if raw := cm.Data[key]; raw != "" {
			if err := json.Unmarshal([]byte(raw), into); err != nil {
				return State{}, fmt.Errorf("ConfigMap %s/%s: key %s: %w", cm.Namespace, cm.Name, key, err)
			}
		}
	}
	return s, nil
}

// Get reads the state of an etcd from the controller's namespace. If there is none, it returns an empty one that Save can create.
func Get(ctx context.Context, reader client.Reader, controllerNamespace, namespace, application string) (s State, found bool, err error) {
	cm, key := &corev1.ConfigMap{}, client.ObjectKey{Namespace: controllerNamespace, Name: Name(namespace, application)}
	err = reader.Get(ctx, key, cm)
	if apierrors.IsNotFound(err) {
		return State{Namespace: namespace, Application: application, object: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name}},
			false, nil
	}
	if err != nil {
		return State{}, false, fmt.Errorf("read the state of the change log from ConfigMap %s: %w", key, err)
	}
	s, err = Decode(cm)
	return s, err == nil, err
}

// Save writes the assignment and the ledger of a state that Get returned. It conflicts if anything has changed since.
func Save(ctx context.Context, c client.Client, s State) (State, error) {
	values := map[string]any{keyAssignment: s.Assignment, keyLedger: s.Ledger}
	if s.object.ResourceVersion != "" {
		return patch(ctx, c, s, values)
	}
	data, err := encode(values)
	if err != nil {
		return s, err
	}
	data[keyNamespace], data[keyApplication] = s.Namespace, s.Application
	cm := &corev1.ConfigMap{ObjectMeta: s.object, Data: data}
	cm.Labels = map[string]string{Label: "true"}
	if err := c.Create(ctx, cm); err != nil {
		return s, fmt.Errorf("create ConfigMap %s/%s: %w", cm.Namespace, cm.Name, err)
	}
	return Decode(cm)
}

// SetLogs replaces the logs, if they are still those of s. Otherwise it returns ErrMoved and the current state. live must be uncached.
func SetLogs(ctx context.Context, c client.Client, live client.Reader, s State, logs Logs) (State, error) {
	err := retry.RetryOnConflict(retry.DefaultRetry, func() (err error) {
		if s, err = patch(ctx, c, s, map[string]any{keyLogs: logs}); !apierrors.IsConflict(err) {
			return err
		}
		cm := &corev1.ConfigMap{}
		if err := live.Get(ctx, client.ObjectKey{Namespace: s.object.Namespace, Name: s.object.Name}, cm); err != nil {
			return fmt.Errorf("read ConfigMap %s/%s: %w", s.object.Namespace, s.object.Name, err)
		}
		current, invalid := Decode(cm)
		if invalid != nil {
			return invalid
		}
		if current.rawLogs != s.rawLogs {
			err = ErrMoved
		}
		s = current
		return err
	})
	return s, err
}

// RequestFlush asks the writer to store all changes through a time without waiting for the flush interval. It conflicts if anything has
// changed since s was read. The writers of earlier releases ignore the request.
func RequestFlush(ctx context.Context, c client.Client, s State, through time.Time) error {
	_, err := patch(ctx, c, s, map[string]any{keyFlushRequest: through.UTC()})
	return err
}

// Delete deletes the ConfigMap, unless it has changed since s was read.
func Delete(ctx context.Context, c client.Client, s State) error {
	err := c.Delete(ctx, &corev1.ConfigMap{ObjectMeta: s.object}, client.Preconditions{ResourceVersion: &s.object.ResourceVersion})
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete ConfigMap %s/%s: %w", s.object.Namespace, s.object.Name, err)
	}
	return nil
}

// patch returns s unchanged if the write fails.
func patch(ctx context.Context, c client.Client, s State, values map[string]any) (State, error) {
	data, err := encode(values)
	if err != nil {
		return s, err
	}
	body, err := json.Marshal(map[string]any{"metadata": map[string]string{"resourceVersion": s.object.ResourceVersion}, "data": data})
	if err != nil {
		return s, err
	}
	cm := &corev1.ConfigMap{ObjectMeta: s.object}
	if err := c.Patch(ctx, cm, client.RawPatch(types.MergePatchType, body)); err != nil {
		return s, fmt.Errorf("write ConfigMap %s/%s: %w", s.object.Namespace, s.object.Name, err)
	}
	return Decode(cm)
}

func encode(values map[string]any) (map[string]string, error) {
	data := map[string]string{}
	for key, value := range values {
		raw, err := json.Marshal(value)
		if err != nil {
			return nil, fmt.Errorf("encode the %s of a change log: %w", key, err)
		}
		data[key] = string(raw)
	}
	return data, nil
}
