package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/setting"
)

// secretURLs have the secret "hush" in each place where a URL can have one. Some are invalid.
var secretURLs = []string{
	"http://clew:hush@127.0.0.1:1",
	"https://hush@127.0.0.1:1",
	"https://clew:" + strings.Repeat("hush", 30) + "@127.0.0.1:1",
	"http://clew:hush/ %#@127.0.0.1:1",
	"clew:hush@127.0.0.1:1",
	"https://127.0.0.1:1/?sv=1&sig=hush",
	"https://127.0.0.1:1/hook/hush0123456789ABCDEFGH",
}

// TestNoSettingPrintsSecretOfURL puts URLs into every key that takes text, so it covers future settings too.
func TestNoSettingPrintsSecretOfURL(t *testing.T) {
	c, meanings := new(config.Config), config.Meanings()
	for _, f := range setting.Fields(c) {
		if !strings.Contains(f.Type(), "string") && !strings.Contains(f.Type(), "secret") {
			continue
		}
		// Other keys are not meant for URLs, and their checks may quote them.
		holdsURL := strings.Contains(f.Key, "url") || strings.HasSuffix(f.Key, "endpoint") || strings.Contains(meanings[f.Key], "URL of")
		for _, address := range secretURLs {
			*c = config.Default()
			c.Storage.Backend = backendOf(f.Key)
			value := address
			if k := f.Value.Kind(); k == reflect.Slice || k == reflect.Map {
				value = asElement(f, fmt.Sprintf("%q", address))
			}
			_, err := conf.Set(c, f.Key+"="+value)
			printed := fmt.Sprint(err, conf.Text(f.Value))
			if holdsURL {
				printed += fmt.Sprint(string(conf.YAML(c, nil)), string(conf.JSON(c)), c.Validate(), c.HideSecrets([]string{f.Key + "=" + value}))
			}
			if at := strings.Index(printed, "hush"); at >= 0 {
				t.Errorf("%s=%s: …%s", f.Key, address, printed[max(0, at-100):at+4])
			}
		}
	}
}

// backendOf returns the backend with which a key is checked.
func backendOf(key string) string {
	for _, name := range []string{"s3", "azure", "gcs"} {
		if strings.HasPrefix(key, "storage."+name+".") {
			return name
		}
	}
	return "local"
}

func TestCommandsAndPagesHideSecretsOfURLs(t *testing.T) {
	args := []string{"--set", "storage.s3.proxy_url=" + secretURLs[0], "--set=storage.gcs.client.proxy_url=" + secretURLs[0], "--set", "storage.s3.secret_access_key=hush",
		"--set", "ruler.alertmanager.urls=['" + secretURLs[5] + "', '" + secretURLs[6] + "']", "--set", "limits.links.trace=['Logs http://127.0.0.1:1/?q=#{traceID}&token=hush']"}
	check := func(where, text string) {
		t.Helper()
		if strings.Contains(text, "hush") || !strings.Contains(text, "hidden") {
			t.Errorf("%s:\n%s", where, text)
		}
	}
	for _, command := range []string{"config", "config --output json", "run --verify-config"} {
		out, err := clew(t, append(strings.Fields(command), args...)...)
		check(command, fmt.Sprint(out, err))
	}
	printed, _ := clew(t, append([]string{"config"}, args[:2]...)...)
	if _, err := clew(t, "config", "--config", file(t, printed)); err == nil || !strings.Contains(err.Error(), "set the real secret") {
		t.Errorf("a printed configuration is read back: %v", err)
	}

	c, err := loadWith(args...)
	if err != nil {
		t.Fatal(err)
	}
	defer func(own []string) { os.Args = own }(os.Args)
	os.Args = append([]string{"clew"}, args...)
	c.DataDir, c.Ports, c.Ingester.Log.MinFreeBytes = t.TempDir(), config.Ports{}, 0
	runFor(t, c, func(addr map[string]string) {
		for _, page := range []string{"/status/config", "/status/config?format=yaml", "/status/config?format=json", "/debug/pprof/cmdline"} {
			_, body := fetch(t, "http://"+addr["ports.tempo"]+page)
			check(page, body)
		}
	})
}

// TestLogHidesSecretsOfURLs has the errors of HTTP clients, such as those of remote write, forwarding, alerts
// and authorization hooks.
func TestLogHidesSecretsOfURLs(t *testing.T) {
	var log lockedBuffer
	p, err := newProcess(testConfig(t), &log)
	if err != nil {
		t.Fatal(err)
	}
	const query = `{ .url = 'http://shop/?id=7' }`
	for _, address := range []string{secretURLs[0], secretURLs[1], secretURLs[5], secretURLs[6]} {
		failure := &url.Error{Op: http.MethodPost, URL: address, Err: errors.New("refused")}
		p.log.With("url", address).Warn(failure.Error(), "err", failure, "detail", failure.Error(), "query", query)
	}
	if text := log.String(); strings.Contains(text, "hush") || !strings.Contains(text, query) {
		t.Error(text)
	}
}

func TestErrorsOfFilesHideSecretsOfURLs(t *testing.T) {
	for _, address := range []string{"ftp://clew:hush@127.0.0.1:1", secretURLs[3], secretURLs[4]} {
		for key, text := range map[string]string{
			"distributor.forward_file": "targets: [{name: a, tenants: [a], endpoint: %q}]",
			"remote_write.file":        "targets: [{name: a, endpoint: %q}]",
			"gateway.tenants_file":     "tenants: [{name: a, id: a, oidc: {clientID: a, issuerURL: %q}}, {name: b, id: b, oidc: {clientID: a, issuerURL: 'http://127.0.0.1:1'}, opa: {url: %[1]q}}]",
		} {
			_, err := clew(t, "run", "--verify-config", "--set", "multitenancy=true", "--set", "gateway.rbac_file="+file(t, "roles: []"), "--set", key+"="+file(t, fmt.Sprintf(text, address)))
			if err == nil || !strings.Contains(err.Error(), "URL") || strings.Contains(err.Error(), "hush") {
				t.Errorf("%s with %s: %v", key, address, err)
			}
		}
	}
}

// TestFromTempoHidesSecretsInNotes checks the notes. The converted configuration needs its secrets.
func TestFromTempoHidesSecretsInNotes(t *testing.T) {
	out, notes, err := runFromTempo(t, "storage: {trace: {backend: s3, s3: {bucket: traces, endpoint: 'clew:hush@minio:9000', access_key: a, secret_key: 'b:c@d'}}}", "-")
	if err != nil || !strings.Contains(notes, "cannot be converted") || strings.Contains(notes, "hush") || !strings.Contains(out, "b:c@d") {
		t.Errorf("%v\n%s\n%s", err, notes, out)
	}
}
