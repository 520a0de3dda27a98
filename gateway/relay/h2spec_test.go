package relay

import (
	"encoding/xml"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// tolerated are the cases of h2spec that fail, by the section and the number there, with the
// reason.
var tolerated = map[string]string{
	"generic/2 2": noData, "generic/2 3": noData,
	"http2/5.3.1 1": priority, "http2/5.3.1 2": priority,
	"http2/6.9.1 2": window, "http2/6.9.1 3": window,
	"http2/8.1.2.2 2": header, "http2/8.1.2.6 1": header, "http2/8.1.2.6 2": header,
}

const (
	noData   = "h2spec waits for data, and the server answers what is no call of gRPC with headers alone"
	priority = "priorities are not read"
	window   = "what a client takes is between it and the server, and grpc-go lets this pass"
	header   = "gRPC has messages with their own length, and these headers are not read"
)

// TestH2Spec has h2spec, which CLEW_H2SPEC names, speak to a relay.
func TestH2Spec(t *testing.T) {
	effort.Require(t, effort.Soak)
	effort.NoCache()
	program := os.Getenv("CLEW_H2SPEC")
	if program == "" {
		t.Fatal("set CLEW_H2SPEC=path/of/h2spec")
	}
	to := echo(t)
	_, at := open(t, func() string { return to })
	host, port, err := net.SplitHostPort(at)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "report.xml")
	out, ended := exec.CommandContext(t.Context(), program, "--host", host, "--port", port, "--timeout", "3", "--junit-report", file).CombinedOutput()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v, %v: %s", ended, err, out)
	}
	var report struct {
		Suites []struct {
			Package string `xml:"package,attr"`
			Cases   []struct {
				Name    string  `xml:"classname,attr"`
				Error   *string `xml:"error"`
				Failure *string `xml:"failure"`
			} `xml:"testcase"`
		} `xml:"testsuite"`
	}
	if err := xml.Unmarshal(b, &report); err != nil {
		t.Fatal(err)
	}
	cases := 0
	for _, suite := range report.Suites {
		for i, c := range suite.Cases {
			cases++
			if id := fmt.Sprintf("%s %d", suite.Package, i+1); (c.Error != nil || c.Failure != nil) && tolerated[id] == "" {
				t.Errorf("%s: %s", id, c.Name)
			}
		}
	}
	if cases < 140 {
		t.Errorf("%d cases have run", cases)
	}
}
