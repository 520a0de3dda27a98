// Package nometadata keeps tests away from the clouds' metadata services. A store without credentials asks the
// service for the machine's identity, and on a real cloud it would get one.
package nometadata

import (
	"net/http"
	"net/http/httptest"
	"os"
)

// Install starts a server on loopback that refuses every request, and names it in the environment as the
// metadata service of Amazon, Azure and Google. Child processes inherit that. Call it in TestMain.
func Install() {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "tests have no identity", http.StatusForbidden)
	}))
	for name, value := range map[string]string{
		"AWS_EC2_METADATA_SERVICE_ENDPOINT": server.URL,
		"IDENTITY_ENDPOINT":                 server.URL, // Azure's library uses it only together with the header
		"IDENTITY_HEADER":                   "test",
		"GCE_METADATA_HOST":                 server.Listener.Addr().String(),
	} {
		if err := os.Setenv(name, value); err != nil {
			panic(err)
		}
	}
	// These name the identity of a pod or container, which the libraries prefer to that of the machine.
	for _, name := range []string{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_WEB_IDENTITY_TOKEN_FILE", "AZURE_FEDERATED_TOKEN_FILE"} {
		if err := os.Unsetenv(name); err != nil {
			panic(err)
		}
	}
}
