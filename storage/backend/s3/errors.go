package s3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"

	"github.com/minio/minio-go/v7"

	"github.com/clewtrace/clew/storage/backend"
)

// kind is a class of request errors.
type kind struct {
	name      string // in metrics
	remedy    string // what an operator can do
	temporary bool   // trying again may help
	expected  bool   // not a fault of the server or its configuration
}

var (
	kindCancelled   = &kind{name: "cancelled", expected: true}
	kindNotFound    = &kind{name: "not_found", expected: true}
	kindCondition   = &kind{name: "condition", expected: true}
	kindConflict    = &kind{name: "conflict", temporary: true, expected: true}
	kindRange       = &kind{name: "range", expected: true}
	kindThrottled   = &kind{name: "throttled", remedy: "the server is throttling requests: lower storage.s3.max_connections if this persists", temporary: true}
	kindServer      = &kind{name: "server", remedy: "the server has an internal error: see its log", temporary: true}
	kindTimeout     = &kind{name: "timeout", remedy: "check whether the server or the network is overloaded, or raise storage.s3.response_timeout and stall_timeout", temporary: true}
	kindConnection  = &kind{name: "connection", remedy: "check that the server is running, and that storage.s3.endpoint and the proxy are correct", temporary: true}
	kindTruncated   = &kind{name: "truncated", remedy: "the server or a proxy in front of it truncates responses: see their logs", temporary: true}
	kindDamaged     = &kind{name: "damaged", remedy: "the data was corrupted in transit: check the network, any proxy, and this machine's memory", temporary: true}
	kindExpired     = &kind{name: "expired", remedy: "the credentials have expired: renew storage.s3.session_token, or use an IAM role, which is renewed automatically", temporary: true}
	kindCredentials = &kind{name: "credentials", remedy: "set storage.s3.access_key_id and secret_access_key, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give this machine or pod a role"}
	kindDenied      = &kind{name: "denied", remedy: "the credentials are valid but lack permission: docs/storage.md has the policy that Clew needs"}
	kindClock       = &kind{name: "clock", remedy: "the clock of this machine is wrong: synchronize it with NTP", temporary: true}
	kindBucket      = &kind{name: "bucket", remedy: "create the bucket, or correct storage.s3.bucket"}
	kindRegion      = &kind{name: "region", remedy: "set storage.s3.region to the region of the bucket"}
	kindTLS         = &kind{name: "tls", remedy: "set storage.s3.ca_file to the CA of the server's certificate, and use the certificate's host name in storage.s3.endpoint"}
	kindElsewhere   = &kind{name: "endpoint", remedy: "set storage.s3.endpoint to the S3 server itself, with https:// if it has TLS"}
	kindPlain       = &kind{name: "tls", remedy: "begin storage.s3.endpoint with http:// for a server without TLS, and with https:// for one with it"}
	kindFull        = &kind{name: "full", remedy: "the server has no space left for this bucket: free some, or raise its quota"}
	kindUnsupported = &kind{name: "unsupported", remedy: "the server lacks an S3 feature that Clew needs: see docs/storage.md"}
	kindWhole       = &kind{name: "whole", remedy: "the server, or a cache or proxy in front of it, ignores the Range header: pass the header through, or set storage.s3.endpoint to the S3 server itself"}
	kindRefused     = &kind{name: "refused"}
	kindInvalid     = &kind{name: "invalid", expected: true}
)

// byCode maps the S3 error codes that are more specific than their HTTP status.
var byCode = map[string]*kind{
	minio.NoSuchKey: kindNotFound, minio.NoSuchBucket: kindBucket, "InvalidBucketName": kindBucket, "AllAccessDisabled": kindBucket,
	"SlowDown": kindThrottled, "SlowDownRead": kindThrottled, "SlowDownWrite": kindThrottled, "Throttling": kindThrottled, "ThrottlingException": kindThrottled,
	"RequestLimitExceeded": kindThrottled, "RequestThrottled": kindThrottled, "TooManyRequests": kindThrottled,
	// The status normally identifies these errors, but they can also arrive in the body of a 200 response.
	"InternalError": kindServer, "ServiceUnavailable": kindThrottled, "OperationAborted": kindConflict, "AccessDenied": kindDenied,
	"RequestTimeout":            kindTimeout,
	"XAmzContentSHA256Mismatch": kindDamaged, "BadDigest": kindDamaged, "XAmzContentChecksumMismatch": kindDamaged,
	"ExpiredToken": kindExpired, "ExpiredTokenException": kindExpired, "TokenRefreshRequired": kindExpired,
	"InvalidAccessKeyId": kindCredentials, "SignatureDoesNotMatch": kindCredentials, "InvalidToken": kindCredentials, "InvalidSecurity": kindCredentials, "XAdminUserNotFound": kindCredentials,
	"RequestTimeTooSkewed": kindClock, "RequestExpired": kindClock,
	"AuthorizationHeaderMalformed": kindRegion, "PermanentRedirect": kindRegion, "TemporaryRedirect": kindRegion, "InvalidRegion": kindRegion, "IllegalLocationConstraintException": kindRegion,
	"QuotaExceeded": kindFull, "XMinioStorageFull": kindFull, "XMinioAdminBucketQuotaExceeded": kindFull, "InsufficientStorage": kindFull,
	"NotImplemented": kindUnsupported, "MethodNotAllowed": kindUnsupported,
	"InvalidRange": kindRange,
}

// kindOfStatus returns the kind of an HTTP status, nil for success.
func kindOfStatus(status int) *kind {
	switch status {
	case http.StatusNotModified, http.StatusPreconditionFailed:
		return kindCondition
	case http.StatusConflict: // with a concurrent request
		return kindConflict
	case http.StatusNotFound:
		return kindNotFound
	case http.StatusRequestedRangeNotSatisfiable:
		return kindRange
	case http.StatusForbidden, http.StatusUnauthorized:
		return kindDenied
	case http.StatusMovedPermanently, http.StatusTemporaryRedirect:
		return kindRegion
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return kindThrottled
	case http.StatusRequestTimeout, http.StatusGatewayTimeout:
		return kindTimeout
	case http.StatusInsufficientStorage:
		return kindFull
	case http.StatusNotImplemented, http.StatusMethodNotAllowed:
		return kindUnsupported
	}
	switch {
	case status >= 500:
		return kindServer
	case status >= 300:
		return kindRefused
	}
	return nil
}

// kindOf returns the kind of an error.
func kindOf(err error) *kind {
	if errors.As(err, new(stopped)) { // regardless of the wrapped error
		return kindCancelled
	}
	var s3 minio.ErrorResponse
	if errors.As(err, &s3) {
		if k := byCode[s3.Code]; k != nil {
			return k
		}
		if strings.Contains(s3.Message, "HTTP request to an HTTPS server") {
			return kindPlain
		}
		// Any other "not found" is not about the object.
		if k := kindOfStatus(s3.StatusCode); k != nil && k != kindNotFound {
			return k
		}
		return kindRefused
	}
	var (
		record  tls.RecordHeaderError
		cert    *tls.CertificateVerificationError
		unknown x509.UnknownAuthorityError
		host    x509.HostnameError
		timeout net.Error
	)
	switch {
	case errors.Is(err, backend.ErrNotFound):
		return kindNotFound
	case errors.Is(err, context.Canceled):
		return kindCancelled
	case errors.Is(err, errKey), errors.Is(err, errLarge), errors.Is(err, errNoTag):
		return kindInvalid
	case errors.Is(err, backend.ErrConflict):
		return kindCondition
	case errors.Is(err, backend.ErrNoConditions):
		return kindUnsupported
	case errors.Is(err, errWhole):
		return kindWhole
	case errors.Is(err, errNoCredentials):
		return kindCredentials
	case errors.As(err, &cert), errors.As(err, &unknown), errors.As(err, &host):
		return kindTLS
	case errors.As(err, &record), strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return kindPlain
	case errors.As(err, new(wrongServer)):
		return kindElsewhere
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, errShort):
		return kindTruncated
	case errors.Is(err, errStalled), errors.As(err, &timeout) && timeout.Timeout(), errors.Is(err, syscall.ETIMEDOUT):
		return kindTimeout
	}
	return kindConnection
}

// failure is an error of a Store.
type failure struct {
	error
	kind *kind
}

func (f *failure) Unwrap() error { return f.error }

// IsTemporary reports whether an error from a Store is transient, for example because the server is
// unreachable.
func IsTemporary(err error) bool {
	var f *failure
	return errors.As(err, &f) && f.kind.temporary
}

// failed wraps an error with the operation, the key, the store and a remedy.
func (s *Store) failed(op, key string, err error) error {
	err = plain(err)
	k := kindOf(err)
	remedy := k.remedy
	var answer minio.ErrorResponse
	switch {
	case k == kindNotFound:
		err = backend.ErrNotFound
	case k == kindRegion && errors.As(err, &answer) && answer.Region != "":
		remedy = "set storage.s3.region to " + answer.Region
	}
	if remedy != "" {
		remedy = ": " + remedy
	}
	return &failure{fmt.Errorf("%s %s in %s: %w%s", op, key, s, err, remedy), k}
}

// plain removes the redundant URL from an error and adds the server's error code.
func plain(err error) error {
	var u *url.Error
	if errors.As(err, &u) && u.Error() == err.Error() { // the url.Error is the outermost error
		err = u.Err
	}
	var s3 minio.ErrorResponse
	if errors.As(err, &s3) && s3.Code != "" && !strings.Contains(s3.Error(), s3.Code) {
		return fmt.Errorf("%w (%s)", err, s3.Code)
	}
	return err
}
