package system

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestChart runs the rendered manifests of deploy/helm/clew from integration/chart/testdata, and then the
// pods of helm test.
func TestChart(t *testing.T) {
	effort.Require(t, effort.Full)
	for _, name := range []string{"single", "cluster"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // an ingester that leaves waits for half a minute
			rendered, err := os.ReadFile("../chart/testdata/" + name + ".yaml")
			if err != nil {
				t.Fatal(err)
			}
			network := newNetwork(t)
			bucket := s3test.Start(t).ProxyOn(t, network.gateway())
			secret := fmt.Appendf(nil, "kind: Secret\nmetadata: {name: bucket}\nstringData: {bucket: %s, endpoint: %q, access_key_id: %s, access_key_secret: %s}\n",
				bucket.Bucket, bucket.Endpoint, bucket.AccessKey, bucket.SecretKey)
			k := newKube(t, network, rendered, secret)
			k.start()
			k.test()
			if name == "single" {
				return
			}
			// The ingester leaves permanently, because it finds no Kubernetes that would restart it.
			p := k.pod("ingester")
			out, err := p.command(p.Containers[0].Lifecycle.PreStop.Exec.Command...).CombinedOutput()
			if err != nil || !strings.Contains(string(out), "nobody needs this ingester any more") {
				t.Errorf("%s does not leave: %v\n%s", p.name, err, out)
			}
			p.Stop(t, syscall.SIGTERM)
			k.test()
		})
	}
}
