package s3

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// Config configures the connection to an S3 bucket.
type Config struct {
	// Bucket is the name of the bucket, which must exist.
	Bucket string `yaml:"bucket"`
	// Endpoint is the server's URL: https:// or http://, a host and an optional port. If empty, Clew uses
	// Amazon S3.
	Endpoint string `yaml:"endpoint"`
	// Region is the bucket's region. If empty, Clew uses AWS_REGION, or asks the server.
	Region string `yaml:"region"`
	// AccessKeyID and SecretAccessKey are static credentials. If they are empty, Clew takes credentials
	// from the environment (AWS_ACCESS_KEY_ID and so on), or from the IAM role of the pod, task or
	// instance.
	AccessKeyID string `yaml:"access_key_id"`
	// SecretAccessKey is the secret for AccessKeyID.
	SecretAccessKey setting.Secret `yaml:"secret_access_key"`
	// SessionToken is the token of temporary credentials. Clew does not renew them, so prefer a role.
	SessionToken setting.Secret `yaml:"session_token"`
	// Addressing selects path-style (path) or virtual-hosted-style (virtual) requests. auto uses virtual
	// for Amazon and Google, and path for other servers.
	Addressing string `yaml:"addressing" oneof:"auto path virtual"`
	// CAFile is a PEM file of CA certificates to trust in addition to the system's.
	CAFile string `yaml:"ca_file" path:"file"`
	// ProxyURL is the URL of an HTTP, HTTPS or SOCKS5 proxy. If empty, Clew uses the environment variables
	// HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
	ProxyURL string `yaml:"proxy_url"`
	// Encryption selects server-side encryption: none uses the bucket's default, s3 is SSE-S3, kms is
	// SSE-KMS, and customer is SSE-C with encryption_key.
	Encryption string `yaml:"encryption" oneof:"none s3 kms customer"`
	// KMSKeyID is the ID, ARN or alias of the key for SSE-KMS, which requires it.
	KMSKeyID string `yaml:"kms_key_id"`
	// EncryptionKey is the key for SSE-C: 32 bytes in base64. If you lose the key, you lose the data.
	EncryptionKey setting.Secret `yaml:"encryption_key"`
	// PartBytes is the part size for multipart uploads. An object can have at most 10,000 parts.
	PartBytes setting.Bytes `yaml:"part_bytes" min:"5MiB" max:"1GiB"`
	// UploadConcurrency limits the parts being uploaded at once, across all uploads. Each of them uses
	// part_bytes of memory, and so does each object being written.
	UploadConcurrency int `yaml:"upload_concurrency" min:"1" max:"1000"`
	// MaxConnections limits the connections to the server. Further requests wait.
	MaxConnections int `yaml:"max_connections" min:"1"`
	// ConnectTimeout limits the time to connect, and separately the TLS handshake.
	ConnectTimeout time.Duration `yaml:"connect_timeout" min:"1ms"`
	// ResponseTimeout is how long the server may take to start its response.
	ResponseTimeout time.Duration `yaml:"response_timeout" min:"1ms"`
	// StallTimeout is how long a transfer may make no progress.
	StallTimeout time.Duration `yaml:"stall_timeout" min:"1ms"`
	// MaxAttempts is the maximum number of attempts for a request that fails with a transient error.
	// Retries use exponential backoff with jitter.
	MaxAttempts int `yaml:"max_attempts" min:"1" max:"100"`
	// HedgeAfter is how long a read may take before Clew sends a second, hedged request and uses the first
	// response. With the default value, Clew hedges sooner if the response has not begun after three times the recent
	// median, and at least 50 ms. Any other value is used as it is. At most a tenth of all reads are hedged. 0 disables
	// hedging.
	HedgeAfter time.Duration `yaml:"hedge_after" min:"0s"`
}

// DefaultConfig uses Amazon S3 with credentials from the environment.
func DefaultConfig() Config {
	return Config{
		Addressing: "auto", Encryption: "none",
		PartBytes: 8 << 20, UploadConcurrency: 4, MaxConnections: 400,
		ConnectTimeout: 5 * time.Second, ResponseTimeout: 30 * time.Second, StallTimeout: 15 * time.Second,
		MaxAttempts: 5, HedgeAfter: bucket.DefaultHedgeAfter,
	}
}

// Validate reports all invalid settings by their keys.
func (c *Config) Validate() error {
	var errs []error
	for _, v := range append(setting.CheckAll(c), c.Check()...) {
		errs = append(errs, v)
	}
	return errors.Join(errs...)
}

// Check reports invalid settings that the range checks do not catch.
func (c *Config) Check() (out []*setting.Violation) {
	check := func(bad bool, key, problem string) {
		if bad {
			out = append(out, &setting.Violation{Key: key, Problem: problem})
		}
	}
	check(c.Bucket == "", "bucket", "must not be empty")
	if err := s3utils.CheckValidBucketName(c.Bucket); c.Bucket != "" && err != nil {
		problem := fmt.Sprintf("%.80q is not the name of a bucket: %s", c.Bucket, strings.TrimSuffix(err.Error(), "."))
		if _, rest, ok := strings.Cut(c.Bucket, "://"); ok {
			name, _, _ := strings.Cut(rest, "/")
			problem = fmt.Sprintf("%.80q is an address: want only the bucket name, %s. Put a folder in storage.prefix", c.Bucket, name)
		}
		check(true, "bucket", problem)
	}
	if _, err := c.endpoint(); err != nil {
		check(true, "endpoint", err.Error())
	} else if err := c.checkHost(); err != nil {
		check(true, "endpoint", err.Error())
	}
	check(strings.HasSuffix(c.Bucket, "--x-s3") || strings.HasSuffix(c.Bucket, "--xa-s3"), "bucket",
		"is a directory bucket, which cannot list objects in order or by any prefix: use a general purpose bucket")
	client := c.client()
	out = append(out, client.Check("")...)
	check(c.AccessKeyID != "" && c.SecretAccessKey == "", "secret_access_key", "must not be empty if access_key_id is set")
	check(c.AccessKeyID == "" && c.SecretAccessKey != "", "access_key_id", "must not be empty if secret_access_key is set")
	check(c.AccessKeyID == "" && c.SessionToken != "", "session_token", "has no effect without access_key_id")
	check(c.KMSKeyID != "" && c.Encryption != "kms", "kms_key_id", "has no effect without encryption: kms")
	check(c.KMSKeyID == "" && c.Encryption == "kms", "kms_key_id",
		"must not be empty with encryption: kms, or Amazon would encrypt with its own key. Name the key (alias/aws/s3 is Amazon's), or set encryption: none to use the key of the bucket")
	check(c.EncryptionKey != "" && c.Encryption != "customer", "encryption_key", "has no effect without encryption: customer")
	if c.Encryption == "customer" {
		check(strings.HasPrefix(c.Endpoint, "http://"), "encryption", "customer sends the key with each request: use an endpoint with https://")
		key, err := base64.StdEncoding.DecodeString(string(c.EncryptionKey))
		check(err != nil || len(key) != 32, "encryption_key", "want 32 bytes as base64: openssl rand -base64 32 makes such a key")
	}
	return out
}

// CheckFiles checks the files that the configuration refers to. It contacts no server.
func (c *Config) CheckFiles() error {
	client := c.client()
	return client.CheckFiles()
}

func (c *Config) client() bucket.Config {
	return bucket.Config{CAFile: c.CAFile, ProxyURL: c.ProxyURL, PartBytes: c.PartBytes, MaxConnections: c.MaxConnections, ConnectTimeout: c.ConnectTimeout,
		ResponseTimeout: c.ResponseTimeout, StallTimeout: c.StallTimeout, MaxAttempts: c.MaxAttempts, HedgeAfter: c.HedgeAfter}
}

// encryption returns the server-side encryption for writes, or nil.
func (c *Config) encryption() (encrypt.ServerSide, error) {
	switch c.Encryption {
	case "s3":
		return encrypt.NewSSE(), nil
	case "kms":
		return encrypt.NewSSEKMS(c.KMSKeyID, nil)
	case "customer":
		key, err := base64.StdEncoding.DecodeString(string(c.EncryptionKey))
		if err != nil {
			return nil, err
		}
		return encrypt.NewSSEC(key)
	}
	return nil, nil
}
