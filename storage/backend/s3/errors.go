package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/clewtrace/clew/storage/backend/bucket"
)

// The kinds of errors that only S3 has.
var (
	kindExpired     = &bucket.Kind{Name: "expired", Remedy: "the credentials have expired: renew storage.s3.session_token, or use an IAM role, which is renewed automatically", Temporary: true, Unprocessed: true}
	kindCredentials = &bucket.Kind{Name: "credentials", Remedy: "set storage.s3.access_key_id and secret_access_key, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give this machine or pod a role"}
	kindNoToken     = &bucket.Kind{Name: "credentials", Remedy: "the service that issues the role's credentials is busy or down", Temporary: true, Unprocessed: true}
	kindClock       = &bucket.Kind{Name: "clock", Remedy: "the clock of this machine is wrong: synchronize it with NTP", Temporary: true, Unprocessed: true}
	kindBucket      = &bucket.Kind{Name: "bucket", Remedy: "create the bucket, or correct storage.s3.bucket"}
	kindRegion      = &bucket.Kind{Name: "region", Remedy: "set storage.s3.region to the region of the bucket"}
	kindLocked      = &bucket.Kind{Name: bucket.Unsupported.Name, Remedy: "the bucket has Object Lock with a default retention, and Clew must replace and delete objects: remove the default retention, or use another bucket"}
	kindCustomerKey = &bucket.Kind{Name: bucket.Denied.Name, Remedy: "Amazon blocks SSE-C on new buckets: unblock it in the bucket's encryption settings, or change storage.s3.encryption. Otherwise " + bucket.Denied.Remedy}
)

// byCode maps the S3 error codes that are more specific than their HTTP status.
var byCode = map[string]*bucket.Kind{
	minio.NoSuchKey: bucket.NotFound, minio.NoSuchBucket: kindBucket, "InvalidBucketName": kindBucket, "AllAccessDisabled": kindBucket,
	"SlowDown": bucket.Throttled, "SlowDownRead": bucket.Throttled, "SlowDownWrite": bucket.Throttled, "Throttling": bucket.Throttled, "ThrottlingException": bucket.Throttled,
	"RequestLimitExceeded": bucket.Throttled, "RequestThrottled": bucket.Throttled, "TooManyRequests": bucket.Throttled,
	// The status normally identifies these errors, but they can also arrive in the body of a 200 response.
	"InternalError": bucket.Server, "ServiceUnavailable": bucket.Throttled, "OperationAborted": bucket.Conflict, "AccessDenied": bucket.Denied,
	"RequestTimeout":            bucket.Timeout,
	"XAmzContentSHA256Mismatch": bucket.Damaged, "BadDigest": bucket.Damaged, "XAmzContentChecksumMismatch": bucket.Damaged,
	"ExpiredToken": kindExpired, "ExpiredTokenException": kindExpired, "TokenRefreshRequired": kindExpired,
	"InvalidAccessKeyId": kindCredentials, "SignatureDoesNotMatch": kindCredentials, "InvalidToken": kindCredentials, "InvalidSecurity": kindCredentials, "XAdminUserNotFound": kindCredentials,
	"RequestTimeTooSkewed": kindClock, "RequestExpired": kindClock,
	"AuthorizationHeaderMalformed": kindRegion, "PermanentRedirect": kindRegion, "TemporaryRedirect": kindRegion, "InvalidRegion": kindRegion, "IllegalLocationConstraintException": kindRegion,
	"QuotaExceeded": bucket.Full, "XMinioStorageFull": bucket.Full, "XMinioAdminBucketQuotaExceeded": bucket.Full, "InsufficientStorage": bucket.Full,
	"NotImplemented": bucket.Unsupported, "MethodNotAllowed": bucket.Unsupported,
	"InvalidRange": bucket.Range,
}

// kindOfStatus returns the kind of an HTTP status, nil for success.
func kindOfStatus(status int) *bucket.Kind {
	if status == http.StatusMovedPermanently || status == http.StatusTemporaryRedirect {
		return kindRegion
	}
	return bucket.KindOfStatus(status)
}

// kindOf returns the kind of an error.
func kindOf(err error) *bucket.Kind {
	if errors.As(err, new(stopped)) { // regardless of the wrapped error
		return bucket.Cancelled
	}
	if s3, ok := errors.AsType[minio.ErrorResponse](err); ok {
		if s3.StatusCode == http.StatusTooManyRequests {
			return bucket.TooSoon
		}
		if k := byCode[s3.Code]; k != nil {
			return k
		}
		if s3.Code == "InvalidRequest" && strings.Contains(s3.Message, "Object Lock") {
			return kindLocked
		}
		if strings.Contains(s3.Message, "HTTP request to an HTTPS server") {
			return bucket.Plain
		}
		// Any other "not found" is not about the object.
		if k := kindOfStatus(s3.StatusCode); k != nil && k != bucket.NotFound {
			return k
		}
		return bucket.Refused
	}
	if errors.Is(err, errNoCredentials) && !errors.Is(err, context.Canceled) && !bucket.IsTemporary(err) {
		return kindCredentials
	}
	return bucket.KindOf(err)
}

// IsTemporary reports whether an error from a Store is transient, for example because the server is
// unreachable.
func IsTemporary(err error) bool { return bucket.IsTemporary(err) }

// configKeys names the section of the configuration that remedies refer to.
var configKeys = bucket.Keys{Store: "storage.s3", Client: "storage.s3"}

// try is bucket.Client.Try that also renews expired credentials.
func (s *Store) try(ctx context.Context, do func() error) error {
	return s.client.Try(ctx, func() error { return s.renewing(do()) })
}

// renewing returns err. If err says that the credentials have expired, the next request gets new ones.
func (s *Store) renewing(err error) error {
	if err != nil && kindOf(err) == kindExpired {
		s.credentials.Expire()
	}
	return err
}

// failed wraps an error with the operation, the key, the store and a remedy.
func (s *Store) failed(op, key string, err error) error {
	err = classified(err)
	k := bucket.KindOf(err)
	if k == bucket.Denied && s.cfg.Encryption == "customer" && (op == "write" || op == "replace" || op == "create") {
		k = kindCustomerKey
	}
	return configKeys.Failed(op, key, s, err, k)
}

// classified gives an error of minio-go its kind and its plain text.
func classified(err error) error {
	err = plain(err)
	k := kindOf(err)
	if answer := (minio.ErrorResponse{}); k == kindRegion && errors.As(err, &answer) && answer.Region != "" {
		k = &bucket.Kind{Name: k.Name, Remedy: "set storage.s3.region to " + answer.Region}
	}
	return bucket.WithKind(err, k)
}

// plain removes the redundant URL from an error and adds the server's error code.
func plain(err error) error {
	err = bucket.WithoutURL(err)
	var s3 minio.ErrorResponse
	if errors.As(err, &s3) && s3.Code != "" && !strings.Contains(s3.Error(), s3.Code) {
		return fmt.Errorf("%w (%s)", err, s3.Code)
	}
	return err
}
