package gcs

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// Config configures the connection to a bucket of Google Cloud Storage.
type Config struct {
	// Bucket is the name of the bucket, which must exist.
	Bucket string `yaml:"bucket"`
	// CredentialsFile is the JSON file with a service account's key, or with the settings of workload identity
	// federation. If empty, Clew uses Application Default Credentials: GOOGLE_APPLICATION_CREDENTIALS, the
	// login of gcloud, or the identity of the pod or machine.
	CredentialsFile string `yaml:"credentials_file" path:"file"`
	// Endpoint is the server's URL: https:// or http://, a host and an optional port. If empty, it is
	// https://storage.googleapis.com. Set it for a private endpoint, or for an emulator.
	Endpoint string `yaml:"endpoint"`
	// Anonymous sends requests without credentials, as emulators expect.
	Anonymous bool `yaml:"anonymous"`
	// KMSKeyName is the Cloud KMS key that encrypts new objects, as
	// projects/P/locations/L/keyRings/R/cryptoKeys/K. If empty, the bucket's default applies.
	KMSKeyName string `yaml:"kms_key_name"`
	// Client configures connections, timeouts and retries.
	Client bucket.Config `yaml:"client"`
}

// DefaultConfig takes the credentials from the environment.
func DefaultConfig() Config { return Config{Client: bucket.DefaultConfig()} }

var bucketName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{1,220}[a-z0-9]$`)

// Check reports invalid settings that the range checks do not catch.
func (c *Config) Check() (out []*setting.Violation) {
	check := func(bad bool, key, problem string) {
		if bad {
			out = append(out, &setting.Violation{Key: key, Problem: problem})
		}
	}
	if _, rest, ok := strings.Cut(c.Bucket, "://"); ok {
		name, _, _ := strings.Cut(rest, "/")
		check(true, "bucket", fmt.Sprintf("%.80q is an address: want only the bucket name, %s. Put a folder in storage.prefix", c.Bucket, name))
	} else {
		check(c.Bucket == "", "bucket", "must not be empty")
		check(c.Bucket != "" && !bucketName.MatchString(c.Bucket), "bucket", fmt.Sprintf("%.80q is not the name of a bucket: want lower-case letters, digits, dots, hyphens and underscores", c.Bucket))
	}
	u, err := url.Parse(c.Location())
	check(err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.Path != "" || u.RawQuery != "" || u.User != nil, "endpoint",
		fmt.Sprintf("%.80q: want https:// or http://, a host, and an optional port", setting.HideURL(c.Endpoint)))
	check(c.Anonymous && c.CredentialsFile != "", "credentials_file", "has no effect with anonymous")
	check(c.KMSKeyName != "" && !strings.HasPrefix(c.KMSKeyName, "projects/"), "kms_key_name", "want projects/P/locations/L/keyRings/R/cryptoKeys/K")
	return append(out, c.Client.Check("client.")...)
}

// CheckFiles checks the files that the configuration refers to. It contacts no server.
func (c *Config) CheckFiles() error {
	if c.CredentialsFile != "" {
		if _, _, err := readCredentials(c.CredentialsFile); err != nil {
			return fmt.Errorf("credentials_file: %w", err)
		}
	}
	if err := c.Client.CheckFiles(); err != nil {
		return fmt.Errorf("client.%w", err)
	}
	return nil
}

// Location returns the URL of the server. Google's libraries spell it with the path of the API.
func (c *Config) Location() string {
	if c.Endpoint == "" {
		return "https://storage.googleapis.com"
	}
	return strings.TrimSuffix(strings.TrimSuffix(c.Endpoint, "/"), apiPath)
}

const apiPath = "/storage/v1"
