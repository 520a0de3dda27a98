package kubernetes

import (
	"errors"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/clewtrace/clew/gateway/kube"
)

const (
	namespace = "observability" // of integration/chart/testdata
	dryRun    = "&dryRun=All"
)

// testChart sends all that the chart gives to the API server, which checks it and keeps
// nothing, in a namespace with the restricted Pod Security Standard.
func (c *cluster) testChart(t *testing.T) {
	c.define(t)
	c.defineTempo(t)
	files, err := filepath.Glob("../chart/testdata/*.values.yaml")
	if err != nil || len(files) == 0 {
		t.Fatal("no manifests", err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(file, ".values.yaml")
		t.Run(filepath.Base(name), func(t *testing.T) {
			objects := c.manifests(t, filepath.Base(name))
			for _, o := range objects {
				if o["kind"] != "ServiceAccount" {
					continue
				}
				var no *kube.Status // pods need it, so it stays
				if err := c.create(t, namespace, "", o); err != nil && (!errors.As(err, &no) || no.Code != http.StatusConflict) {
					t.Errorf("%s: %v", o, err)
				}
			}
			checked := 0
			for _, o := range objects {
				if o["kind"] == "ServiceAccount" {
					continue
				}
				if err := c.create(t, namespace, dryRun, o); err != nil {
					t.Errorf("%s: %v", o, err)
				}
				checked++
				if pod := podOf(o); pod != nil { // workloads only get warnings
					if err := c.create(t, namespace, dryRun, pod); err != nil {
						t.Errorf("pod of %s: %v", o, err)
					}
				}
			}
			if checked < 5 {
				t.Errorf("only %d objects were checked", checked)
			}
		})
	}
	t.Run("console lists Clew", c.testConsole)
	for want, doc := range map[string]string{
		"violates PodSecurity":        `{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {containers: [{name: c, image: i}]}}`,
		`unknown field "data2"`:       `{apiVersion: v1, kind: ConfigMap, metadata: {name: c}, data2: {}}`,
		"the server has no such kind": `{apiVersion: apps/v2, kind: Deployment, metadata: {name: d}}`,
	} {
		if err := c.create(t, namespace, dryRun, parse(t, doc)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", doc, err, want)
		}
	}
}

// manifests returns what the chart gives for a file of values.
func (*cluster) manifests(t *testing.T, name string) (all []object) {
	t.Helper()
	text, err := os.ReadFile("../chart/testdata/" + name + ".yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, doc := range regexp.MustCompile(`(?m)^---\n`).Split(string(text), -1) {
		all = append(all, parse(t, doc))
	}
	return all
}

// podOf returns the first pod of a workload; nil if it is none.
func podOf(o object) object {
	spec, _ := o["spec"].(object)
	template, _ := spec["template"].(object)
	inner, ok := template["spec"].(object)
	if !ok {
		return nil
	}
	inner = maps.Clone(inner)
	volumes, _ := inner["volumes"].([]any)
	claims, _ := spec["volumeClaimTemplates"].([]any)
	for _, claim := range claims {
		meta, _ := claim.(object)["metadata"].(object)
		volumes = append(volumes, object{"name": meta["name"], "emptyDir": object{}})
	}
	inner["volumes"] = volumes
	meta, _ := template["metadata"].(object)
	meta = maps.Clone(meta)
	meta["name"] = "pod"
	return object{"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": inner}
}
