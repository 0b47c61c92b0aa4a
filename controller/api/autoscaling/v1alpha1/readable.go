package v1alpha1

import "github.com/cozy-etcd/cozy-etcd/controller/api/readable"

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (a *EtcdAutoscaler) UnmarshalJSON(data []byte) error {
	type plain EtcdAutoscaler
	return readable.Into(data, (*plain)(a), &a.ObjectMeta)
}
