package v1alpha2

import "github.com/cozy-etcd/cozy-etcd/controller/api/readable"

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (e *EtcdMember) UnmarshalJSON(data []byte) error {
	type plain EtcdMember
	return readable.Into(data, (*plain)(e), &e.ObjectMeta)
}

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (e *EtcdSnapshot) UnmarshalJSON(data []byte) error {
	type plain EtcdSnapshot
	return readable.Into(data, (*plain)(e), &e.ObjectMeta)
}
