// Package manual has the URLs of the pages and examples that messages link to. A message never names a path in the
// repository, because a tenant has no checkout.
package manual

// Base precedes the path of a file in the repository. The runbook URLs of the alerts start with it too.
const Base = "https://github.com/cozy-etcd/cozy-etcd/blob/main/"

// Pages and their sections.
const (
	BringBack            = Base + "docs/guides/customers.md#bring-back-a-deleted-control-plane"
	CAKeyChanged         = Base + "charts/etcd/README.md#recover-from-a-new-ca-key"
	ChangeLog            = Base + "docs/guides/change-log.md"
	ChangeLogAudit       = Base + "docs/guides/change-log.md#audit"
	ChangeLogSigningKey  = Base + "docs/guides/change-log.md#the-signing-key"
	ClaimTerminating     = Base + "docs/guides/incidents.md#a-volume-claim-is-being-deleted"
	ControllerNotReady   = Base + "docs/guides/troubleshooting.md#the-controller-is-not-ready"
	ControlPlaneFailures = Base + "docs/guides/control-plane-restore.md#failures"
	CorrectRole          = Base + "docs/guides/isolation.md#correct-a-role"
	DatabaseFull         = Base + "docs/guides/incidents.md#database-full-nospace"
	DataLost             = Base + "docs/guides/incidents.md#data-lost"
	DecryptCopy          = Base + "docs/guides/mirror.md#without-cozy-etcd"
	DeletedApplication   = Base + "docs/guides/cozystack.md#bring-back-a-deleted-application"
	DeleteKeys           = Base + "docs/guides/customers.md#delete-the-keys"
	FenceMissing         = Base + "docs/guides/troubleshooting.md#fencemissing"
	FreshCozystack       = Base + "docs/guides/cozystack.md#what-a-fresh-cozystack-lacks"
	MirrorReasons        = Base + "docs/reference/reasons.md#backupmirror"
	OwnEtcdSettings      = Base + "docs/guides/incidents.md#an-applications-own-etcd"
	PlatformBucket       = Base + "docs/guides/cozystack.md#use-the-platforms-bucket-instead"
	QuorumLost           = Base + "docs/guides/incidents.md#quorum-lost"
	PrepareBucket        = Base + "docs/guides/disaster-recovery.md#without-a-mirror"
	Reasons              = Base + "docs/reference/reasons.md"
	ReleaseUnsafe        = Base + "docs/guides/troubleshooting.md#releaseunsafe"
	RenewCAs             = Base + "charts/etcd/README.md#renew-the-cas"
	Restore              = Base + "docs/guides/restore.md"
	RestoreAgain         = Base + "docs/guides/troubleshooting.md#restore-again"
	RestoreNewerSnapshot = Base + "docs/reference/recover.md#restore-a-newer-snapshot"
	SmallerSize          = Base + "docs/guides/migration.md#return-to-a-smaller-size"
)

// Examples.
const (
	ExampleBackupClass    = Base + "examples/backup"
	ExampleBackupOfObject = Base + "examples/backup/backup-of-an-object.yaml"
	ExampleCredentials    = Base + "examples/backup/credentials.yaml"
	ExampleKubernetesPlan = Base + "examples/cozystack/plan-kubernetes.yaml"
	ExamplePlan           = Base + "examples/backup/plan.yaml"
	ExampleRotateAuth     = Base + "examples/changes/rotate-auth.yaml"
	ExampleStorePolicy    = Base + "examples/cozystack/allow-etcd-to-store.yaml"
)
