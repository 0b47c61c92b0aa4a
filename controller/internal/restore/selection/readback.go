package selection

import "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"

// IsTransient reports whether Kubernetes may remove a restored object in its normal work. It is no fault if such an
// object is missing afterwards. The object that an undelete names is never transient.
//
// The key is relative to its control plane's prefix, and the Filter may be nil.
func (f *Filter) IsTransient(key, value []byte) bool {
	r := kube.RefOf(key)
	if f.isUndeleted(r) || !kube.IsGenerated(r.Resource) {
		return false
	}

	o := kube.Decode(r.Resource, value)
	hasController := o.ControllerUID != ""
	isExpiringJob := o.Finished && o.HasTTL
	return hasController || o.Terminating() || isExpiringJob
}
