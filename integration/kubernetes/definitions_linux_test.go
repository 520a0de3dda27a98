package kubernetes

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// definitions are files of custom resources that the chart uses, by the Go module that has
// them. Nothing of these is built.
var definitions = map[string][]string{
	"github.com/cert-manager/cert-manager@v1.22.0":                {"deploy/crds/cert-manager.io_certificates.yaml"},
	"github.com/kedacore/keda/v2@v2.21.2":                         {"config/crd/bases/keda.sh_scaledobjects.yaml"},
	"github.com/openshift/api@v0.0.0-20251020135558-286504b695bc": {"route/v1/zz_generated.crd-manifests/routes.crd.yaml"},
	"github.com/prometheus-operator/prometheus-operator@v0.96.0":  {"example/prometheus-operator-crd/monitoring.coreos.com_prometheusrules.yaml", "example/prometheus-operator-crd/monitoring.coreos.com_servicemonitors.yaml"},
	"sigs.k8s.io/gateway-api@v1.7.1":                              {"config/crd/standard/gateway.networking.k8s.io_httproutes.yaml", "config/crd/standard/gateway.networking.k8s.io_backendtlspolicies.yaml"},
}

// define gives the API server what operators bring along, so that it checks their objects
// too.
func (c *cluster) define(t *testing.T) {
	t.Helper()
	for module, files := range definitions {
		cmd := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", module)
		cmd.Dir = t.TempDir() // no module's
		out, err := cmd.Output()
		var found struct{ Dir string }
		if err == nil {
			err = json.Unmarshal(out, &found)
		}
		if err != nil {
			t.Fatalf("%s: %v\n%s", module, err, out)
		}
		for _, file := range files {
			text, err := os.ReadFile(filepath.Join(found.Dir, file))
			if err != nil {
				t.Fatal(err)
			}
			o := parse(t, string(text))
			if err := c.create(t, "", "", o); err != nil {
				t.Fatalf("%s: %v", o, err)
			}
			spec, _ := o["spec"].(object)
			names, _ := spec["names"].(object)
			c.awaitKind(t, spec["group"], names["kind"])
		}
	}
}

// awaitKind waits until the server has a resource that was defined.
func (c *cluster) awaitKind(t *testing.T, group, kind any) {
	t.Helper()
	testwait.Until(t, fmt.Sprintf("the server has %v of %v, which was defined", kind, group), func() bool {
		var all struct {
			Groups []struct {
				Name     string
				Versions []struct{ GroupVersion string }
			}
		}
		if err := c.Get(t.Context(), "/apis", admin, &all); err != nil {
			t.Fatal(err)
		}
		for _, g := range all.Groups {
			for _, v := range g.Versions {
				var known struct{ Resources []struct{ Kind string } }
				if g.Name != group || c.Get(t.Context(), "/apis/"+v.GroupVersion, admin, &known) != nil {
					continue
				}
				for _, r := range known.Resources {
					if r.Kind == kind {
						return true
					}
				}
			}
		}
		return false
	})
}
