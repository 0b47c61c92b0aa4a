package record

// FieldManager is the name under which a restore writes.
const FieldManager = "cozy-etcd-restore"
