package s3

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/clewtrace/clew/storage/backend/bucket"
)

var errNoCredentials = errors.New("there are no credentials")

// newCredentials returns the configured credentials, or ambientCredentials if there are none.
func newCredentials(cfg *Config, transport http.RoundTripper) *credentials.Credentials {
	if cfg.AccessKeyID != "" {
		return credentials.NewStaticV4(cfg.AccessKeyID, string(cfg.SecretAccessKey), string(cfg.SessionToken))
	}
	client := &http.Client{Transport: roleTransport{bucket.Holding{Next: transport}}, Timeout: 10 * time.Second}
	return credentials.New(&ambientCredentials{role: role{service: credentials.IAM{Region: cfg.Region, Endpoint: roleEndpoint(), Client: client}}})
}

// ambientCredentials looks for credentials in the environment, then in the AWS credentials file, then from
// an IAM role. Unlike minio-go's chain, it reports why it found none.
type ambientCredentials struct {
	role    role
	current interface{ IsExpired() bool }
}

// RetrieveWithCredContext implements credentials.Provider.
func (s *ambientCredentials) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	for _, p := range []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}} {
		if v, err := p.RetrieveWithCredContext(cc); err == nil && v.AccessKeyID != "" && v.SecretAccessKey != "" {
			s.current = p
			return v, nil
		}
	}
	v, err := s.role.retrieve(cc)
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
