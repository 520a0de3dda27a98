package main

import (
	"fmt"
	"strings"
	"testing"
)

// TestMCPOrigin sends the headers that browsers would, to every port that serves MCP.
func TestMCPOrigin(t *testing.T) {
	c := gatewayConfig(t)
	c.Frontend.MCPAllowedOrigins = []string{"HTTPS://App.example.com:443/", "https://*.tools.example.com"}
	c.AllowedHosts = []string{"clew.test"}
	withGateways(t, c, func(addr map[string]string) {
		const list = `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`
		for port, path := range map[string]string{"ports.tempo": "", "ports.jaeger": "/tempo", "ports.gateway": "/api/traces/v1/a/tempo", "remote": "/api/traces/v1/a/tempo"} {
			for _, r := range []struct {
				host, origin string
				want         int
			}{
				{"clew.test", "", 200},
				{"localhost:3200", "http://localhost:3200", 200},
				{"[::1]:3200", "http://[::1]:3200", 200},
				{"clew.test", "https://clew.test", 200},
				{"clew.test", "https://app.example.com", 200},
				{"clew.test", "https://a.tools.example.com", 200},
				{"localhost:3200", "http://other.test", 403},
				{"localhost:3200", "http://localhost:8000", 403},
				{"localhost:3200", "null", 403},
				{"clew.test", "http://app.example.com", 403},
				{"clew.test", "https://app.example.com.other.test", 403},
				{"clew.test", "https://app.example.com\r\nOrigin: https://other.test", 403},
			} {
				header := strings.Replace(readerHeaders, "clew.test", r.host, 1)
				if r.origin != "" {
					header += "Origin: " + r.origin + "\r\n"
				}
				code, body, err := sendWhole(addr[port], port == "remote", fmt.Sprintf(
					"POST %s/api/mcp HTTP/1.1\r\n%sAccept: application/json, text/event-stream\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", path, header, len(list), list))
				if code != r.want || strings.Contains(body, "frontend.mcp_allowed_origins") != (r.want == 403) {
					t.Errorf("%s, host %s, origin %q: %d %.200s %v, want %d", port, r.host, r.origin, code, body, err, r.want)
				}
			}
		}
		for origin, want := range map[string]int{"https://app.example.com": 204, "https://other.test": 403} {
			if code, body := send(t, "OPTIONS", "http://"+addr["ports.tempo"]+"/api/mcp", "", "Origin", origin, "Access-Control-Request-Method", "POST"); code != want {
				t.Errorf("preflight from %s: %d %s, want %d", origin, code, body, want)
			}
		}
	})
}
