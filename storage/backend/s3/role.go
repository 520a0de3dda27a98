package s3

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/clewtrace/clew/internal/retryafter"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// renewalRetry is the pause after a renewal in the background has failed.
const renewalRetry = 5 * time.Second

// role holds the credentials of an IAM role. It renews them in the background while they are valid, so a
// fault of their service neither fails nor delays a request until they expire.
type role struct {
	service credentials.IAM

	mu       sync.Mutex
	held     credentials.Value
	renewAt  time.Time
	renewing bool
	renewed  bool // retrieve has not returned held yet
}

// IsExpired reports whether retrieve must be called before the next request. It starts a renewal that is due.
func (r *role) IsExpired() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if r.renewed || !now.Before(r.held.Expiration) {
		return true
	}
	if !r.renewing && now.After(r.renewAt) {
		r.renewing = true
		go r.renew()
	}
	return false
}

func (r *role) renew() {
	v, err := r.fetch(nil)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.renewing, r.renewAt = false, time.Now().Add(renewalRetry)
	if err == nil { // an error that lasts is reported by retrieve, once the credentials have expired
		r.hold(v)
		r.renewed = true
	}
}

// hold keeps credentials, and plans their renewal for the last fifth of their life. The caller has the lock.
func (r *role) hold(v credentials.Value) {
	r.held, r.renewAt = v, v.Expiration.Add(-time.Until(v.Expiration)/5)
}

// retrieve returns credentials that are newer than those that it has returned before.
func (r *role) retrieve(cc *credentials.CredContext) (credentials.Value, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.renewed || !time.Now().Before(r.held.Expiration) {
		v, err := r.fetch(cc)
		if err != nil {
			if mayPass(err, r.held.AccessKeyID != "" || hasRoleService()) {
				err = bucket.WithKind(err, kindNoToken)
			}
			return v, err
		}
		r.hold(v)
	}
	r.renewed = false
	return r.held, nil
}

func (r *role) fetch(cc *credentials.CredContext) (credentials.Value, error) {
	service := r.service // a copy, because it records the expiry without a lock
	v, err := service.RetrieveWithCredContext(cc)
	if err == nil && v.AccessKeyID == "" {
		err = errors.New("the role has none")
	}
	return v, err
}

// mayPass reports whether an error of a role's service is temporary. No answer is a fault only if the service
// is known to exist: most machines have no instance metadata.
func mayPass(err error, exists bool) bool {
	if answer, ok := errors.AsType[credentials.ErrorResponse](err); ok { // STS sends these with status 400
		return slices.Contains([]string{"IDPCommunicationError", "Throttling", "ThrottlingException"}, answer.STSError.Code)
	}
	return exists && errors.As(err, new(*url.Error)) && bucket.KindOf(err).Temporary
}

// hasRoleService reports whether the environment gives this pod or task a role.
func hasRoleService() bool { return hasWebIdentity() || hasContainerRole() }

func hasWebIdentity() bool { return os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "" }

func hasContainerRole() bool {
	return os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "" || os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != ""
}

// roleTransport returns the temporary failures of a role's endpoint as errors of a kind, because minio-go
// reports only the text of a status.
type roleTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t roleTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := t.next.RoundTrip(r)
	if errors.As(err, new(*retryafter.HeldError)) {
		return nil, bucket.WithKind(err, kindNoToken)
	}
	if err != nil {
		return nil, err
	}
	if k := bucket.KindOfStatus(res.StatusCode); k != nil && k.Temporary {
		res.Body.Close()
		return nil, bucket.WithKind(fmt.Errorf("status %d", res.StatusCode), kindNoToken)
	}
	return res, nil
}

// roleEndpoint returns the endpoint that issues role credentials, if the environment overrides Amazon's
// default.
func roleEndpoint() string {
	switch {
	case hasWebIdentity():
		return os.Getenv("AWS_ENDPOINT_URL_STS")
	case hasContainerRole():
		return ""
	}
	return os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT")
}
