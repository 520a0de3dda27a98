package errorkind

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// TestPeersInMessages has spans without attributes, so only the message can tell peers apart.
func TestPeersInMessages(t *testing.T) {
	check := func(form string, same []string, other string) {
		t.Helper()
		fill := func(text string) string {
			host, port, _ := strings.Cut(text, " ")
			return strings.NewReplacer("HOST", host, "PORT", port).Replace(form)
		}
		w := new(Classifier).Worker()
		want := w.OfException(new(Span), &Exception{Type: "E", Message: fill(same[0])})
		for _, text := range append(same, other) {
			got := w.OfException(new(Span), &Exception{Type: "E", Message: fill(text)})
			if (got.ID == want.ID) != (text != other) || !holds(got.peerIs, fill(text)) {
				t.Errorf("%q has the peer %q and the message %q, and %q has %q and %q", fill(text), got.Peer, got.Message, fill(same[0]), want.Peer, want.Message)
			}
		}
	}
	for _, form := range []string{
		"connect ECONNREFUSED HOST:PORT", "connect ETIMEDOUT HOST:PORT", "connect ENETUNREACH HOST:PORT - Local (10.1.1.1:40312)",
		"finishConnect(..) failed: Connection refused: /HOST:PORT", "Failed to connect to /HOST:PORT",
		"HTTPConnectionPool(host='HOST', port=PORT): Read timed out.", "[Errno 111] Connect call failed ('HOST', PORT)",
		"Error 111 connecting to HOST:PORT. Connection refused.", `connection to server at "HOST", port PORT failed: timeout expired`,
		`Connection refused - connect(2) for "HOST" port PORT`,
	} {
		check(form, []string{"10.0.0.7 5432", "10.8.13.201 5432"}, "10.0.0.7 6379")
		check(form, []string{"fd00:0:0:0:0:0:ab:7 5432", "fd00:0:0:0:0:0:1:cafe 5432"}, "fd00:0:0:0:0:0:ab:7 6379")
	}
	for _, form := range []string{
		"dial tcp HOST:PORT: i/o timeout", "read tcp 10.1.1.1:40312->HOST:PORT: read: connection reset by peer",
		"Connection refused (HOST:PORT)", "Connect to HOST:PORT failed", "Failed to open TCP connection to HOST:PORT (execution expired)",
	} {
		check(form, []string{"10.0.0.7 25", "10.8.13.201 25"}, "10.0.0.7 443")
		check(form, []string{"[fd00::ab:7] 25", "[fd00:1::e] 25"}, "[fd00::ab:7] 443")
		check(form, []string{"localhost 25"}, "localhost 443")
		check(form, []string{"10.0.0.7 33001", "10.0.0.8 49152"}, "10.0.0.7 50051")
	}
	for _, form := range []string{
		"getaddrinfo ENOTFOUND HOST", "getaddrinfo EAI_AGAIN HOST", "HOST: Name or service not known", "Failed to resolve 'HOST'",
		"Cannot connect to host HOST:80 ssl:default", "dial tcp: lookup HOST on 10.96.0.10:53: no such host", "No such host is known. (HOST:443)",
		"Failed to open TCP connection to HOST:443 (getaddrinfo: Name or service not known)",
	} {
		check(form, []string{"db1.prod"}, "db2.prod")
		check(form, []string{"kafka-0.kafka", "kafka-11.kafka"}, "redis-0.redis")
	}
	for _, message := range []string{
		"write tcp 10.0.0.1:8080->10.0.0.2:20011: write: broken pipe", "connection from 10.0.0.2:20011 was closed", "user 10.0.0.2:80 is banned",
		"no connection for user42", "cannot resolve order 17",
	} {
		if k := kindOf("E", message, ""); k.Peer != "" {
			t.Errorf("%q has the peer %q", message, k.Peer)
		}
	}
}

func TestPeersInAttributes(t *testing.T) {
	for want, callees := range map[string][]Callee{
		"bank":           {{naming.PeerService: "bank", naming.Address: "proxy"}},
		"mail":           {{naming.Address: "mail"}, {naming.Address: "mail:40001"}, {naming.Address: "mail", naming.Port: "25"}},
		"api.auth0.com":  {{naming.URLHost: "api.auth0.com"}},
		"redis-6379":     {{naming.Address: "redis-6379", naming.NetworkAddress: "10.0.0.7"}, {naming.Address: "redis-6379", naming.NetworkAddress: "10.0.0.8"}},
		"mail:587":       {{naming.Address: "mail:587"}},
		"shop.Stock":     {{naming.NetworkAddress: "10.0.0.7", naming.RPCService: "shop.Stock"}, {naming.NetworkAddress: "fd00::7", naming.RPCService: "shop.Stock"}},
		"redis":          {{naming.NetworkAddress: "10.0.0.7", naming.Database: "0", naming.DatabaseSystem: "redis"}},
		"10.0.0.7:8080":  {{naming.Address: "10.0.0.7", naming.Port: "8080"}, {naming.Address: "10.0.0.7:8080", naming.DatabaseSystem: "redis"}},
		"[fd00::7]:8080": {{naming.Address: "fd00::7", naming.Port: "8080"}, {naming.Address: "[fd00::7]:8080"}},
		"10.0.0.7":       {{naming.Address: "10.0.0.7"}, {naming.Address: "10.0.0.7", naming.Port: "41000"}},
		"10.0.0.8":       {{naming.URLHost: "10.0.0.8"}},
		"10.0.0.9":       {{naming.NetworkAddress: "10.0.0.9"}},
		"localhost:3000": {{naming.Address: "127.0.0.1", naming.Port: "3000"}, {naming.Address: "::1", naming.Port: "3000"}},
		"":               {{}, {naming.Address: "localhost"}},
	} {
		first := OfFailure(&Span{Kind: ptrace.SpanKindClient, StatusMessage: "timed out", Callee: callees[0]})
		for _, c := range callees {
			if k := OfFailure(&Span{Kind: ptrace.SpanKindClient, StatusMessage: "timed out", Callee: c}); k != first || k.Peer != want {
				t.Errorf("%q: %q, want %q", c, k.Peer, want)
			}
			if k := OfFailure(&Span{Kind: ptrace.SpanKindServer, StatusMessage: "cannot connect", Callee: c}); k.Peer != "" {
				t.Errorf("a server has the peer %q", k.Peer)
			}
		}
	}
}

func TestPeersThatOnlyAProxyOrADataSourceNames(t *testing.T) {
	for _, c := range []struct {
		want, sent string
		by         naming.Attribute
		others     Callee
	}{
		{"cart.shop.svc", "outbound|80|v1|cart.shop.svc", naming.Upstream, Callee{naming.URLHost: "shop.example"}},
		{"db1", "jdbc:mysql://me:secret@db1:3306/shop", naming.DataSource, Callee{naming.DatabaseSystem: "mysql"}},
		{"orders", "orders", naming.DialectDatabase, Callee{}},
	} {
		s := &Span{Kind: ptrace.SpanKindClient, StatusMessage: "timed out", Callee: c.others}
		thrown := &Exception{Type: "Timeout", Message: "too late"}
		s.Callee[c.by] = CalleeValue(c.by, storage.Value{Type: storage.Text, Text: c.sent})
		for _, k := range []Kind{OfFailure(s), OfException(s, thrown)} {
			operand, _ := strconv.Unquote(k.peerIs[strings.IndexByte(k.peerIs, '"') : len(k.peerIs)-1])
			if k.Peer != c.want || !regexp.MustCompile("^(?:"+operand+")$").MatchString(c.sent) {
				t.Errorf("%s: the peer is %q by %s", c.sent, k.Peer, k.peerIs)
			}
		}
	}
}

func TestPeersWithTheSamePort(t *testing.T) {
	w := new(Classifier).Worker()
	peers := map[string]string{} // by ID
	for want, operations := range map[string][]string{
		"<*>:443 (Bank)":      {"Bank/Charge", "Bank/Refund"},
		"<*>:443 (mail.Mail)": {"/mail.Mail/Send"},
		"<*>:443 (parcels)":   {"GET /api/v2/parcels/{id}", "HTTP POST /{tenant}/parcels"},
		"<*>:443":             {"GET", "HTTP POST", "GET /{id}", ""},
	} {
		for pod, operation := range operations {
			message := fmt.Sprintf("dial tcp 10.0.0.%d:443: connect: connection refused", pod)
			c := w.OfException(&Span{Kind: ptrace.SpanKindClient, Operation: operation}, &Exception{Message: message})
			peers[c.ID] = c.Peer
			if c.Peer != want || c.PeerAddresses()[0] != "<*>:443" {
				t.Errorf("%q has the peer %q, want %q", operation, c.Peer, want)
			}
		}
	}
	if len(peers) != 4 {
		t.Errorf("groups: %v", peers)
	}
}

func TestPeerDividesGroupsButNotFamilies(t *testing.T) {
	for _, message := range []string{"", "timed out"} {
		without := OfFailure(&Span{StatusMessage: message})
		with := OfFailure(&Span{StatusMessage: message, Kind: ptrace.SpanKindClient, Callee: Callee{naming.Address: "bank"}})
		if with.ID() == without.ID() {
			t.Errorf("%q: the peer does not change the ID %s", message, with.ID())
		}
		if where := with.Family().Where(); strings.Contains(where, "bank") || strings.Contains(where, "statusMessage = nil") != (message == "") {
			t.Errorf("%q: the family is %s", message, where)
		}
	}
}
