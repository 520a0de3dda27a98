package azure

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// Config configures the connection to a container of Azure Blob Storage.
type Config struct {
	// Container is the name of the container, which must exist.
	Container string `yaml:"container"`
	// AccountName is the name of the storage account. If empty, Clew uses AZURE_STORAGE_ACCOUNT.
	AccountName string `yaml:"account_name"`
	// AccountKey is an access key of the account. If it and connection_string are empty, Clew uses
	// AZURE_STORAGE_KEY, or the workload identity, service principal or managed identity of the pod or machine.
	AccountKey setting.Secret `yaml:"account_key"`
	// ConnectionString names the account and has a key or a shared access signature. It replaces
	// account_name, account_key and endpoint.
	ConnectionString setting.Secret `yaml:"connection_string"`
	// Endpoint is the URL of the account's Blob service. If empty, it is
	// https://ACCOUNT.blob.core.windows.net. Set it for another Azure cloud, or for an emulator.
	Endpoint string `yaml:"endpoint"`
	// ClientID selects a user-assigned managed identity or a workload identity. If empty, Clew uses
	// AZURE_CLIENT_ID.
	ClientID string `yaml:"client_id"`
	// Client configures connections, timeouts and retries.
	Client bucket.Config `yaml:"client"`
}

// DefaultConfig takes the account and the credentials from the environment.
func DefaultConfig() Config { return Config{Client: bucket.DefaultConfig()} }

var (
	containerName = regexp.MustCompile(`^[a-z0-9](-?[a-z0-9])+$`)
	accountName   = regexp.MustCompile(`^[a-z0-9]{3,24}$`)
)

// Check reports invalid settings that the range checks do not catch.
func (c *Config) Check() (out []*setting.Violation) {
	check := func(bad bool, key, problem string) {
		if bad {
			out = append(out, &setting.Violation{Key: key, Problem: problem})
		}
	}
	check(c.Container == "", "container", "must not be empty")
	check(c.Container != "" && (len(c.Container) < 3 || len(c.Container) > 63 || !containerName.MatchString(c.Container)), "container",
		fmt.Sprintf("%.80q is not the name of a container: want 3 to 63 lower-case letters, digits and single hyphens. Put a folder in storage.prefix", c.Container))
	a, err := c.account()
	if c.ConnectionString != "" {
		for _, other := range [][2]string{{"account_name", c.AccountName}, {"account_key", string(c.AccountKey)}, {"endpoint", c.Endpoint}, {"client_id", c.ClientID}} {
			check(other[1] != "", other[0], "has no effect with connection_string")
		}
		check(err != nil, "connection_string", fmt.Sprint(err))
		return append(out, c.Client.Check("client.")...)
	}
	check(a.name == "" && (c.Endpoint == "" || a.key != ""), "account_name", "must not be empty, unless connection_string is set")
	check(a.name != "" && !accountName.MatchString(a.name), "account_name", fmt.Sprintf("%.80q is not the name of a storage account: want 3 to 24 lower-case letters and digits", a.name))
	check(!isKey(a.key), "account_key", "is not in base64: copy the key, not the connection string, from the account's access keys")
	check(c.Endpoint != "" && !isEndpoint(c.Endpoint), "endpoint", "want https:// or http://, a host, and an optional port and account. Put a signature in connection_string")
	check(a.key == "" && strings.HasPrefix(c.Endpoint, "http://"), "endpoint", "an identity needs https://: use that, or set account_key")
	check(c.AccountKey != "" && c.ClientID != "", "client_id", "has no effect with account_key")
	return append(out, c.Client.Check("client.")...)
}

func isKey(key string) bool {
	_, err := base64.StdEncoding.DecodeString(key)
	return err == nil
}

func isEndpoint(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Host != "" && u.RawQuery == "" && u.User == nil
}

// account is where a storage account is, and its secret if no identity is used.
type account struct{ name, endpoint, key, signature string }

func (c *Config) account() (a account, err error) {
	suffix, scheme := "core.windows.net", "https"
	if c.ConnectionString == "" {
		a = account{name: cmp.Or(c.AccountName, os.Getenv("AZURE_STORAGE_ACCOUNT")), endpoint: c.Endpoint, key: strings.TrimSpace(string(c.AccountKey))}
		if a.key == "" && c.ClientID == "" {
			a.key = os.Getenv("AZURE_STORAGE_KEY")
		}
	} else {
		// The SDK's parser refuses the spaces, line ends and cases that pasted strings have, and does not
		// return the endpoint.
		parts := map[string]string{}
		for part := range strings.SplitSeq(strings.Trim(string(c.ConnectionString), "\"' \t\r\n"), ";") {
			key, value, _ := strings.Cut(part, "=")
			parts[strings.ToLower(strings.TrimSpace(key))] = strings.TrimSpace(value)
		}
		a = account{parts["accountname"], parts["blobendpoint"], parts["accountkey"], strings.TrimPrefix(parts["sharedaccesssignature"], "?")}
		suffix, scheme = cmp.Or(parts["endpointsuffix"], suffix), cmp.Or(parts["defaultendpointsprotocol"], scheme)
	}
	if a.endpoint == "" && a.name != "" {
		a.endpoint = fmt.Sprintf("%s://%s.blob.%s", scheme, a.name, suffix)
	}
	a.endpoint = strings.TrimSuffix(a.endpoint, "/")
	if c.ConnectionString != "" && (!isEndpoint(a.endpoint) || !isKey(a.key) || a.signature == "" && (a.key == "" || a.name == "")) {
		return account{}, errConnectionString
	}
	return a, nil
}

// Location returns the URL of the account's Blob service, without secrets.
func (c *Config) Location() string {
	a, _ := c.account() // Check reports the error
	return a.endpoint
}

// MoveTo makes the configuration name a container at a Location. It keeps the credentials.
func (c *Config) MoveTo(endpoint, container string) {
	if c.Container = container; endpoint == c.Location() {
		return
	}
	a, _ := c.account()
	if c.ConnectionString, c.Endpoint, c.AccountKey = "", endpoint, setting.Secret(a.key); a.name != "" {
		c.AccountName = a.name
	}
	if u, err := url.Parse(endpoint); err == nil && u.Path != "" { // an emulator
		c.AccountName = strings.Trim(u.Path, "/")
	} else if err == nil {
		if name, _, ok := strings.Cut(u.Host, ".blob."); ok {
			c.AccountName = name
		}
	}
}

// CheckFiles checks the files that the configuration refers to. It contacts no server.
func (c *Config) CheckFiles() error {
	if err := c.Client.CheckFiles(); err != nil {
		return fmt.Errorf("client.%w", err)
	}
	return nil
}
