package v1alpha1

import "github.com/cozy-etcd/cozy-etcd/controller/api/readable"

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (p *EtcdProtection) UnmarshalJSON(data []byte) error {
	type plain EtcdProtection
	return readable.Into(data, (*plain)(p), &p.ObjectMeta)
}

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (p *KubernetesProtection) UnmarshalJSON(data []byte) error {
	type plain KubernetesProtection
	return readable.Into(data, (*plain)(p), &p.ObjectMeta)
}
