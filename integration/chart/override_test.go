package chart

import (
	"testing"

	"helm.sh/helm/v3/pkg/chartutil"
	appsv1 "k8s.io/api/apps/v1"
)

// TestOverride sets what is there by default to nothing, false and large numbers, which
// templates easily lose.
func TestOverride(t *testing.T) {
	values, err := chartutil.ReadValues([]byte(`
storage: {s3: {bucket: traces}}
pods: {priorityClassName: high, podSecurityContext: {runAsUser: 1000650000}}
querier:
  replicas: 0
  priorityClassName: ""
  securityContext: {readOnlyRootFilesystem: false}
  podSecurityContext: {runAsGroup: null}
  resources: {limits: {memory: 3Gi}}
`))
	if err != nil {
		t.Fatal(err)
	}
	objects, _, err := render(load(t), values)
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, text := range objects {
		o, err := decode(text)
		if err != nil {
			t.Fatal(err)
		}
		d, ok := o.(*appsv1.Deployment)
		if !ok || d.Name == "traces-clew-rollout" {
			continue
		}
		found++
		spec := &d.Spec.Template.Spec
		c := &spec.Containers[0]
		if spec.SecurityContext.RunAsUser == nil || *spec.SecurityContext.RunAsUser != 1000650000 {
			t.Errorf("%s runs as %v", d.Name, spec.SecurityContext.RunAsUser)
		}
		if d.Name != "traces-clew-querier" {
			if spec.PriorityClassName != "high" || *d.Spec.Replicas != 2 || !*c.SecurityContext.ReadOnlyRootFilesystem || spec.SecurityContext.RunAsGroup == nil {
				t.Errorf("what is set for queriers is in force for %s", d.Name)
			}
			continue
		}
		if *d.Spec.Replicas != 0 || spec.PriorityClassName != "" || *c.SecurityContext.ReadOnlyRootFilesystem || spec.SecurityContext.RunAsGroup != nil ||
			c.Resources.Limits.Memory().String() != "3Gi" || c.Resources.Requests.Memory().String() != "1Gi" {
			t.Errorf("queriers are not as they were set:\n%s", text)
		}
	}
	if found != 4 {
		t.Errorf("%d Deployments found", found)
	}
}
