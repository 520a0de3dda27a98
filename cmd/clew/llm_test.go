package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestLanguageModels follows the traffic of a plain clew load to the API, and through the price list to an
// alert.
func TestLanguageModels(t *testing.T) {
	c, dir := testConfig(t), t.TempDir()
	c.Limits.PricesFile, c.Ruler.Path = filepath.Join(dir, "prices.yaml"), filepath.Join(dir, "rules.yaml")
	for name, text := range map[string]string{
		c.Limits.PricesFile: `{currency: EUR, models: [{model: "demo-*", input: 1e6, output: 1e6}]}`,
		c.Ruler.Path:        `{groups: [{name: g, interval: 1s, rules: [{alert: Expensive, expr: "sum by (service) (increase(traces_llm_cost_total[1h])) > 500"}]}]}`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	runFor(t, c, func(addr map[string]string) {
		has := func(path, want string) bool {
			res, err := http.Get("http://" + addr["ports.tempo"] + path)
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			body, err := io.ReadAll(res.Body)
			return err == nil && strings.Contains(string(body), want)
		}
		send := func(args ...string) {
			if _, err := clew(t, append(append([]string{"load"}, args...), "--url", addr["ports.otlp_grpc"], "--quiet", "--seed", "1")...); err != nil {
				t.Fatal(err)
			}
		}
		if send("--replay", "--spans", "1000"); !has("/api/clew/llm?exists=true", `"exists":false`) {
			t.Error("--replay has changed its traffic")
		}
		testwait.Until(t, "the assistant", func() bool {
			send("--duration", "300ms")
			return has("/api/clew/llm", `"name":"assistant"`)
		})
		send("--assistant", "--replay", "--spans", "1000", "--window", "10m")
		testwait.Until(t, "the alert", func() bool { return has("/prometheus/api/v1/alerts", `"service":"assistant"`) })
	})
}
