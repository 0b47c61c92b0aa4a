package store

import (
	"context"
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

// ErrMissingKeyDenied accompanies ErrNotFound if only a listing showed that the key is missing. The operator's snapshot Job
// does not list, so it fails with such credentials.
var ErrMissingKeyDenied = errors.New("the store answers 403 instead of 404 for a missing key, although listing is allowed")

// MissingKeyDeniedAdvice is the remedy for ErrMissingKeyDenied, where the operator has to write.
const MissingKeyDeniedAdvice = "the etcd operator needs a 404 before it uploads a snapshot: " +
	"give the tenant a bucket of its own, or grant s3:ListBucket without a condition on s3:prefix"

// kinds maps each sentinel to its class and reason. Only an outage is worth retrying.
var kinds = map[error]struct {
	class  fault.Class
	reason string
}{
	ErrNotFound:       {fault.Terminal, backupsv1alpha1.ReasonObjectNotFound},
	ErrBucketNotFound: {fault.Terminal, backupsv1alpha1.ReasonBucketNotFound},
	ErrForbidden:      {fault.Terminal, backupsv1alpha1.ReasonObjectForbidden},
	ErrUnauthorized:   {fault.Terminal, backupsv1alpha1.ReasonCredentialsRejected},
	ErrUnavailable:    {fault.Transient, backupsv1alpha1.ReasonStoreUnavailable},
	ErrTrust:          {fault.Terminal, backupsv1alpha1.ReasonStoreUntrusted},
	ErrChanged:        {fault.Terminal, backupsv1alpha1.ReasonObjectChanged},
	ErrRefused:        {fault.Terminal, backupsv1alpha1.ReasonStoreRefused},
}

// Failed builds an adapter's error in the form "what: sentinel: detail". The detail must not contain credentials.
func Failed(what string, sentinel error, detail string) error {
	kind := kinds[sentinel]
	err := fmt.Errorf("%s: %w", what, sentinel)
	if detail != "" {
		err = fmt.Errorf("%s: %w: %s", what, sentinel, detail)
	}
	return &fault.Error{Class: kind.class, Reason: kind.reason, Err: err}
}

// CheckListBucket checks that the credentials can detect a missing key. Without s3:ListBucket, S3 returns 403 instead of 404, which fails
// the operator's snapshot Job, because that checks the key before it writes. The key should not exist, but it is no error if it does.
//
// Deprecated: The controller no longer calls it. It checks a store with a test write instead.
func CheckListBucket(ctx context.Context, r Reader, absent string) error {
	_, err := r.Head(ctx, absent)
	switch {
	case errors.Is(err, ErrMissingKeyDenied):
		return fault.Terminalf(backupsv1alpha1.ReasonListBucketForbidden, "%w; %s", err, MissingKeyDeniedAdvice)
	case err == nil, errors.Is(err, ErrNotFound):
		return nil
	case errors.Is(err, ErrForbidden):
		return fault.Terminalf(backupsv1alpha1.ReasonListBucketForbidden,
			"the credentials cannot check whether %q exists, so snapshots would fail: grant s3:ListBucket on the bucket: %w", absent, err)
	}
	return err
}
