package recovery

import (
	"bytes"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

// The keys, below a control plane's schema, that show in a change log what happened to it.
const (
	// No API server deletes this namespace, but Kamaji deletes all keys of a TenantControlPlane that is deleted.
	systemNamespaceKey = "/namespaces/kube-system"
	// The controller manager publishes the CA in this ConfigMap.
	rootCAKey = "/configmaps/kube-system/kube-root-ca.crt"
)

// change is what a change log shows of one control plane. Each time is that of the last such event, or zero.
type change struct {
	// deleted stays set after a creation: the API server outlives the deletion by some seconds, and creates its namespaces again.
	deleted, created time.Time
	// rootCA is the ConfigMap that was written at the time published.
	rootCA    []byte
	published time.Time
}

// gone reports whether the control plane has no data in the end.
func (c change) gone() bool { return !c.deleted.IsZero() && c.created.IsZero() }

// changes are indexed by schema.
type changes map[string]change

func (all changes) record(r changelog.Revision) error {
	for _, e := range r.Events {
		if schema, found := schemaOf(e.Key, systemNamespaceKey); found && e.Deleted {
			all[schema] = change{deleted: r.Received}
		} else if found && e.Version == 1 {
			all[schema] = change{deleted: all[schema].deleted, created: r.Received}
		}
		// A value that is encrypted at rest shows nothing.
		if schema, found := schemaOf(e.Key, rootCAKey); found && bytes.Contains(e.Value, []byte("-----BEGIN CERTIFICATE-----")) {
			c := all[schema]
			c.rootCA, c.published = bytes.Clone(e.Value), r.Received
			all[schema] = c
		}
	}
	return nil
}

func schemaOf(key []byte, suffix string) (string, bool) {
	prefix, found := bytes.CutSuffix(key, []byte(suffix))
	if !found {
		return "", false
	}
	schema, rooted := strings.CutPrefix(string(prefix), "/")
	return schema, rooted && !strings.Contains(schema, "/")
}
