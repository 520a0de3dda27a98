package main

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/cmd/internal/config"
)

// filedLine is a line of pino. Only the line has the IDs.
const filedLine = `{"level":50,"trace_id":"` + loggedTrace + `","span_id":"` + loggedSpan + `","msg":"charge failed",` +
	`"err":{"type":"TypeError","message":"card-7 is undefined","stack":"TypeError: card-7 is undefined\n    at charge (/app/pay.js:7:12)"}}`

// parsedError is the attribute that json_parser makes of the error in filedLine.
const parsedError = `{"key":"err","value":{"kvlistValue":{"values":[{"key":"type","value":{"stringValue":"TypeError"}},
	{"key":"message","value":{"stringValue":"card-7 is undefined"}},
	{"key":"stack","value":{"stringValue":"TypeError: card-7 is undefined\n    at charge (/app/pay.js:7:12)"}}]}}}`

// failWithLine sends a failed span, filedLine as the Collector reads it from a container's file, and an SDK's exception.
func (c logsClient) failWithLine(id, attributes string) {
	c.Helper()
	at := strconv.FormatInt(c.at, 10)
	ids := fmt.Sprintf(`"traceId":%q,"spanId":%q`, loggedTrace, loggedSpan)
	for path, body := range map[string]string{
		"/v1/traces": `{"resourceSpans":[{` + resourceIn("front") + `,"scopeSpans":[{"spans":[{` + ids + `,"name":"pay","kind":2,"status":{"code":2},
			"startTimeUnixNano":"` + at + `","endTimeUnixNano":"` + at + `"}]}]}]}`,
		"/v1/logs": `{"resourceLogs":[{"resource":{"attributes":[{"key":"k8s.namespace.name","value":{"stringValue":"front"}}]},
			"scopeLogs":[{"logRecords":[{"timeUnixNano":"` + at + `","body":{"stringValue":` + strconv.Quote(filedLine) + `},"attributes":[` + attributes + `]}]}]},
			{` + resourceIn("front") + `,"scopeLogs":[{"logRecords":[{` + ids + `,"timeUnixNano":"` + at + `","severityNumber":17,"body":{"stringValue":"of an SDK"},
			"attributes":[{"key":"exception.message","value":{"stringValue":"no stock"}}]}]}]}]}`,
	} {
		if code, answer := c.post(id, path, body); code != http.StatusOK {
			c.Fatalf("%s: %d %s", path, code, answer)
		}
	}
}

// hasErrors checks which texts the Errors page has for a user of some namespaces.
func (c logsClient) hasErrors(id, namespaces string, want map[string]bool) {
	c.Helper()
	url := fmt.Sprintf("http://%s/api/clew/errors?start=%d&end=%d", c.addr["ports.jaeger"], c.at/1e3-60e6, c.at/1e3+60e6)
	headers := []string{"X-Scope-OrgID", id}
	if namespaces != "" {
		headers = append(headers, "Clew-Namespaces", namespaces)
	}
	code, answer := send(c.T, http.MethodGet, url, "", headers...)
	for text, has := range want {
		if code != http.StatusOK || strings.Contains(answer, text) != has {
			c.Errorf("errors of %s for %q: want %q to be there: %t, in %d %.3000s", id, namespaces, text, has, code, answer)
		}
	}
}

func TestLineOfAContainerFile(t *testing.T) {
	cfg := recordsConfig(t)
	cfg.Frontend.MCP = true
	runFor(t, cfg, func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().Add(-2 * time.Minute).UnixNano()}
		for id, attributes := range map[string]string{"text": "", "parsed": parsedError} {
			c.failWithLine(id, attributes)
			if got := c.mcpTrace(id); !strings.Contains(got, `"log.body":"charge failed"`) || strings.Contains(got, "unknown-service") {
				t.Errorf("MCP has %s", got)
			}
			printed, err := clew(t, "trace", "--url", "http://"+addr["ports.jaeger"], "--tenant", id, loggedTrace)
			if err != nil || !strings.Contains(printed, "ERROR charge failed · TypeError: card-7 is undefined") {
				t.Errorf("the terminal has %s: %v", printed, err)
			}
			for namespaces, n := range map[string]int{"": 1, "front": 1, "bank": 0} {
				c.expect(id, namespaces, "ports.tempo", loggedPath, http.StatusOK,
					map[string]int{`{"stringValue":"charge failed"}`: n, "clew.log.line": n, "clew.log.service": 0, "unknown-service": 0})
				c.hasErrors(id, namespaces, map[string]bool{"TypeError": n > 0, "card-7 is undefined": n > 0, `"file":"pay.js"`: n > 0, "unknown-service": false})
			}
		}
	})
}

func TestRedactionRemovesCopiedExceptions(t *testing.T) {
	runFor(t, recordsConfig(t), func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().Add(-2 * time.Minute).UnixNano()}
		redact := func(id, attribute string) { c.delete(id, `{"all":true,"attribute":"`+attribute+`"}`) }
		c.failWithLine("block", "")
		flushAll(t, addr)
		c.failWithLine("live", "")
		c.failWithLine("parsed", parsedError)
		for id, attributes := range map[string][]string{"block": {"event.log.body"}, "live": {"event.log.body"}, "parsed": {"event.log.body", "span.err"}} {
			redact(id, "span.other")
			for _, attribute := range attributes {
				c.hasErrors(id, "", map[string]bool{"card-7": true})
				redact(id, attribute)
			}
			c.shows(id, map[string]int{"card-7": 0, "TypeError": 0, "no stock": 1})
			c.hasErrors(id, "", map[string]bool{"card-7": false, "TypeError": false, "no stock": true})
		}
	})
}

func TestNothingIsCopiedOutOfHiddenAttributes(t *testing.T) {
	for attributes, hide := range map[string]func(*config.Config){
		"": func(c *config.Config) { c.Limits.Ingest.DropAttributes = []string{"event.log.body"} },
		parsedError: func(c *config.Config) {
			c.Limits.HashKey = "secret"
			c.Limits.Ingest.HashAttributes = []string{"event.log.body", "span.err"}
		},
	} {
		cfg := recordsConfig(t)
		hide(cfg)
		runFor(t, cfg, func(addr map[string]string) {
			c := logsClient{t, addr, time.Now().UnixNano()}
			c.failWithLine("a", attributes)
			c.shows("a", map[string]int{"card-7": 0, "charge failed": 0, "no stock": 1, `"clew.log"`: 2})
		})
	}
}
