package v1alpha1

import "github.com/cozy-etcd/cozy-etcd/controller/api/readable"

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (m *BackupMirror) UnmarshalJSON(data []byte) error {
	type plain BackupMirror
	return readable.Into(data, (*plain)(m), &m.ObjectMeta)
}
