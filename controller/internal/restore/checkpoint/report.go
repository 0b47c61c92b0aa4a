package checkpoint

// Findings is what a restore would change, as far as the data tell. It is found out together with the proof, since only then the object is at hand.
type Findings struct {
	DatabaseBytes int64 `json:"databaseBytes"` // keys and values of live keys

	// LiveMember answered for the live cluster; empty where nobody did, and LiveError says why nothing was compared.
	LiveMember   string `json:"liveMember,omitempty"`
	LiveRevision int64  `json:"liveRevision,omitempty"`
	LiveKeys     int64  `json:"liveKeys,omitempty"`
	LiveError    string `json:"liveError,omitempty"`

	// Vanish and Appear are nil where nothing was compared.
	Vanish *Change `json:"vanish,omitempty"`
	Appear *Change `json:"appear,omitempty"`

	// Scope is what a restore into the running etcd changes; nil for any other.
	Scope *Scope `json:"scope,omitempty"`

	// Tenants are the first path segments of the snapshot's keys. MoreTenants tells that there are others.
	Tenants     []string `json:"tenants,omitempty"`
	MoreTenants bool     `json:"moreTenants,omitempty"`
	// OtherRoots are the Tenants that do not hold a Kubernetes cluster.
	OtherRoots []string `json:"otherRoots,omitempty"`

	Review

	// Lost says which control planes are lost, where no report can.
	Lost string `json:"lost,omitempty"`
}

// Change is a number of keys by prefix, the largest first; Rest counts those of prefixes that are not listed.
type Change struct {
	Keys     int64         `json:"keys"`
	Prefixes []PrefixCount `json:"prefixes,omitempty"`
	Rest     int64         `json:"rest,omitempty"`
}

// PrefixCount is a number of keys below a prefix.
type PrefixCount struct {
	Prefix string `json:"prefix"`
	Keys   int64  `json:"keys"`
}
