package s3

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/clewtrace/clew/internal/retryafter"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

var errNoCredentials = errors.New("there are no credentials")

// newCredentials returns the configured credentials, or ambientCredentials if there are none.
func newCredentials(cfg *Config, transport http.RoundTripper) *credentials.Credentials {
	if cfg.AccessKeyID != "" {
		return credentials.NewStaticV4(cfg.AccessKeyID, string(cfg.SecretAccessKey), string(cfg.SessionToken))
	}
	return credentials.New(&ambientCredentials{
		role: credentials.IAM{Region: cfg.Region, Endpoint: roleEndpoint(), Client: &http.Client{Transport: roleTransport{bucket.Holding{Next: transport}}, Timeout: 10 * time.Second}},
	})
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
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return os.Getenv("AWS_ENDPOINT_URL_STS")
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "", os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		return ""
	}
	return os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT")
}

// ambientCredentials looks for credentials in the environment, then in the AWS credentials file, then from
// an IAM role. Role credentials are renewed when they expire. Unlike minio-go's chain, it reports why it
// found none.
type ambientCredentials struct {
	role    credentials.IAM
	current credentials.Provider
}

// RetrieveWithCredContext implements credentials.Provider.
func (s *ambientCredentials) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	for _, p := range []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}} {
		if v, err := p.RetrieveWithCredContext(cc); err == nil && v.AccessKeyID != "" && v.SecretAccessKey != "" {
			s.current = p
			return v, nil
		}
	}
	v, err := s.role.RetrieveWithCredContext(cc)
	if err == nil && v.AccessKeyID == "" {
		err = errors.New("the role has none")
	}
	if err != nil {
		return credentials.Value{}, fmt.Errorf("%w: none in the configuration, in the environment or from an IAM role: %w", errNoCredentials, err)
	}
	s.current = &s.role
	return v, nil
}

// Retrieve implements credentials.Provider.
func (s *ambientCredentials) Retrieve() (credentials.Value, error) {
	return s.RetrieveWithCredContext(nil)
}

// IsExpired implements credentials.Provider.
func (s *ambientCredentials) IsExpired() bool { return s.current == nil || s.current.IsExpired() }
