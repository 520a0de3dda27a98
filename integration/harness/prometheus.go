package harness

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

var (
	RuleFile   = inRepository("deploy/helm/clew/rules/clew.yaml")
	Dashboards = inRepository("deploy/helm/clew/dashboards/*.json")
)

// Prometheus is a running Prometheus, scoped to the targets that have one value of the label "namespace".
type Prometheus struct{ URL, dir, Namespace string }

// Tool returns the path of a Prometheus program. It leaves the test to the full tier.
func Tool(t *testing.T, name string) string {
	t.Helper()
	effort.Require(t, effort.Full)
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%v: integration/prometheus.sh installs it", err)
	}
	return path
}

// StartPrometheus starts a Prometheus with the given rule file. Every second it scrapes the targets added
// with Watch. flags are added to its command line.
func StartPrometheus(t *testing.T, rules string, flags ...string) *Prometheus {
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
	cmd := exec.Command(Tool(t, "prometheus"), "--config.file="+file, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address=127.0.0.1:0", "--enable-feature=exemplar-storage", "--web.enable-remote-write-receiver")
	cmd.Args, cmd.Stderr = append(cmd.Args, flags...), out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		out.Close()
	})
	listening := regexp.MustCompile(`msg="Listening on" address=(\S+)`)
	p := &Prometheus{dir: dir}
	testwait.NoError(t, "prometheus listens", func() error {
		log, _ := os.ReadFile(out.Name())
		m := listening.FindSubmatch(log)
		if m == nil {
			return fmt.Errorf("its log:\n%s", log)
		}
		p.URL = "http://" + string(m[1])
		return nil
	})
	return p
}

// Watch adds scrape targets under their own namespace, and returns a Prometheus scoped to that namespace.
func (p *Prometheus) Watch(t *testing.T, namespace string, addresses ...string) *Prometheus {
	t.Helper()
	text, err := json.Marshal([]map[string]any{{"targets": addresses, "labels": map[string]string{"namespace": namespace}}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(p.dir, "targets-"+namespace+".json")
	if err := errors.Join(os.WriteFile(file+".new", text, 0o600), os.Rename(file+".new", file)); err != nil {
		t.Fatal(err)
	}
	return &Prometheus{p.URL, p.dir, namespace}
}

// Ask calls the Prometheus API and decodes the data of the response.
func (p *Prometheus) Ask(path string, parameters url.Values, data any) error {
	r, err := http.Get(p.URL + "/api/v1/" + path + "?" + parameters.Encode())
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

// Has reports whether a query returns a number.
func (p *Prometheus) Has(query string) (bool, error) {
	var data struct{ Result []struct{ Value [2]any } }
	err := p.Ask("query", url.Values{"query": {query}}, &data)
	for _, r := range data.Result {
		if r.Value[1] != "NaN" {
			return true, err
		}
	}
	return false, err
}

// Firing returns the alerts that are firing.
func (p *Prometheus) Firing(t *testing.T) map[string]bool {
	t.Helper()
	var data struct {
		Alerts []struct {
			State  string
			Labels struct{ Alertname, Namespace string }
		}
	}
	if err := p.Ask("alerts", nil, &data); err != nil {
		t.Fatal(err)
	}
	out := map[string]bool{}
	for _, a := range data.Alerts {
		if a.State == "firing" && a.Labels.Namespace == p.Namespace {
			out[a.Labels.Alertname] = true
		}
	}
	return out
}

// Fired reports whether an alert is firing or has fired.
func (p *Prometheus) Fired(t *testing.T, name string) bool {
	t.Helper()
	ok, err := p.Has(fmt.Sprintf(`count_over_time(ALERTS{alertname=%q, alertstate="firing", namespace=~%q}[1h])`, name, cmp.Or(p.Namespace, ".*")))
	if err != nil {
		t.Fatal(err)
	}
	return ok
}

// Await waits until alerts fire.
func (p *Prometheus) Await(t *testing.T, alerts ...string) {
	t.Helper()
	began := time.Now()
	for _, name := range alerts {
		testwait.NoError(t, name+" fires", func() error {
			if all := p.Firing(t); !all[name] {
				return fmt.Errorf("these do: %v", all)
			}
			return nil
		})
	}
	t.Logf("%v fire after %v", alerts, time.Since(began).Round(100*time.Millisecond))
}

type SampleKey struct {
	labels string
	Time   int64
}

// Samples returns the result of an instant or range query, without metric names.
func (p *Prometheus) Samples(t *testing.T, path, query string, parameters url.Values) map[SampleKey]float64 {
	t.Helper()
	var data struct {
		Result []struct {
			Metric map[string]string
			Value  [2]any
			Values [][2]any
		}
	}
	parameters = maps.Clone(parameters)
	parameters.Set("query", query)
	if err := p.Ask(path, parameters, &data); err != nil {
		t.Fatal(err)
	}
	out := map[SampleKey]float64{}
	for _, s := range data.Result {
		if delete(s.Metric, "__name__"); s.Value[0] != nil {
			s.Values = append(s.Values, s.Value)
		}
		name := fmt.Sprint(s.Metric)
		for _, v := range s.Values {
			n, err := strconv.ParseFloat(v[1].(string), 64)
			if err != nil {
				t.Fatal(err)
			}
			out[SampleKey{name, int64(v[0].(float64))}] = n
		}
	}
	return out
}
