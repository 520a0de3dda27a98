package chart

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
)

// branch is the beginning of something that a template does for some values only.
var branch = regexp.MustCompile(`\{\{-? *(?:if|else|with|range)\b.*?(-?)\}\}`)

// TestBranches finds what no case of testdata makes a template do: golden files prove
// nothing of it. Every branch gets a call of lookup, which helm lets us answer.
func TestBranches(t *testing.T) {
	t.Parallel()
	c := load(t)
	visits := visits{}
	for _, f := range c.Templates {
		text, no := string(f.Data), 0
		if strings.HasSuffix(f.Name, "_check.tpl") {
			continue // TestRefused has these
		}
		if strings.HasSuffix(f.Name, "_live.tpl") {
			continue // live_test.go has these
		}
		if strings.HasSuffix(f.Name, "_published.tpl") || strings.HasSuffix(f.Name, "_values.tpl") {
			continue // they write nothing: access_test.go and names_test.go have these
		}
		at := 0
		f.Data = []byte(branch.ReplaceAllStringFunc(text, func(m string) string {
			at += strings.Index(text[at:], m)
			no = 1 + strings.Count(text[:at], "\n")
			at += len(m)
			place := fmt.Sprintf("%s:%d: %s", f.Name, no, m)
			visits[place] = false
			trim := ""
			if strings.HasSuffix(m, "-}}") {
				trim = "-"
			}
			return m + fmt.Sprintf("{{ $_ := lookup %q `branch` `` `x` %s}}", place, " "+trim)
		}))
	}
	if len(visits) < 100 {
		t.Fatalf("only %d branches found", len(visits))
	}
	for name, values := range cases(t) {
		all, err := chartutil.ToRenderValues(c, values, release, chartutil.DefaultCapabilities)
		if err == nil {
			_, err = engine.RenderWithClientProvider(c, all, visits)
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	var missed []string
	for place, seen := range visits {
		if !seen {
			missed = append(missed, place)
		}
	}
	slices.Sort(missed)
	if len(missed) > 0 {
		t.Errorf("no testdata/*.values.yaml gets to\n%s", strings.Join(missed, "\n"))
	}
}

// visits says of each branch whether it was taken.
type visits map[string]bool

func (v visits) GetClientFor(place, _ string) (dynamic.NamespaceableResourceInterface, bool, error) {
	v[place] = true
	return nothing{}, false, nil
}

// nothing is a cluster without objects.
type nothing struct {
	dynamic.NamespaceableResourceInterface
}

func (nothing) Get(_ context.Context, name string, _ metav1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	return nil, apierrors.NewNotFound(schema.GroupResource{}, name)
}

// cases are the values of testdata by name.
func cases(t *testing.T) map[string]map[string]any {
	t.Helper()
	files, err := filepath.Glob("testdata/*.values.yaml")
	if err != nil || len(files) == 0 {
		t.Fatal("no values", err)
	}
	out := map[string]map[string]any{}
	for _, file := range files {
		values, err := chartutil.ReadValuesFile(file)
		if err != nil {
			t.Fatal(err)
		}
		out[strings.TrimSuffix(filepath.Base(file), ".values.yaml")] = values
	}
	return out
}
