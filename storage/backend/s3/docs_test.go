package s3

import (
	"os"
	"strings"
	"testing"
)

// TestReasons checks that the documentation has a remedy for every kind of failure.
func TestReasons(t *testing.T) {
	doc, err := os.ReadFile("../../../docs/storage.md")
	if err != nil {
		t.Fatal(err)
	}
	kinds := []*kind{kindTimeout, kindServer, kindConnection, kindTruncated, kindCredentials, kindElsewhere, kindTLS, kindWhole, kindRefused}
	for _, k := range byCode {
		kinds = append(kinds, k)
	}
	for status := 300; status < 600; status++ {
		kinds = append(kinds, kindOfStatus(status))
	}
	for _, k := range kinds {
		if !k.expected && !strings.Contains(string(doc), "\n| `"+k.name+"` | ") {
			t.Errorf("docs/storage.md does not explain %s", k.name)
		}
	}
}
