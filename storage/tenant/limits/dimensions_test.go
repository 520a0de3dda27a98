package limits

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage"
)

func TestDimensions(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Metrics.Attributes = []string{"span.http.route", "resource.k8s.namespace.name", "span.status.code", "span.le", "span.2xx-größe"}
	cfg.File = filepath.Join(t.TempDir(), "limits.yaml")
	if err := os.WriteFile(cfg.File, []byte("b: {metrics: {attributes: [span.db.system, span.http.route]}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := New(cfg, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, labels := s.Of("a|b").Metrics.Dimensions(); !slices.Equal(labels, []string{"http_route"}) {
		t.Errorf("two tenants have %q", labels)
	}
	fields, labels := s.Of("a").Metrics.Dimensions()
	if want := []string{"http_route", "k8s_namespace_name", "__status_code", "__le", "_2xx_gr__e"}; !slices.Equal(labels, want) {
		t.Errorf("labels are %q, want %q", labels, want)
	}
	if want := []storage.Field{{Of: storage.OfSpan, Key: "http.route"}, {Of: storage.OfResource, Key: "k8s.namespace.name"}}; !slices.Equal(fields[:2], want) {
		t.Errorf("fields are %v", fields)
	}
	for list, want := range map[string]string{
		"http.route":             "want span.KEY or resource.KEY",
		"span.":                  "want span.KEY or resource.KEY",
		"span.http.*":            "want span.KEY or resource.KEY",
		"span.__name__":          "reserves names",
		"span.a.b,resource.a_b":  "both be the label a_b",
		strings.Repeat("a,", 10): "at most 10",
	} {
		if _, err := s.parse([]byte(`{"metrics": {"attributes": ["` + strings.ReplaceAll(list, ",", `","`) + `"]}}`)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", list, err, want)
		}
	}
}
