package backupstrategy

import "strings"

// Schema is Kamaji's name for the place of a control plane's keys in an etcd: their prefix, without its outer slashes.
type Schema string

// Prefix returns the prefix of the keys. Without its trailing slash, /a would also match /ab.
func (s Schema) Prefix() string { return "/" + string(s) + "/" }

// SchemaOfPrefix returns the schema of a prefix, which may lack its slashes.
func SchemaOfPrefix(prefix string) Schema { return Schema(strings.Trim(prefix, "/")) }

// DefaultSchema returns the schema that Kamaji before 26.7.4-edge derives from a control plane's name. Later releases
// use the UID.
func DefaultSchema(namespace, name string) Schema {
	return Schema(strings.ReplaceAll(namespace+"_"+name, "-", "_"))
}

// IsDerivedFrom reports whether Kamaji has derived the schema from a control plane's UID or name. A user has chosen any
// other schema, and may have chosen it for several control planes.
func (s Schema) IsDerivedFrom(namespace, name, uid string) bool {
	return s == Schema(uid) || s == DefaultSchema(namespace, name)
}
