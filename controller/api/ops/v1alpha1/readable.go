package v1alpha1

import "github.com/cozy-etcd/cozy-etcd/controller/api/readable"

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (e *EtcdOpsRequest) UnmarshalJSON(data []byte) error {
	type plain EtcdOpsRequest
	return readable.Into(data, (*plain)(e), &e.ObjectMeta)
}
