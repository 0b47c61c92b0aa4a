package changelogstate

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

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Label is "true" on the ConfigMaps that hold a State.
const Label = "cozy-etcd.io/change-log"

// Keys of the ConfigMap. The values of the first two are plain text, and the other values are JSON.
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

// Name returns the name of an etcd's ConfigMap. The application appears only in the hash, which also keeps apart names
// that would be ambiguous because they contain dashes.
func Name(namespace, application string) string {
	sum := sha256.Sum256([]byte(namespace + "/" + application))
	return fmt.Sprintf("change-log-%s-%x", namespace, sum[:8])
}

// ApplicationOf returns the etcd that a ConfigMap is about, without decoding the state.
func ApplicationOf(cm *corev1.ConfigMap) client.ObjectKey {
	return client.ObjectKey{Namespace: cm.Data[keyNamespace], Name: cm.Data[keyApplication]}
}

// SettingsChanged reports whether the controller's part of a state differs between two versions of its ConfigMap.
// A head that the writer has moved does not count.
func SettingsChanged(before, after *corev1.ConfigMap) bool {
	assignmentChanged := before.Data[keyAssignment] != after.Data[keyAssignment]
	ledgerChanged := before.Data[keyLedger] != after.Data[keyLedger]
	return assignmentChanged || ledgerChanged
}

// Decode returns the state in a ConfigMap.
func Decode(cm *corev1.ConfigMap) (State, error) {
	application := ApplicationOf(cm)
	if cm.Name != Name(application.Namespace, application.Name) {
		return State{}, fmt.Errorf("ConfigMap %s/%s: its name does not match its keys %s and %s",
			cm.Namespace, cm.Name, keyNamespace, keyApplication)
	}

	state := State{
		Namespace:   application.Namespace,
		Application: application.Name,
		rawLogs:     cm.Data[keyLogs],
		object: metav1.ObjectMeta{
			Namespace:       cm.Namespace,
			Name:            cm.Name,
			UID:             cm.UID,
			ResourceVersion: cm.ResourceVersion,
		},
	}
	for _, write := range cm.ManagedFields {
		if write.Time != nil && write.Time.After(state.writtenAt) {
			state.writtenAt = write.Time.UTC()
		}
	}
	fields := map[string]any{
		keyAssignment:   &state.Assignment,
		keyLedger:       &state.Ledger,
		keyLogs:         &state.Logs,
		keyFlushRequest: &state.FlushRequest,
	}
	for key, field := range fields {
		raw := cm.Data[key]
		if raw == "" {
			continue
		}
		if err := json.Unmarshal([]byte(raw), field); err != nil {
			return State{}, fmt.Errorf("ConfigMap %s/%s: key %s: %w", cm.Namespace, cm.Name, key, err)
		}
	}
	return state, nil
}

// Get reads the state of an etcd from the controller's namespace. If the etcd has no ConfigMap, Get returns an empty
// state, for which Save creates the ConfigMap.
func Get(
	ctx context.Context, reader client.Reader, controllerNamespace, namespace, application string,
) (state State, found bool, err error) {
	key := client.ObjectKey{Namespace: controllerNamespace, Name: Name(namespace, application)}
	cm := &corev1.ConfigMap{}
	err = reader.Get(ctx, key, cm)
	if apierrors.IsNotFound(err) {
		empty := State{
			Namespace:   namespace,
			Application: application,
			object:      metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name},
		}
		return empty, false, nil
	}
	if err != nil {
		return State{}, false, fmt.Errorf("read the state of the change log from ConfigMap %s: %w", key, err)
	}

	state, err = Decode(cm)
	if err != nil {
		return State{}, false, err
	}
	return state, true, nil
}

// Save writes the assignment and the ledger of a state that Get returned, and returns the saved state. It returns a
// conflict if the ConfigMap has changed since it was read.
func Save(ctx context.Context, c client.Client, state State) (State, error) {
	values := map[string]any{keyAssignment: state.Assignment, keyLedger: state.Ledger}
	exists := state.object.ResourceVersion != ""
	if exists {
		return patch(ctx, c, state, values)
	}

	data, err := encode(values)
	if err != nil {
		return state, err
	}
	data[keyNamespace] = state.Namespace
	data[keyApplication] = state.Application

	cm := &corev1.ConfigMap{ObjectMeta: state.object, Data: data}
	cm.Labels = map[string]string{Label: "true"}
	if err := c.Create(ctx, cm); err != nil {
		return state, fmt.Errorf("create ConfigMap %s/%s: %w", cm.Namespace, cm.Name, err)
	}
	return Decode(cm)
}

// SetLogs replaces the stored logs, and returns the saved state. If another writer has changed the logs since state was
// read, it writes nothing, and returns the current state and ErrMoved.
func SetLogs(ctx context.Context, c client.Client, live deps.Uncached, state State, logs Logs) (State, error) {
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		var patchErr error
		state, patchErr = patch(ctx, c, state, map[string]any{keyLogs: logs})
		if !apierrors.IsConflict(patchErr) {
			return patchErr
		}

		current, err := readAgain(ctx, live, state)
		if err != nil {
			return err
		}
		logsChanged := current.rawLogs != state.rawLogs
		state = current
		if logsChanged {
			return ErrMoved
		}
		// Only other parts of the state have changed. Returning the conflict repeats the write with the new version.
		return patchErr
	})
	return state, err
}

// readAgain returns the current version of a state. Unlike Get, it fails if the ConfigMap is gone.
func readAgain(ctx context.Context, live deps.Uncached, state State) (State, error) {
	key := client.ObjectKey{Namespace: state.object.Namespace, Name: state.object.Name}
	cm := &corev1.ConfigMap{}
	if err := live.Get(ctx, key, cm); err != nil {
		return State{}, fmt.Errorf("read ConfigMap %s/%s: %w", key.Namespace, key.Name, err)
	}
	return Decode(cm)
}

// RequestFlush asks the writer to store all changes up to a time, without waiting for the flush interval. It returns a
// conflict if the ConfigMap has changed since state was read.
func RequestFlush(ctx context.Context, c client.Client, state State, through time.Time) error {
	_, err := patch(ctx, c, state, map[string]any{keyFlushRequest: through.UTC()})
	return err
}

// Delete deletes the ConfigMap. It returns a conflict if the ConfigMap has changed since state was read.
func Delete(ctx context.Context, c client.Client, state State) error {
	unchanged := client.Preconditions{ResourceVersion: &state.object.ResourceVersion}
	err := c.Delete(ctx, &corev1.ConfigMap{ObjectMeta: state.object}, unchanged)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete ConfigMap %s/%s: %w", state.object.Namespace, state.object.Name, err)
	}
	return nil
}

// patch writes some keys of the ConfigMap, if the ConfigMap is unchanged since state was read. It returns the saved
// state, or the given state if the write fails.
func patch(ctx context.Context, c client.Client, state State, values map[string]any) (State, error) {
	data, err := encode(values)
	if err != nil {
		return state, err
	}
	body, err := json.Marshal(map[string]any{
		"metadata": map[string]string{"resourceVersion": state.object.ResourceVersion},
		"data":     data,
	})
	if err != nil {
		return state, err
	}

	cm := &corev1.ConfigMap{ObjectMeta: state.object}
	if err := c.Patch(ctx, cm, client.RawPatch(types.MergePatchType, body)); err != nil {
		return state, fmt.Errorf("write ConfigMap %s/%s: %w", state.object.Namespace, state.object.Name, err)
	}
	return Decode(cm)
}

// encode returns the data of a ConfigMap in which each value is JSON.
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
