package receivers

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/notify/alertmanager"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// startAlertmanager runs a real one that sends each alert alone to a webhook, and returns its URL.
func startAlertmanager(t *testing.T, webhook, externalURL string) string {
	program, err := exec.LookPath("prometheus-alertmanager")
	if err != nil {
		program, err = exec.LookPath("alertmanager")
	}
	if err != nil {
		t.Fatal("Alertmanager is not installed: run integration/prometheus.sh")
	}
	dir := t.TempDir()
	config := fmt.Sprintf("route: {receiver: team, group_by: ['...'], group_wait: 0s, group_interval: 1s}\nreceivers: [{name: team, webhook_configs: [{url: %q}]}]", webhook)
	must(t, os.WriteFile(filepath.Join(dir, "config.yaml"), []byte(config), 0o600))
	free, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	free.Close()
	cmd := exec.CommandContext(t.Context(), program, "--config.file="+filepath.Join(dir, "config.yaml"), "--storage.path="+dir,
		"--web.listen-address="+free.Addr().String(), "--cluster.listen-address=", "--web.external-url="+externalURL)
	must(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	return "http://" + free.Addr().String()
}

func TestWebhookOracle(t *testing.T) {
	effort.Require(t, effort.Full)
	bodies := make(chan []byte, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- body
	}))
	defer hook.Close()
	url, send := startAlertmanager(t, hook.URL, example().UI), recorder(t, "webhook")
	client, err := alertmanager.New(alertmanager.Config{Timeout: time.Minute})
	must(t, err)
	defer client.Close()

	odd := example()
	odd.Labels, odd.Annotations = map[string]string{"alertname": "A", "route": "GET \"/ü\" <!here>\n\\"}, nil
	for _, m := range []*Message{example(), odd} {
		m.StartsAt, m.Fingerprint = time.Now().Add(-time.Hour).Truncate(time.Millisecond).UTC(), Fingerprint(m.Labels)
		for _, resolved := range []bool{false, true} {
			if resolved {
				m.EndsAt = time.Now().Truncate(time.Millisecond).UTC()
			}
			alert := alertmanager.Alert{Labels: m.Labels, Annotations: m.Annotations, StartsAt: m.StartsAt, EndsAt: m.EndsAt, GeneratorURL: m.Link}
			testwait.NoError(t, "Alertmanager takes the alert", func() error { return client.Post(t.Context(), url, "", []alertmanager.Alert{alert}) })
			testwait.Until(t, "Alertmanager calls the webhook", func() bool { return len(bodies) > 0 })
			wantJSON(t, send(m), string(<-bodies))
		}
	}
}
