package specdiff

// RunningQuota returns the quota that the member's etcd was started with, or that of its spec while it has no Pod.
func (m Member) RunningQuota() int64 {
	if c := m.container(); c != nil {
		return Quota(optionsOf(c))
	}
	return Quota(m.Spec.Options)
}
