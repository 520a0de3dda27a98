package nometadata

import (
	"os"
	"strings"
	"testing"
)

// TestInstall begins in the environment of a pod that has an identity.
func TestInstall(t *testing.T) {
	names := []string{"AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
		"AWS_WEB_IDENTITY_TOKEN_FILE", "AZURE_FEDERATED_TOKEN_FILE", "IDENTITY_ENDPOINT", "IDENTITY_HEADER", "GCE_METADATA_HOST"}
	for _, name := range names {
		t.Setenv(name, "inherited")
	}
	Install()
	for _, name := range names {
		if os.Getenv(name) == "inherited" {
			t.Errorf("%s is kept", name)
		}
	}
	// Without these, the libraries use the clouds' own addresses.
	for _, name := range []string{"AWS_EC2_METADATA_SERVICE_ENDPOINT", "IDENTITY_ENDPOINT", "GCE_METADATA_HOST"} {
		if got := os.Getenv(name); !strings.Contains(got, "127.0.0.1:") {
			t.Errorf("%s is %q", name, got)
		}
	}
}
