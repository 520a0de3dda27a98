// Package chart tests the chart of deploy/helm/clew as helm has it, without a cluster. It is a
// module of its own, as helm needs many others.
package chart

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chart"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
	"helm.sh/helm/v3/pkg/lint"
	"helm.sh/helm/v3/pkg/lint/support"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

const source = "../../deploy/helm/clew"

var update = flag.Bool("update", false, "write what the chart gives into testdata")

func load(t *testing.T) *chart.Chart {
	t.Helper()
	c, err := loader.Load(source)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

var release = chartutil.ReleaseOptions{Name: "traces", Namespace: "observability", Revision: 1, IsInstall: true}

// render returns the objects that helm install would send, and the notes.
func render(c *chart.Chart, values map[string]any) (objects []string, notes string, err error) {
	all, err := chartutil.ToRenderValues(c, values, release, chartutil.DefaultCapabilities)
	if err != nil {
		return nil, "", err
	}
	files, err := engine.Render(c, all)
	if err != nil {
		return nil, "", err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if strings.HasSuffix(name, "NOTES.txt") {
			notes = files[name]
			continue
		}
		for _, doc := range regexp.MustCompile(`(?m)^---\n`).Split(files[name], -1) {
			var any map[string]any
			if err := yaml.Unmarshal([]byte(doc), &any); err != nil {
				return nil, "", fmt.Errorf("%s: %w in\n%s", name, err, doc)
			}
			if len(any) > 0 {
				objects = append(objects, strings.TrimSpace(doc)+"\n")
			}
		}
	}
	return objects, notes, nil
}

// TestGolden holds what the chart gives for each testdata/NAME.values.yaml against
// testdata/NAME.yaml, and reads it as strictly as an API server.
func TestGolden(t *testing.T) {
	c := load(t)
	for name, values := range cases(t) {
		t.Run(name, func(t *testing.T) {
			objects, notes, err := render(c, values)
			if err != nil {
				t.Fatal(err)
			}
			if strings.TrimSpace(notes) == "" || strings.Contains(notes, "<no value>") {
				t.Errorf("the notes are %q", notes)
			}
			seen := map[string]bool{}
			for _, o := range objects {
				if id := check(t, o); seen[id] {
					t.Errorf("%s appears twice", id)
				} else {
					seen[id] = true
				}
			}
			objects = slices.DeleteFunc(objects, dashboards(t))
			golden(t, "testdata/"+name+".yaml", strings.Join(objects, "---\n"))
			golden(t, "testdata/"+name+".notes.txt", strings.TrimSpace(notes)+"\n")
		})
	}
}

// golden compares with a file, or writes it.
func golden(t *testing.T, file, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil || got != string(want) {
		t.Errorf("%s is not what it should be; if the change is right: cd integration/chart && go test -update (%v)", file, err)
	}
}

// dashboards reports whether an object has dashboards, which must be those of the chart:
// they are too long for a second copy.
func dashboards(t *testing.T) func(object string) bool {
	return func(object string) bool {
		var o corev1.ConfigMap
		if err := yaml.Unmarshal([]byte(object), &o); err != nil {
			t.Fatal(err)
		}
		if o.Kind != "ConfigMap" || o.Labels["grafana_dashboard"] == "" {
			return false
		}
		files, err := filepath.Glob(source + "/dashboards/*.json")
		if err != nil || len(files) != len(o.Data) {
			t.Errorf("%d dashboards of %d are there (%v)", len(o.Data), len(files), err)
		}
		for _, file := range files {
			want, err := os.ReadFile(file)
			if got := o.Data["clew-"+filepath.Base(file)]; err != nil || strings.TrimSpace(got) != strings.TrimSpace(string(want)) {
				t.Errorf("%s is something else in the ConfigMap (%v)", file, err)
			}
		}
		return true
	}
}

// TestLint is helm lint --strict.
func TestLint(t *testing.T) {
	t.Parallel()
	for name, values := range cases(t) {
		for _, m := range lint.All(source, values, release.Namespace, true).Messages {
			if m.Severity > support.InfoSev {
				t.Errorf("%s: %v", name, m)
			}
		}
	}
}

// check decodes an object strictly, and returns its kind and name.
func check(t *testing.T, text string) string {
	t.Helper()
	var head struct {
		Kind     string
		Metadata struct{ Name string }
	}
	if err := yaml.Unmarshal([]byte(text), &head); err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	id := head.Kind + " " + head.Metadata.Name
	if head.Metadata.Name == "" || len(head.Metadata.Name) > 63 {
		t.Errorf("%s: no name that works everywhere", id)
	}
	o, err := decode(text)
	if err != nil {
		t.Errorf("%s: %v in\n%s", id, err, text)
		return id
	}
	switch o := o.(type) {
	case *appsv1.Deployment:
		restricted(t, id, &o.Spec.Template.Spec)
	case *appsv1.StatefulSet:
		restricted(t, id, &o.Spec.Template.Spec)
	case *corev1.Pod:
		restricted(t, id, &o.Spec)
	case *corev1.ConfigMap:
		for file, text := range o.Data {
			if o.Labels["grafana_datasource"] == "" {
				break
			}
			if err := sources(text); err != nil {
				t.Errorf("%s: %s: %v", id, file, err)
			}
		}
	}
	return id
}

// restricted holds a pod to the restricted Pod Security Standard, and to a root that
// cannot be written.
func restricted(t *testing.T, id string, p *corev1.PodSpec) {
	t.Helper()
	s := p.SecurityContext
	if p.HostNetwork || p.HostPID || p.HostIPC || s == nil || s.RunAsNonRoot == nil || !*s.RunAsNonRoot || s.RunAsUser != nil && *s.RunAsUser == 0 ||
		s.SeccompProfile == nil || s.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault {
		t.Errorf("%s may do more than a restricted pod: %+v", id, s)
	}
	for _, v := range p.Volumes {
		if v.HostPath != nil {
			t.Errorf("%s has the path %s of its host", id, v.HostPath.Path)
		}
	}
	for _, c := range slices.Concat(p.InitContainers, p.Containers) {
		s := c.SecurityContext
		if s == nil || s.AllowPrivilegeEscalation == nil || *s.AllowPrivilegeEscalation || s.Capabilities == nil || !slices.Equal(s.Capabilities.Drop, []corev1.Capability{"ALL"}) ||
			len(s.Capabilities.Add) > 0 || s.ReadOnlyRootFilesystem == nil || !*s.ReadOnlyRootFilesystem {
			t.Errorf("%s: container %s may do more than it must: %+v", id, c.Name, s)
		}
	}
}
