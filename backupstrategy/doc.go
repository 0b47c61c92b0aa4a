// Package backupstrategy implements the Etcd backup strategy as pure functions, without clients or a clock. It builds
// an EtcdSnapshot from a BackupClass and a strategy, builds a Backup from the completed snapshot, and resolves a Backup
// to its object in S3.
//
// Two checks isolate tenants. A destination for writing is rendered from the administrator's templates and
// canonicalized (Destination). A source for reading comes from a Backup (RestoreSource), which a tenant can edit, so it
// is used only if the administrator's templates render the same location (TrustedSource).
//
// The packages below this one read and write files and S3: snapshots (artifact), change logs (changelog), off-site
// copies (mirror) and the object store itself (store). None of them has a Kubernetes client.
package backupstrategy
