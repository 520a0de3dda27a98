package s3

import (
	"os"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/backend/bucket"
)

// TestReasons checks that the documentation has a remedy for every kind of failure.
func TestReasons(t *testing.T) {
	doc, err := os.ReadFile("../../../docs/storage.md")
	if err != nil {
		t.Fatal(err)
	}
	kinds := []*bucket.Kind{bucket.Timeout, bucket.Server, bucket.Connection, bucket.Truncated, kindCredentials, bucket.Redirected, bucket.TLS, bucket.Whole, bucket.Refused}
	for _, k := range byCode {
		kinds = append(kinds, k)
	}
	for status := 300; status < 600; status++ {
		kinds = append(kinds, kindOfStatus(status))
	}
	for _, k := range kinds {
		if !k.Expected && !strings.Contains(string(doc), "\n| `"+k.Name+"` | ") {
			t.Errorf("docs/storage.md does not explain %s", k.Name)
		}
	}
}
