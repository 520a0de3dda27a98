package chart

import (
	"context"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"
)

// live is a cluster with objects in YAML, by kind and name.
type live map[string]string

func (l live) GetClientFor(_, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	return liveKind{objects: l, kind: kind}, false, nil
}

type liveKind struct {
	nothing
	objects live
	kind    string
}

func (k liveKind) Get(ctx context.Context, name string, options metav1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	text, ok := k.objects[k.kind+" "+name]
	if !ok {
		return k.nothing.Get(ctx, name, options)
	}
	o := &unstructured.Unstructured{}
	return o, yaml.Unmarshal([]byte(text), &o.Object)
}

func (liveKind) List(context.Context, metav1.ListOptions) (*unstructured.UnstructuredList, error) {
	return &unstructured.UnstructuredList{}, nil
}

// upgrade renders the chart's files for the cluster.
func (l live) upgrade(t *testing.T, text string) (map[string]string, error) {
	t.Helper()
	values, err := chartutil.ReadValues([]byte("storage: {s3: {bucket: traces}}\n" + text))
	if err != nil {
		t.Fatal(err)
	}
	c := load(t)
	all, err := chartutil.ToRenderValues(c, values, release, chartutil.DefaultCapabilities)
	if err != nil {
		t.Fatal(err)
	}
	return engine.RenderWithClientProvider(c, all, l)
}

// TestVolumesCannotChange upgrades StatefulSets with volumes of 1Ti.
func TestVolumesCannotChange(t *testing.T) {
	t.Parallel()
	const set = "spec: {volumeClaimTemplates: [{metadata: {name: data}, spec: {resources: {requests: {storage: 1Ti}}}}]}"
	for values, says := range map[string]string{
		"size: large":                                                  "ingester.persistence.size=1Ti",
		"mode: single\nsize: large":                                    "single.persistence.size=1Ti",
		"mode: single\nsize: medium":                                   "",
		"ingester: {persistence: {size: 1T}}":                          "ingester.persistence.size=1Ti",
		"ingester: {persistence: {size: 1024Gi}}":                      "",
		"ingester: {persistence: {size: 1099511627776}}":               "",
		"ingester: {persistence: {size: 1Ti, storageClassName: fast}}": `ingester.persistence.storageClassName=""`,
		"ingester: {persistence: {size: 1Ti, annotations: {a: b}}}":    "ingester.persistence.annotations={}",
	} {
		cluster := live{"StatefulSet traces-clew-ingester-c": set}
		if strings.HasPrefix(values, "mode: single") {
			cluster = live{"StatefulSet traces-clew": set}
		}
		_, err := cluster.upgrade(t, values)
		if (err == nil) != (says == "") || err != nil && !strings.Contains(err.Error(), says) {
			t.Errorf("%s: helm says %v, want %q", values, err, says)
		}
	}
}

func TestModeCannotChange(t *testing.T) {
	t.Parallel()
	for mode, set := range map[string]string{"cluster": "StatefulSet traces-clew", "single": "StatefulSet traces-clew-ingester-b"} {
		_, err := live{set: "kind: StatefulSet"}.upgrade(t, "mode: "+mode)
		if err == nil || !strings.Contains(err.Error(), "the volumes of the "+set+".") {
			t.Errorf("to mode %s: %v", mode, err)
		}
	}
}

// TestAutoscalingKeepsReplicas checks when the manifest of an autoscaled Deployment has the running count.
func TestAutoscalingKeepsReplicas(t *testing.T) {
	t.Parallel()
	const deployment, hpa, keda = "Deployment traces-clew-querier", "HorizontalPodAutoscaler traces-clew-querier", "HorizontalPodAutoscaler keda-hpa-traces-clew-querier"
	running := func(metadata string) string { return "{spec: {replicas: 7}, metadata: {" + metadata + "}}" }
	const kept = `annotations: {clew.autoscaling/replicas-kept: "4"}`
	for name, tt := range map[string]struct {
		cluster live
		kept    bool
	}{
		"a new release":          {live{}, false},
		"turned on":              {live{deployment: running("")}, true},
		"turned on earlier":      {live{deployment: running(kept), hpa: "kind: x"}, true},
		"always on":              {live{deployment: running(""), hpa: "kind: x"}, false},
		"always on, with KEDA":   {live{deployment: running(""), keda: "kind: x"}, false},
		"the autoscaler owns it": {live{deployment: running(kept + `, managedFields: [{operation: Apply, fieldsV1: {"f:spec": {"f:selector": {}}}}]`), hpa: "kind: x"}, false},
	} {
		files, err := tt.cluster.upgrade(t, "querier: {autoscaling: {enabled: true}}")
		if got := strings.Contains(files["clew/templates/deployments.yaml"], "\n  replicas: 7\n"); err != nil || got != tt.kept {
			t.Errorf("%s: replicas kept: %v, %v", name, got, err)
		}
	}
}

func TestAutoscalingDefaultsFitTheOtherBound(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"size: large\ncompactor: {autoscaling: {enabled: true, maxReplicas: 6}}": "minReplicas: 6\n  maxReplicas: 6\n",
		"querier: {replicas: 2, autoscaling: {enabled: true, minReplicas: 12}}":  "minReplicas: 12\n  maxReplicas: 12\n",
		"querier: {replicas: 2, autoscaling: {enabled: true}}":                   "minReplicas: 2\n  maxReplicas: 10\n",
	} {
		files, err := live{}.upgrade(t, values)
		if got := files["clew/templates/autoscaling.yaml"]; err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: want %q in\n%s\n%v", values, want, got, err)
		}
	}
}
