package v1alpha1

import "github.com/cozy-etcd/cozy-etcd/controller/api/readable"

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (d *DataStore) UnmarshalJSON(data []byte) error {
	type plain DataStore
	return readable.Into(data, (*plain)(d), &d.ObjectMeta)
}

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (t *TenantControlPlane) UnmarshalJSON(data []byte) error {
	type plain TenantControlPlane
	return readable.Into(data, (*plain)(t), &t.ObjectMeta)
}
