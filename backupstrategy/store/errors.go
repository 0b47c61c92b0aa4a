package store

import (
	"errors"
	"fmt"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Sentinel errors for errors.Is. Their texts appear in messages.
var (
	ErrNotFound       = errors.New("the object does not exist")
	ErrBucketNotFound = errors.New("the bucket does not exist")
	ErrForbidden      = errors.New("access is denied")
	ErrUnauthorized   = errors.New("the credentials are not accepted")
	ErrUnavailable    = errors.New("the store is unavailable")
	ErrTrust          = errors.New("the store's TLS certificate is not trusted")
	ErrChanged        = errors.New("the object has changed since it was first read")
	ErrRefused        = errors.New("the store rejected the request")
)

// ErrMissingKeyDenied comes together with ErrNotFound. It means that the store denied the read, and only a listing
// showed that the key is missing. The operator's snapshot Job does not list, so it fails with such credentials.
var ErrMissingKeyDenied = errors.New("the store answers 403 instead of 404 for a missing key, " +
	"although listing is allowed")

// MissingKeyDeniedAdvice is the remedy for ErrMissingKeyDenied in a bucket to which the operator has to write.
const MissingKeyDeniedAdvice = "the etcd operator needs a 404 before it uploads a snapshot: " +
	"give the tenant a bucket of its own, or grant s3:ListBucket without a condition on s3:prefix"

// These errors mean that a store accepts the controller's uploads, but not the operator's. Their texts include the
// remedy.
var (
	ErrChecksumRequired = errors.New("the bucket rejects uploads without a checksum, and the etcd operator sends " +
		"none: remove the bucket's default retention or the policy that requires a checksum, " +
		"and lock the copies of a BackupMirror instead")
	ErrEncodingRewritten = errors.New("the store or a proxy changes the header Accept-Encoding, which the etcd " +
		"operator signs: bypass the proxy, or take snapshots in another store and use this one for a BackupMirror")
)

// faultBySentinel has the class and the reason of each sentinel. Only an outage is worth retrying.
var faultBySentinel = map[error]struct {
	class  fault.Class
	reason string
}{
	ErrNotFound:       {class: fault.Terminal, reason: backupsv1alpha1.ReasonObjectNotFound},
	ErrBucketNotFound: {class: fault.Terminal, reason: backupsv1alpha1.ReasonBucketNotFound},
	ErrForbidden:      {class: fault.Terminal, reason: backupsv1alpha1.ReasonObjectForbidden},
	ErrUnauthorized:   {class: fault.Terminal, reason: backupsv1alpha1.ReasonCredentialsRejected},
	ErrUnavailable:    {class: fault.Transient, reason: backupsv1alpha1.ReasonStoreUnavailable},
	ErrTrust:          {class: fault.Terminal, reason: backupsv1alpha1.ReasonStoreUntrusted},
	ErrChanged:        {class: fault.Terminal, reason: backupsv1alpha1.ReasonObjectChanged},
	ErrRefused:        {class: fault.Terminal, reason: backupsv1alpha1.ReasonStoreRefused},
}

// Failed builds an adapter's error in the form "what: sentinel: detail". The detail must not contain credentials.
func Failed(what string, sentinel error, detail string) error {
	err := fmt.Errorf("%s: %w", what, sentinel)
	if detail != "" {
		err = fmt.Errorf("%s: %w: %s", what, sentinel, detail)
	}
	kind := faultBySentinel[sentinel]
	return &fault.Error{Class: kind.class, Reason: kind.reason, Err: err}
}
