package sql

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// trino is a Trino server with one Hive catalog on local files.
type trino struct {
	*testing.T
	url string
}

func startTrino(t *testing.T) *trino {
	launcher, err := installed("trino", "trino-server")
	if err != nil {
		t.Fatalf("%v: integration/trino.sh installs it", err)
	}
	prefix := filepath.Join(must(filepath.EvalSymlinks(launcher)), "../..")
	home, dir := filepath.Join(prefix, "opt/trino-server"), t.TempDir()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	tr, port := &trino{t, "http://" + listener.Addr().String()}, listener.Addr().(*net.TCPAddr).Port
	listener.Close()
	err = errors.Join(
		os.MkdirAll(filepath.Join(dir, "etc/catalog"), 0o755),
		os.Mkdir(filepath.Join(dir, "plugin"), 0o755),
		os.Symlink(filepath.Join(home, "plugin/hive"), filepath.Join(dir, "plugin/hive")), // each plugin takes time to load
		os.WriteFile(filepath.Join(dir, "etc/config.properties"), fmt.Appendf(nil, `coordinator=true
node.environment=test
node.bind-ip=127.0.0.1
node.internal-address=127.0.0.1
http-server.http.port=%d
discovery.uri=%s
`, port, tr.url), 0o600),
		os.WriteFile(filepath.Join(dir, "etc/catalog/hive.properties"), fmt.Appendf(nil, `connector.name=hive
hive.metastore=file
hive.metastore.catalog.dir=file://%s/metastore
`, dir), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	log := must(os.Create(filepath.Join(dir, "log")))
	// The launcher would need Python.
	cmd := exec.Command(filepath.Join(prefix, "bin/java"), "-Xmx768m", "-XX:+UseG1GC", "-XX:TieredStopAtLevel=1", "-Duser.timezone=UTC",
		"-Djdk.attach.allowAttachSelf=true", "-Dconfig=etc/config.properties", "-cp", filepath.Join(home, "lib/*"), "io.trino.server.TrinoServer")
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }() // it is killed, so it always fails
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		<-ended
		log.Close()
	})
	for deadline := time.After(10 * time.Minute); ; {
		text := string(must(os.ReadFile(log.Name())))
		if strings.Contains(text, "SERVER STARTED") {
			return tr
		}
		select {
		case <-time.After(time.Second):
			continue
		case <-ended:
			text = string(must(os.ReadFile(log.Name())))
		case <-deadline:
		}
		t.Fatalf("Trino has not started:\n%s", text[max(0, len(text)-5000):])
	}
}

// query runs statements, and returns their rows as lines of values that are separated by "|".
func (tr *trino) query(statements string) string {
	tr.Helper()
	var rows []string
	for statement := range strings.SplitSeq(strings.TrimRight(statements, ";\n"), ";") {
		for method, url, body := http.MethodPost, tr.url+"/v1/statement", statement; url != ""; method, body = http.MethodGet, "" {
			request := must(http.NewRequestWithContext(tr.Context(), method, url, strings.NewReader(body)))
			request.Header = http.Header{"X-Trino-User": {"test"}, "X-Trino-Catalog": {"hive"}, "X-Trino-Schema": {"traces"}}
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				tr.Fatal(err)
			}
			var answer struct {
				NextURI string
				Data    [][]json.RawMessage
				Error   struct{ Message string }
			}
			err = json.NewDecoder(response.Body).Decode(&answer)
			if response.Body.Close(); err != nil || answer.Error.Message != "" {
				tr.Fatalf("%s: %s, %v: %s", statement, response.Status, err, answer.Error.Message)
			}
			for _, row := range answer.Data {
				var values []string
				for _, v := range row {
					values = append(values, strings.Trim(string(v), `"`))
				}
				rows = append(rows, strings.Join(values, "|"))
			}
			url = answer.NextURI
		}
	}
	return strings.Join(rows, "\n")
}

// TestTrino declares exports with the statements of the manual, and compares their counts with TraceQL's.
func TestTrino(t *testing.T) {
	effort.Require(t, effort.Soak)
	r, tr, tables := newSite(t).start(), startTrino(t), 0
	tr.query("CREATE SCHEMA traces")
	declare := func(query string) string {
		tables++
		name, dir := fmt.Sprint("spans_", tables), r.export("--query", query, "--end", r.end())
		tr.query(strings.NewReplacer("TABLE spans", "TABLE "+name, "'spans'", "'"+name+"'", "s3://BUCKET/last-day", "file://"+dir).Replace(documented(t, "export.md", "Query the tables")[0]))
		return name
	}
	const counts = "SELECT count(*), coalesce(sum(weight), 0) FROM "
	r.history(func(when string, spans int) {
		all := declare("{}")
		for search, query := range map[string]string{
			`{}`:                               counts + all,
			`{ status = error }`:               counts + all + ` WHERE status = 'error'`,
			`{ span.customer.id = "acme" }`:    counts + all + ` WHERE json_extract_scalar(attributes, '$["customer.id"]') = 'acme'`,
			`{ name = "POST /checkout" } > {}`: counts + declare(`{ name = "POST /checkout" } > {}`),
		} {
			if got, want := tr.query(query), r.counts(search); got != want {
				t.Errorf("%s: Trino counts %s, and TraceQL %s: %s", when, got, want, search)
			}
		}
		want := fmt.Sprintf("%d|%[1]d|2", spans)
		if got := tr.query(`SELECT count_if(date_format(start_time, '%Y-%m-%d-%H') = start_hour),
			count_if(to_unixtime(date_trunc('second', start_time)) = start_unix_nano / 1000000000), count(DISTINCT start_hour) FROM ` + all); got != want {
			t.Errorf("%s: spans with the right hour and time, and hours: %s, want %s", when, got, want)
		}
	})
	if got := tr.query("SELECT count(*) FROM " + declare(`{ name = "none" }`)); got != "0" {
		t.Errorf("an empty export has %s spans", got)
	}
}
