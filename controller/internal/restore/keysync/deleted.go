package keysync

import (
	"bytes"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxDeletedNames is how many of the deleted objects a report names.
const maxDeletedNames = 5

// generatedResources have objects that controllers create for other objects. They would crowd out those that a user has
// written.
var generatedResources = []string{"pods", "replicasets", "controllerrevisions", "endpoints", "endpointslices", "ipaddresses"}

// deletedObjects keeps the names of some Kubernetes objects that a restore deletes. It must not get the keys of other
// programs, because such a key may itself be a secret.
type deletedObjects struct{ written, generated []string }

// add notes an object as TYPE/NAME or TYPE/NAMESPACE/NAME, after the prefix of its control plane. That may be empty.
func (d *deletedObjects) add(controlPlane, relativeKey []byte) {
	if len(d.written) == maxDeletedNames {
		return
	}
	key := clipKey(relativeKey)
	place := keyspace.PlaceOf(key)
	list := &d.written
	if slices.Contains(generatedResources, place.Resource) {
		list = &d.generated
	}
	if len(*list) == maxDeletedNames {
		return
	}

	name := string(clipKey(controlPlane)) + place.Resource + "/"
	if place.Namespace != "" {
		name += place.Namespace + "/"
	}
	name += string(key[bytes.LastIndexByte(key, '/')+1:])
	*list = append(*list, text.Escape(name))
}

func (d *deletedObjects) names() []string {
	names := slices.Concat(d.written, d.generated)
	return names[:min(len(names), maxDeletedNames)]
}
