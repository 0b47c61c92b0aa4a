package v1alpha1

import "github.com/cozy-etcd/cozy-etcd/controller/api/readable"

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (b *Backup) UnmarshalJSON(data []byte) error {
	type plain Backup
	return readable.Into(data, (*plain)(b), &b.ObjectMeta)
}

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (b *BackupClass) UnmarshalJSON(data []byte) error {
	type plain BackupClass
	return readable.Into(data, (*plain)(b), &b.ObjectMeta)
}

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (b *BackupJob) UnmarshalJSON(data []byte) error {
	type plain BackupJob
	return readable.Into(data, (*plain)(b), &b.ObjectMeta)
}

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (p *Plan) UnmarshalJSON(data []byte) error {
	type plain Plan
	return readable.Into(data, (*plain)(p), &p.ObjectMeta)
}

// UnmarshalJSON decodes the object and skips fields that cannot be decoded.
func (r *RestoreJob) UnmarshalJSON(data []byte) error {
	type plain RestoreJob
	return readable.Into(data, (*plain)(r), &r.ObjectMeta)
}
