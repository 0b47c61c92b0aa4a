package state

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// These are the places of a sighting, besides the name of a BackupClass.
const (
	InSource  = "the source"
	InCluster = "this cluster"
)

// Sighting is a snapshot that exists somewhere. Tenants can forge one, so it can only cause a question.
type Sighting struct {
	Place     string
	Etcd      client.ObjectKey
	Backup    string
	SafetyFor string
	// Endpoint is the address that the strategy has for its store. It is empty for a Backup of this cluster.
	Endpoint string

	// partial means that the snapshot has only one control plane, so it cannot be recovered.
	partial       bool
	takenAt       time.Time
	flaw          goodstate.Flaw
	clusterUID    string
	revision      int64
	controlPlanes backupstrategy.ControlPlanes
}

// Sightings has each snapshot once, with the first place that it was seen in. Several goroutines may add to it.
type Sightings struct {
	mu     sync.Mutex
	byFile map[string]*Sighting
	// inSource and local have the UIDs of the EtcdClusters that the source has, and that this cluster has backed up.
	inSource map[string]bool
	local    map[string]bool
}

// NewSightings returns an empty collection.
func NewSightings() *Sightings {
	return &Sightings{byFile: map[string]*Sighting{}, inSource: map[string]bool{}, local: map[string]bool{}}
}

// AddSnapshots adds the readable snapshots of a listing.
func (all *Sightings) AddSnapshots(place string, snapshots []*importer.Item) {
	for _, snapshot := range snapshots {
		if snapshot.Outcome == importer.Refused || snapshot.IsFromFile() {
			continue
		}
		all.add(snapshot.Object().Key, snapshot.State(), &Sighting{
			Place:         place,
			Etcd:          client.ObjectKey{Namespace: snapshot.Namespace, Name: snapshot.Application},
			Backup:        snapshot.Backup,
			SafetyFor:     snapshot.SafetyFor,
			Endpoint:      snapshot.Object().Endpoint,
			partial:       snapshot.OnlyPrefix != "",
			revision:      snapshot.Revision(),
			controlPlanes: snapshot.ControlPlanes,
		})
	}
}

// AddBackup adds the snapshot of a Backup of this cluster, if it has one. Only one goroutine may call it.
func (all *Sightings) AddBackup(backup *backupsv1alpha1.Backup) {
	object, err := backupstrategy.ClaimedObject(backup)
	kind := backupstrategy.KindOf(backup)
	if err != nil || !kind.HoldsSnapshot() || kind == backupstrategy.FromFile {
		return
	}
	manifest := backupstrategy.NewManifest(backup, object.Key, nil)
	if uid := manifest.Etcd.ClusterUID; uid != "" && !backupsv1alpha1.IsImported(backup) {
		all.local[uid] = true
	}
	revision, _ := strconv.ParseInt(manifest.Etcd.Revision, 10, 64)
	all.add(object.Key, goodstate.OfBackup(backup), &Sighting{
		Place:         InCluster,
		Etcd:          client.ObjectKey{Namespace: backup.Namespace, Name: manifest.Application.Name},
		Backup:        backup.Name,
		SafetyFor:     manifest.SafetyFor,
		partial:       object.OnlyPrefix != "",
		revision:      revision,
		controlPlanes: manifest.ControlPlanes,
	})
}

func (all *Sightings) add(key string, state goodstate.State, seen *Sighting) {
	seen.takenAt = state.Time
	seen.flaw = state.Flaw
	seen.clusterUID = state.ClusterUID

	all.mu.Lock()
	defer all.mu.Unlock()
	file := path.Join(seen.Etcd.String(), path.Base(key))
	all.byFile[file] = cmp.Or(all.byFile[file], seen)
	if seen.Place == InSource {
		all.inSource[seen.clusterUID] = true
	}
}

// Holds reports whether the snapshot has all data of a control plane of that name.
func (seen *Sighting) Holds(name client.ObjectKey) bool {
	return slices.ContainsFunc(seen.controlPlanes, func(cp backupstrategy.ManifestControlPlane) bool {
		return NameOf(cp) == name && goodstate.Intact(cp)
	})
}

// String names the snapshot and its place in a sentence.
func (seen *Sighting) String() string {
	place := seen.Place
	if place != InSource && place != InCluster {
		place = "the store of BackupClass " + place
	}
	return fmt.Sprintf("Backup %s of %s (%s, in %s)", seen.Backup, seen.Etcd, FormatSecond(seen.takenAt), place)
}
