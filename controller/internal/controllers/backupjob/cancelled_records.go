package backupjob

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/recordkind"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups="",resources=configmaps,namespace=system,verbs=get;list;watch;create;update;delete

const (
	// recordKind is the value of the label recordkind.Label on the ConfigMaps with the records.
	recordKind = "cancelled-snapshots"
	// recordPrefix is followed by a tenant's namespace, in the name of that namespace's ConfigMap.
	recordPrefix = recordKind + "-"
	// maxRecords limits the records of one namespace. Every job fails while a store is down, and each adds a record.
	maxRecords = 20
)

// cancelledSnapshot is the record of a snapshot whose job has ended without a Backup. It has no location, because that
// has to come from the administrator's strategy.
type cancelledSnapshot struct {
	Namespace string `json:"-"`
	// Name is the name of the EtcdSnapshot.
	Name        string `json:"-"`
	Application string `json:"application"`
	Class       string `json:"backupClassName"`
	// RequestedAt is when the EtcdSnapshot was created, or its job if the EtcdSnapshot was gone.
	RequestedAt time.Time `json:"requestedAt"`
	// CancelledAt is when the controller noticed that the job has ended.
	CancelledAt time.Time `json:"cancelledAt"`
	// ControlPlanes maps namespace/name to the UID of each control plane in the snapshot. It is empty if the
	// EtcdSnapshot was gone before it could be read.
	ControlPlanes map[string]string `json:"controlPlanes,omitempty"`
	// Reported means that an Event has named the object.
	Reported bool `json:"reported,omitempty"`
}

// controlPlanesOf returns the control planes of a snapshot, as its record lists them.
func controlPlanesOf(snapshot *etcdv1alpha2.EtcdSnapshot) map[string]string {
	// The annotations of a snapshot become the driverMetadata of its Backup.
	backup := &backupsv1alpha1.Backup{Spec: backupsv1alpha1.BackupSpec{DriverMetadata: snapshot.Annotations}}
	return goodstate.OfBackup(backup).ControlPlanes
}

// isCoveredBy reports whether a Backup holds all the data of each control plane in the snapshot.
func (s cancelledSnapshot) isCoveredBy(backup *backupsv1alpha1.Backup) bool {
	state := goodstate.OfBackup(backup)
	for name, uid := range s.ControlPlanes {
		uidInBackup, listed := state.ControlPlanes[name]
		if !listed || uidInBackup != uid || slices.Contains(state.Incomplete(), name) {
			return false
		}
	}
	return true
}

// CancelledRecords stores the cancelled snapshots whose objects may still be in S3. Each tenant namespace with such
// snapshots has one ConfigMap, in which the keys are the names of the snapshots.
type CancelledRecords struct {
	Client client.Client
	Reader deps.Uncached
	// Namespace is the controller's namespace, which has the ConfigMaps.
	Namespace string
}

// list returns the records of a tenant namespace. A record that cannot be decoded has only its name. It is therefore
// expired, and names no object.
func (r CancelledRecords) list(ctx context.Context, namespace string) ([]cancelledSnapshot, error) {
	configMap, err := r.read(ctx, namespace)
	if err != nil {
		return nil, err
	}
	records := make([]cancelledSnapshot, 0, len(configMap.Data))
	for name, encoded := range configMap.Data {
		var record cancelledSnapshot
		if err := json.Unmarshal([]byte(encoded), &record); err != nil {
			record = cancelledSnapshot{}
		}
		record.Namespace = namespace
		record.Name = name
		records = append(records, record)
	}
	return records, nil
}

// add stores a record, unless the snapshot has one already or its namespace has too many.
func (r CancelledRecords) add(ctx context.Context, record cancelledSnapshot) error {
	encoded, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return r.edit(ctx, record.Namespace, func(data map[string]string) {
		if _, exists := data[record.Name]; exists {
			return
		}
		if len(data) >= maxRecords {
			log.FromContext(ctx).Info("the namespace has too many cancelled snapshots; "+
				"if this one was uploaded, its object stays in the bucket", "snapshot", record.Name)
			return
		}
		data[record.Name] = string(encoded)
	})
}

func (r CancelledRecords) replace(ctx context.Context, record cancelledSnapshot) error {
	encoded, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return r.edit(ctx, record.Namespace, func(data map[string]string) { data[record.Name] = string(encoded) })
}

func (r CancelledRecords) remove(ctx context.Context, record cancelledSnapshot) error {
	return r.edit(ctx, record.Namespace, func(data map[string]string) { delete(data, record.Name) })
}

// edit changes the records of a tenant namespace. It starts again if another write came in between.
func (r CancelledRecords) edit(ctx context.Context, namespace string, change func(data map[string]string)) error {
	lostRace := func(err error) bool {
		return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err)
	}
	return retry.OnError(retry.DefaultRetry, lostRace, func() error {
		configMap, err := r.read(ctx, namespace)
		if err != nil {
			return err
		}
		data := map[string]string{}
		maps.Copy(data, configMap.Data)
		change(data)
		if maps.Equal(data, configMap.Data) {
			return nil
		}

		configMap.Data = data
		if err := r.write(ctx, configMap); err != nil {
			return fmt.Errorf("write ConfigMap %s/%s: %w", r.Namespace, configMap.Name, err)
		}
		return nil
	})
}

// read returns the ConfigMap of a tenant namespace. If there is none, it returns one that has yet to be created.
func (r CancelledRecords) read(ctx context.Context, namespace string) (*corev1.ConfigMap, error) {
	key := client.ObjectKey{Namespace: r.Namespace, Name: recordPrefix + namespace}
	configMap := &corev1.ConfigMap{}
	err := r.Reader.Get(ctx, key, configMap)
	if apierrors.IsNotFound(err) {
		labels := map[string]string{recordkind.Label: recordKind}
		metadata := metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, Labels: labels}
		return &corev1.ConfigMap{ObjectMeta: metadata}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read ConfigMap %s: %w", key, err)
	}
	return configMap, nil
}

// write creates or updates a ConfigMap, or deletes it if it is empty.
func (r CancelledRecords) write(ctx context.Context, configMap *corev1.ConfigMap) error {
	if configMap.ResourceVersion == "" {
		return r.Client.Create(ctx, configMap)
	}
	if len(configMap.Data) == 0 {
		unchanged := client.Preconditions{ResourceVersion: &configMap.ResourceVersion}
		return r.Client.Delete(ctx, configMap, unchanged, actionlog.Quiet)
	}
	return r.Client.Update(ctx, configMap)
}
