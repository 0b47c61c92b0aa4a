package s3

import (
	"errors"
	"net/http"
	"strings"

	smithy "github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// These are the S3 error codes that the package checks in several places.
const (
	// codeMalformedAuth means that the region is wrong, or that the access key cannot be parsed.
	codeMalformedAuth = "AuthorizationHeaderMalformed"
	// codeBadDigest means that the body does not match its checksum.
	codeBadDigest = "BadDigest"
	// codeNoSuchUpload means that the multipart upload was completed or aborted.
	codeNoSuchUpload = "NoSuchUpload"
)

// notS3Advice is the advice for a response without an S3 error code.
const notS3Advice = "the response does not come from an S3 store: " +
	"check the endpoint's scheme, host and port, and any proxy in between"

// errorResponse is the response that an error of the SDK reports.
type errorResponse struct {
	// status is the HTTP status, or 0 if there was no response.
	status int
	// code and message come from the S3 error in the response's body.
	code, message string
}

// parseResponse returns the response that an error of the SDK reports. It is zero for a nil error.
func parseResponse(err error) errorResponse {
	var response errorResponse
	if responseErr, ok := errors.AsType[*smithyhttp.ResponseError](err); ok {
		response.status = responseErr.HTTPStatusCode()
	}
	if apiErr, ok := errors.AsType[smithy.APIError](err); ok {
		response.code = apiErr.ErrorCode()
		response.message = apiErr.ErrorMessage()
	}
	return response
}

// httpResponseOf returns the HTTP response in an error of the SDK, or nil.
func httpResponseOf(err error) *smithyhttp.Response {
	responseErr, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if !ok {
		return nil
	}
	return responseErr.Response
}

// received reports whether the request got a response at all.
func (r errorResponse) received() bool { return r.status != 0 }

// lacksErrorCode reports whether the body had no S3 error code. The SDK then leaves the code empty, or derives it from
// the status, such as NotFound for 404.
func (r errorResponse) lacksErrorCode() bool {
	derivedCode := strings.ReplaceAll(http.StatusText(r.status), " ", "")
	return r.code == "" || r.code == derivedCode
}

// isNotFound reports whether the response says that the object does not exist. A 404 alone is not enough. Some stores
// return it for an unknown access key, and an ingress returns it, without an error code, for an unknown host.
func (r errorResponse) isNotFound() bool {
	hasNotFoundCode := r.code == "NoSuchKey" || r.code == "NoSuchVersion"
	return r.status == http.StatusNotFound && hasNotFoundCode
}

// isUploadGone reports whether an error of the SDK says that a multipart upload no longer exists.
func isUploadGone(err error) bool { return parseResponse(err).code == codeNoSuchUpload }

// classify maps a response to a sentinel of package store, and adds advice if the response does not explain itself.
// The S3 error code decides if it is a known code, and otherwise the HTTP status decides.
func classify(verb string, r errorResponse) (advice string, sentinel error) { //nolint:revive // the error is a result
	switch r.code {
	case "NoSuchBucket":
		return "", store.ErrBucketNotFound
	case "SignatureDoesNotMatch":
		return "the secret key is wrong, or a proxy changes what was signed", store.ErrUnauthorized
	case "InvalidAccessKeyId", "AuthFailure", "XAdminUserNotFound":
		return "", store.ErrUnauthorized
	case "ExpiredToken", "InvalidToken", "InvalidTokenId", "TokenRefreshRequired":
		return "temporary credentials work only in the plugin, with a current AWS_SESSION_TOKEN: " +
			"in a Secret, use long-lived credentials", store.ErrUnauthorized
	case "RequestTimeTooSkewed", "RequestExpired":
		return "the local clock and the store's clock differ", store.ErrUnauthorized
	case codeMalformedAuth, "PermanentRedirect", "TemporaryRedirect", "IllegalLocationConstraintException":
		return "check region and endpoint", store.ErrRefused
	case "InvalidObjectState":
		return "the object is archived: " +
			"first restore it to a storage class that can be read immediately", store.ErrRefused
	case "QuotaExceeded", "XMinioAdminBucketQuotaExceeded":
		return "the quota of the bucket or of its user is used up", store.ErrRefused
	case codeNoSuchUpload:
		// This counts as an outage, because the caller can start the upload again.
		return "", store.ErrUnavailable
	case "SlowDown", "RequestTimeout", "InternalError", "ServiceUnavailable", "OperationAborted",
		codeBadDigest, "IncompleteBody", "XAmzContentSHA256Mismatch":
		return "", store.ErrUnavailable
	}
	return classifyStatus(verb, r)
}

func classifyStatus(verb string, r errorResponse) (advice string, sentinel error) { //nolint:revive // as above
	isDenial := r.status == http.StatusUnauthorized || r.status == http.StatusForbidden

	switch {
	case r.status < http.StatusBadRequest:
		// An error with such a status is usually a redirect that was not followed.
		return "check region and endpoint", store.ErrRefused
	case isDenial && r.lacksErrorCode():
		// A firewall or a proxy has answered, without checking the credentials.
		return notS3Advice, store.ErrRefused
	case r.status == http.StatusUnauthorized:
		return "", store.ErrUnauthorized
	case r.status == http.StatusForbidden:
		return permissionAdvice(verb), store.ErrForbidden
	case r.isNotFound():
		return "", store.ErrNotFound
	case r.status == http.StatusPreconditionFailed, r.status == http.StatusRequestedRangeNotSatisfiable:
		return "", store.ErrChanged
	case isTemporaryStatus(r.status):
		return "", store.ErrUnavailable
	case r.status == http.StatusRequestEntityTooLarge:
		return "a proxy in front of the store rejects requests of this size: " +
			"raise its limit to at least 16 MiB", store.ErrRefused
	case r.lacksErrorCode():
		return notS3Advice, store.ErrRefused
	}
	return "", store.ErrRefused
}

// isTemporaryStatus reports whether a request that has failed with a status may succeed later.
func isTemporaryStatus(status int) bool {
	switch status {
	case http.StatusTooManyRequests, http.StatusRequestTimeout:
		return true
	case http.StatusNotImplemented:
		return false
	}
	return status >= http.StatusInternalServerError
}
