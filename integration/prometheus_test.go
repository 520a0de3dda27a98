package integration

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/testwait"
)

// monitor is a running Prometheus, and the processes with one label "namespace" that it
// looks at.
type monitor struct{ url, dir, namespace string }

// tool returns the path of a program of Prometheus, which CI must have.
func tool(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skipf("%v: integration/prometheus.sh installs it", err)
	}
	return path
}

// startPrometheus has it look every second at what watch names, with the rules of a file.
func startPrometheus(t *testing.T, rules string) *monitor {
	t.Helper()
	dir := t.TempDir()
	config := fmt.Sprintf(`global: {scrape_interval: 1s, scrape_timeout: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs:
- job_name: clew
  file_sd_configs: [{files: [%q], refresh_interval: 1s}]
`, rules, filepath.Join(dir, "targets-*.json"))
	file := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(tool(t, "prometheus"), "--config.file="+file, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address=127.0.0.1:0", "--enable-feature=exemplar-storage", "--web.enable-remote-write-receiver")
	cmd.Stderr = out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		out.Close()
	})
	listening := regexp.MustCompile(`msg="Listening on" address=(\S+)`)
	p := &monitor{dir: dir}
	testwait.NoError(t, "prometheus listens", func() error {
		log, _ := os.ReadFile(out.Name())
		m := listening.FindSubmatch(log)
		if m == nil {
			return fmt.Errorf("its log:\n%s", log)
		}
		p.url = "http://" + string(m[1])
		return nil
	})
	return p
}

// watch has Prometheus look at some addresses too, under a namespace of their own, and
// returns what sees the alerts of that one.
func (p *monitor) watch(t *testing.T, namespace string, addresses ...string) *monitor {
	t.Helper()
	text, err := json.Marshal([]map[string]any{{"targets": addresses, "labels": map[string]string{"namespace": namespace}}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(p.dir, "targets-"+namespace+".json")
	if err := errors.Join(os.WriteFile(file+".new", text, 0o600), os.Rename(file+".new", file)); err != nil {
		t.Fatal(err)
	}
	return &monitor{p.url, p.dir, namespace}
}

// ask gets data of Prometheus' API.
func (p *monitor) ask(path string, parameters url.Values, data any) error {
	r, err := http.Get(p.url + "/api/v1/" + path + "?" + parameters.Encode())
	if err != nil {
		return err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	answer := struct{ Data any }{data}
	if r.StatusCode == http.StatusOK {
		err = json.Unmarshal(body, &answer)
	}
	if r.StatusCode != http.StatusOK || err != nil {
		return fmt.Errorf("%s %s: %s %s %w", path, parameters, r.Status, body, err)
	}
	return nil
}

// has reports whether a query returns a number.
func (p *monitor) has(query string) (bool, error) {
	var data struct{ Result []struct{ Value [2]any } }
	err := p.ask("query", url.Values{"query": {query}}, &data)
	for _, r := range data.Result {
		if r.Value[1] != "NaN" {
			return true, err
		}
	}
	return false, err
}

// firing are the alerts that do.
func (p *monitor) firing(t *testing.T) map[string]bool {
	t.Helper()
	var data struct {
		Alerts []struct {
			State  string
			Labels struct{ Alertname, Namespace string }
		}
	}
	if err := p.ask("alerts", nil, &data); err != nil {
		t.Fatal(err)
	}
	out := map[string]bool{}
	for _, a := range data.Alerts {
		if a.State == "firing" && a.Labels.Namespace == p.namespace {
			out[a.Labels.Alertname] = true
		}
	}
	return out
}

// fired reports whether an alert does, or has.
func (p *monitor) fired(t *testing.T, name string) bool {
	t.Helper()
	ok, err := p.has(fmt.Sprintf(`count_over_time(ALERTS{alertname=%q, alertstate="firing", namespace=~%q}[1h])`, name, cmp.Or(p.namespace, ".*")))
	if err != nil {
		t.Fatal(err)
	}
	return ok
}

// await waits until alerts fire.
func (p *monitor) await(t *testing.T, alerts ...string) {
	t.Helper()
	began := time.Now()
	for _, name := range alerts {
		testwait.NoError(t, name+" fires", func() error {
			if all := p.firing(t); !all[name] {
				return fmt.Errorf("these do: %v", all)
			}
			return nil
		})
	}
	t.Logf("%v fire after %v", alerts, time.Since(began).Round(100*time.Millisecond))
}
