package errorkind

import (
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/rollups/naming"
)

func TestLocalPeersHaveTheNamesOfTheGraph(t *testing.T) {
	for _, c := range []struct {
		want, condition string
		callee          Callee
	}{
		{"localhost:34040", "34040", Callee{naming.Address: "localhost", naming.Port: "34040"}},
		{"localhost:34041", "34041", Callee{naming.URLHost: "127.0.0.1:34041"}},
		{"postgresql:34032/shop", `"shop"`, Callee{naming.Address: "127.0.0.1", naming.Port: "34032", naming.DatabaseSystem: "postgresql", naming.Database: "shop"}},
		{"postgresql/shop", `"shop"`, Callee{naming.Address: "localhost:5432", naming.DatabaseSystem: "postgresql", naming.Database: "shop"}},
		{"redis:6380", `"redis"`, Callee{naming.Address: "::1", naming.Port: "6380", naming.DatabaseSystem: "redis", naming.Database: "0"}},
	} {
		w := new(Classifier).Worker()
		classes := func(callee Callee) []*Class {
			s := &Span{Kind: ptrace.SpanKindClient, StatusMessage: "timed out", Callee: callee}
			return []*Class{w.OfFailure(s), w.OfException(s, &Exception{Type: "Timeout", Message: "too late"})}
		}
		for _, k := range classes(c.callee) {
			if k.Peer != c.want || !strings.Contains(k.peerIs, c.condition) {
				t.Errorf("%s: the peer is %q by %s", c.want, k.Peer, k.peerIs)
			}
		}
	}
}

func TestLocalPortsInMessages(t *testing.T) {
	for message, want := range map[string]string{
		"connect ECONNREFUSED 127.0.0.1:34030":                                       "localhost:34030",
		"dial tcp [::1]:34031: connect: connection refused":                          "localhost:34031",
		`connection to server at "127.0.0.1", port 34032 failed: Connection refused`: "localhost:34032",
		"write tcp 127.0.0.1:34020->127.0.0.1:51234: write: broken pipe":             "",
		"connect ECONNREFUSED 10.0.0.7:34030":                                        "",
	} {
		if k := kindOf("E", message, ""); k.Peer != want {
			t.Errorf("%q has the peer %q, want %q", message, k.Peer, want)
		}
	}
}

func TestNumberAsTheType(t *testing.T) {
	const message = "The operation was aborted due to timeout"
	k := kindOf("23", message, "TimeoutError: "+message)
	if k.Type != "TimeoutError (23)" || k.ID() != kindOf("23", message, "").ID() || strings.Contains(k.WhereLogged(), "TimeoutError") {
		t.Errorf("the type is %q, and its records are %s", k.Type, k.WhereLogged())
	}
}
