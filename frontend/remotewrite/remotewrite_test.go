package remotewrite

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestWhatASampleHas(t *testing.T) {
	inBothVersions(t, "labels: {cluster: eu, A: b, empty: ''}", func(w *world, _ *rand.Rand) {
		w.start(nil)
		at := time.Now()
		w.add(span("GET \"/\xff\"\n", at.Add(time.Second)))
		time.Sleep(2 * time.Minute)
		got := w.to.find(`le="0.004194304"`)[0]
		want := `{A="b", __name__="traces_spanmetrics_latency_bucket", cluster="eu", le="0.004194304", service="shop", span_kind="SPAN_KIND_SERVER", span_name="GET \"/�\"\n", status_code="STATUS_CODE_UNSET"}`
		if got.labels.String() != want || got.kind != "histogram seconds" || !slices.Equal(got.points, []point{{at.UnixMilli(), 0}, {at.UnixMilli() + 60e3, 1}}) {
			w.Errorf("got %s, %s, %v", got.labels, got.kind, got.points)
		}
		if want := fmt.Sprint(`{trace_id="00000000000000000000000000000007"} 0.003 `, at.UnixMilli()+1000); !slices.Equal(got.exemplars, []string{want}) {
			w.Errorf("exemplars are %q, want %q", got.exemplars, want)
		}
		if w.to.versions[v2] > 0 && got.start != at.UnixMilli() || w.to.find(calls)[0].kind != "counter " {
			w.Errorf("it starts at %d; calls are a %s", got.start, w.to.find(calls)[0].kind)
		}
		w.wantLogged(min(w.to.versions[v1], 1), "using version 1")
	})
}

// TestAnswers has a receiver answer the first request of version 2 in some way.
func TestAnswers(t *testing.T) {
	for _, c := range []struct {
		name, keys string
		status     int
		header     []string
		want       string // versions of the requests, with the seconds at which they come
		dropped    float64
	}{
		{"taken", "", 204, []string{writtenHeader, "1"}, "2@1", 0},
		{"version 1 by choice", "version: 1", 0, nil, "0@1", 0},
		{"415", "", 415, nil, "2@1 0@1", 0},
		{"400 of version 1", "", 400, nil, "2@1 0@1", 0},
		{"read as an empty message", "", 204, nil, "2@1 0@1", 0},
		{"version 2 by choice", "version: 2", 204, nil, "2@1", 1},
		{"nothing written", "", 204, []string{writtenHeader, "0"}, "2@1", 1},
		{"bad sample", "", 400, []string{writtenHeader, "0"}, "2@1", 1},
		{"bad exemplar", "", 400, []string{writtenHeader, "1"}, "2@1", 0},
		{"redirect", "", 307, []string{"Location", "http://receiver.example/login"}, "2@1", 1},
		{"busy", "", 429, []string{"Retry-After", "20"}, "2@1 2@21", 0},
		{"broken", "", 500, []string{"Retry-After", "Sat, 01 Jan 2000 00:00:09 GMT"}, "2@1 2@9", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, c.keys, func(w *world) {
				var got []string
				w.to = newReceiver(t, v1, v2)
				w.to.setAround(func(r *http.Request, do func() *http.Response) (*http.Response, error) {
					first := false
					w.change(func() {
						got = append(got, fmt.Sprintf("%.1s@%d", r.Header.Get(versionHeader), time.Now().Second()))
						first = len(got) == 1
					})
					if first && c.status > 0 {
						return answer(c.status, c.header...), nil
					}
					return do(), nil
				})
				p := w.start(nil)
				time.Sleep(time.Millisecond)
				p.record(tenant.Single, map[string]string{"__name__": "x"}, time.Now(), 1)
				time.Sleep(time.Minute)
				w.change(func() {
					if dropped := p.metric("dropped_samples_total"); strings.Join(got, " ") != c.want || dropped != c.dropped || p.metric("samples_total") != 1-dropped {
						t.Errorf("requests %q and %v dropped, want %q and %v", got, dropped, c.want, c.dropped)
					}
				})
			})
		})
	}
}

func TestTenants(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.multitenancy = true
		w.configure(`{name: some, endpoint: 'http://receiver.example/', tenants: [a, b], labels: {to: some}},
			{name: all, endpoint: 'http://receiver.example/', tenants: ["*"], labels: {to: all}, tenant_label: team, headers: {x-scope-orgid: ops}}`)
		var headers sync.Map
		w.to.setAround(func(r *http.Request, do func() *http.Response) (*http.Response, error) {
			headers.Store(r.Header.Get(tenant.Header), true)
			return do(), nil
		})
		p := w.start(nil)
		for i, id := range []tenant.ID{"a", "b", "b", "c", "c", "c"} {
			c := span("of "+string(id), time.Now().Add(time.Duration(i)))
			c.tenant = id
			w.add(c)
		}
		time.Sleep(10 * time.Minute) // until the first block
		must(t, w.store.Put(t.Context(), "c/manifest/root", nil))
		time.Sleep(2 * time.Minute)
		p.record("c", map[string]string{"__name__": "rule", "to": "its own"}, time.Now(), 1)
		time.Sleep(time.Minute)
		for i, id := range []string{"a", "b", "c"} {
			w.wantIncrease(float64(i+1), calls, `to="all"`, `team="`+id, "of "+id)
			w.wantIncrease(float64((i+1)%3), calls, `to="some"`, `tenant="`+id, "of "+id)
			if _, seen := headers.Load(id); seen != (id != "c") {
				t.Errorf("%s in the header: %v", id, seen)
			}
		}
		w.wantIncrease(9, calls)
		if _, seen := headers.Load("ops"); !seen || len(w.to.find(`"rule"`)) != 1 || len(w.to.find(`{__name__="rule", team="c", to="its own"}`)) != 1 {
			t.Errorf("the target's own header: %v; recorded: %v", seen, w.to.find(`"rule"`))
		}
	})
}

func TestRecordedSamplesWait(t *testing.T) {
	(*Writer)(nil).Record(t.Context(), tenant.Single, duty.Recorded{})
	inBubble(t, "", func(w *world) {
		w.to.setAround(away)
		p := w.start(nil)
		for i := range 50 {
			time.Sleep(time.Minute)
			p.record(tenant.Single, map[string]string{"__name__": "rule"}, time.Now(), float64(i))
		}
		large := map[string]string{"__name__": "large", "a": strings.Repeat("x", maxRecordedBytes)}
		p.record(tenant.Single, large, time.Now(), 0)
		w.to.setAround(nil)
		time.Sleep(time.Minute)
		if got := w.to.find(); len(got) != 1 || len(got[0].points) != 50 || p.metric("dropped_samples_total") != 1 {
			t.Errorf("%d series arrive, and %v samples are dropped", len(got), p.metric("dropped_samples_total"))
		}
	})
}

func TestFileIsFollowed(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.to.setAround(func(r *http.Request, do func() *http.Response) (*http.Response, error) {
			if r.URL.Path != "/mended" {
				return away(r, do)
			}
			return do(), nil
		})
		p := w.start(nil)
		step := func(targets string, stale, spans float64) {
			t.Helper()
			w.configure(targets)
			w.add(span("op", time.Now()))
			time.Sleep(3 * time.Minute)
			if w.wantIncrease(spans, calls); p.metric("stale_file") != stale {
				t.Errorf("stale_file is not %v", stale)
			}
		}
		step("{name: main, endpoint: 'http://receiver.example/wrong'}", 0, 0)
		step("{name: main, endpoint: 'http://receiver.example/mended'}", 0, 2)
		step("{name: main}", 1, 3)
		step("", 0, 3)
		step("{name: main, endpoint: 'http://receiver.example/mended'}", 0, 5)
		w.wantLogged(1, "keeping the previous ones")
	})
}

func TestTLSAndLogins(t *testing.T) {
	dir, to := t.TempDir(), newReceiver(t, v2)
	var login string
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		login = fmt.Sprint(len(r.TLS.PeerCertificates), " ", r.Header.Get("Authorization"), " ", r.Header.Get("X-Key"))
		to.handler.ServeHTTP(w, r)
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	must(t, err)
	for name, content := range map[string][]byte{
		"cert.pem": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		"key.pem":  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"secret":   []byte("\ufeffb\r\n"),
	} {
		must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	for keys, want := range map[string]string{
		"tls: {ca_file: cert.pem}, basic_auth: {username: a, password_file: secret}":                                       "0 Basic YTpi ",
		"tls: {ca_file: cert.pem}, basic_auth: {username: a, password: b}":                                                 "0 Basic YTpi ",
		"tls: {ca_file: cert.pem, cert_file: cert.pem, key_file: key.pem}, bearer_token_file: secret, headers: {x-key: k}": "1 Bearer b k",
		"tls: {ca_file: cert.pem, server_name: other.test}":                                                                "not other.test",
		"": "unknown authority",
	} {
		file := filepath.Join(dir, "targets.yaml")
		must(t, os.WriteFile(file, []byte("\ufefftargets:\r\n- {name: a, endpoint: '"+server.URL+"', "+keys+"}\r\n"), 0o600))
		targets, err := Read(file, false)
		must(t, err)
		c, err := newClient(targets[0], &Options{})
		must(t, err)
		if err := c.write(t.Context(), tenant.Single, []sample{{labels: []label{{"__name__", "x"}}, at: time.Now().UnixMilli()}}); err != nil {
			login = err.Error()
		}
		if !strings.Contains(login, want) {
			t.Errorf("%s: %q, want %q", keys, login, want)
		}
	}
}

func TestMistakesInTheFile(t *testing.T) {
	const ok = "name: a, endpoint: 'https://h/', tenants: [t], "
	for doc, want := range map[string]string{
		"name: a/b": "name: want",
		"name: a, endpoint: 'u:hidden@prometheus:9090'":         "want the whole URL",
		"name: a, endpoint: 'http://h/', tls: {ca_file: x}":     "write https://",
		"name: a, endpoint: 'http://h/'":                        `or ["*"] for all`,
		"name: a, endpoint: 'http://h/', tenants: [a|b]":        "not permitted",
		"name: a, url: 'http://h/'":                             "unknown key targets[0].url",
		ok + "}, {name: A, endpoint: 'http://h/', tenants: [t]": "is listed twice",
		ok + "version: 3":                                             "want 2 or 1",
		ok + "max_series: 250001":                                     "want 1 to 250000",
		ok + "histograms: exponential":                                "want classic, native or both",
		ok + "name_label: name":                                       "want span_name, operation or both",
		ok + "name_label: both, labels: {operation: x}":               "already a label",
		ok + "timeout: 1ms":                                           "want 1s to 10m",
		ok + "labels: {k8s.cluster: x}":                               "want letters",
		ok + "labels: {__name__: x}":                                  "want letters",
		ok + "labels: {service: x}":                                   "already a label",
		ok + "labels: {tenant: x}":                                    "set tenant_label",
		ok + "headers: {content-type: x}":                             "belongs to the protocol",
		ok + `headers: {a: "hidden\nb: c"}`:                           "HTTP does not allow",
		ok + "headers: {authorization: x}, basic_auth: {username: a}": "set twice",
		ok + "bearer_token_file: none":                                "bearer_token_file: open",
		ok + "tls: {ca_file: targets.yaml}":                           "has no certificate",
		ok + "tls: {cert_file: targets.yaml}":                         "with tls.key_file",
	} {
		file := filepath.Join(t.TempDir(), "targets.yaml")
		must(t, os.WriteFile(file, []byte("targets: [{"+doc+"}]"), 0o600))
		if _, err := Read(file, true); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: %v, want %q", doc, err, want)
		}
	}
	if _, err := New(Config{Interval: 7 * time.Second}, Options{}); err == nil {
		t.Error("an interval of 7 s is taken")
	}
}
