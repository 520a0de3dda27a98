package deletions

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

type lab struct {
	*testing.T
	*API
	store *backendtest.Memory
	log   strings.Builder
	// notified is called in place of the queriers. It may be nil.
	notified func()
}

func newLab(t *testing.T) *lab {
	l, cfg := &lab{T: t, store: new(backendtest.Memory)}, deletion.DefaultConfig()
	cfg.Enabled = true
	l.API = New(cfg, Options{Store: func() (backend.Store, error) { return l.store, nil }, Multitenancy: true, Logger: slog.New(slog.NewTextHandler(&l.log, nil)),
		Notify: func(tenant.ID) {
			if l.notified != nil {
				l.notified()
			}
		}})
	return l
}

// send sends a request of tenant a, unless the headers name another.
func (l *lab) send(method, path, body string, headers ...string) (int, string) {
	r, w := httptest.NewRequest(method, Path+path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set(tenant.Header, "a")
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	l.Mount(http.NotFoundHandler()).ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func (l *lab) submit(body string, headers ...string) (Receipt, *deletion.Record) {
	l.Helper()
	var r Receipt
	code, text := l.send("POST", "?wait=0s", body, headers...)
	if err := json.Unmarshal([]byte(text), &r); err != nil || code != http.StatusAccepted {
		l.Fatalf("%s: %d %s", body, code, text)
	}
	return r, l.record(r.ID)
}

func (l *lab) record(id string) *deletion.Record {
	l.Helper()
	r, err := deletion.Get(l.Context(), l.store, "a", ulid.MustParse(id))
	if err != nil {
		l.Fatal(err)
	}
	return r
}

func (l *lab) change(id ulid.ULID, change func(*deletion.Record)) {
	if _, err := deletion.Update(l.Context(), l.store, "a", id, func(r *deletion.Record) error { change(r); return nil }); err != nil {
		l.Error(err)
	}
}

func (l *lab) expectEmptyStore() {
	l.Helper()
	if err := l.store.List(l.Context(), "", func(o backend.Object) error { return errors.New(o.Key) }); err != nil {
		l.Errorf("a refused request has stored %v", err)
	}
}

func TestBadRequestsDeleteNothing(t *testing.T) {
	l := newLab(t)
	for body, want := range map[string]string{
		``:                                    "want JSON",
		`[]`:                                  "want JSON",
		`{}`:                                  "exactly one way",
		`null`:                                "not a JSON object",
		`{"traceIds": []}`:                    "is empty",
		`{"all": false}`:                      "exactly one way",
		`{"all": true, "traceIds": ["1"]}`:    "exactly one way",
		`{"all": true, "dry_run": true}`:      `unknown field \"dry_run\"`,
		`{"all": true, "dryRun": "yes"}`:      "dryRun",
		`{"all": true} {"dryRun": true}`:      "more after the first value",
		`{"all": true, "end": "now-1d"}`:      "applies only to a query",
		`{"all": true, "attribute": ""}`:      "attribute",
		`{"all": true, "attribute": "a=b"}`:   "name one key",
		`{"traceIds": ["1"], "start": 5}`:     "applies only to a query",
		`{"traceIds": ["1", "xyz"]}`:          "hexadecimal",
		`{"traceIds": [""]}`:                  "1 to 32",
		`{"traceIds": ["000"]}`:               "no trace has the ID 0",
		`{"query": " \n"}`:                    "it is empty",
		`{"query": "{ .a = \"hunter2\" "}`:    "column",
		`{"query": "{ .a =~ \"hunter2(\" }"}`: "query: ",
		`{"query": "{ status = 1 + \"a\" }"}`: "query: ",
		`{"query": "{ .a = 1 } | rate()"}`:    "metrics query",
		`{"query": "{}"}`:                     "selects every trace",
		`{"query": "{ true } | select(.a)"}`:  "selects every trace",
		`{"query": "({ })", "start": 0}`:      "the time 0",
		`{"query": "{ .a = 1 } | order by duration limit 3"}`:                  "order by",
		`{"query": "{ .a = 1 } with (sample = 0.1)"}`:                          "hints",
		`{"query": "{ .a = 1 }", "start": ""}`:                                 "start or end is empty",
		`{"query": "{ .a = 1 }", "start": "yesterday"}`:                        "start: ",
		`{"query": "{ .a = 1 }", "start": 20260102}`:                           "start: ",
		`{"query": "{ .a = 1 }", "start": "2026"}`:                             "start: ",
		`{"query": "{ .a = 1 }", "start": -5}`:                                 "start: ",
		`{"query": "{ .a = 1 }", "end": "now+1h"}`:                             "end: ",
		`{"query": "{ .a = 1 }", "end": 0}`:                                    "the time 0",
		`{"query": "{ .a = 1 }", "start": "now", "end": "now-1h"}`:             "end must be after start",
		`{"all": true, "reason": "` + strings.Repeat("x", 2000) + `"}`:         "at most 1024 bytes",
		`{"traceIds": ["1"` + strings.Repeat(`,"1"`, MaxTraceIDs) + `]}`:       "at most 100000",
		`{"query": "{ .a = \"` + strings.Repeat("x", maxQueryBytes) + `\" }"}`: "at most 131072",
	} {
		if code, text := l.send("POST", "?wait=0s", body); code != http.StatusBadRequest || !strings.Contains(text, want) {
			t.Errorf("%.80s: %d %.300s, want %q", body, code, text, want)
		}
	}
	const all = `{"all": true}`
	for _, c := range []struct {
		path, body string
		headers    []string
		code       int
	}{
		{"?dryRun=true", all, nil, 400},
		{"?wait=0s&dryRun=true", all, nil, 400},
		{"?wait=0s;dryRun=true", all, nil, 400},
		{"?wait=1h", all, nil, 400},
		{"", strings.Repeat(" ", maxBodyBytes) + all, nil, 413},
		{"", all, []string{tenant.Header, ""}, 401},
		{"", all, []string{tenant.Header, "a|b"}, 400},
		{"", all, []string{tenant.Header, "../b"}, 400},
		{"", all, []string{tenant.NamespacesHeader, "shop"}, 403},
		{"", all, []string{tenant.NamespacesHeader, ""}, 403},
	} {
		if code, text := l.send("POST", c.path, c.body, c.headers...); code != c.code {
			t.Errorf("%s %v: %d %s", c.path, c.headers, code, text)
		}
	}
	l.o.Multitenancy = false
	if code, text := l.send("POST", "", all); code != http.StatusBadRequest || !strings.Contains(text, "multitenancy is off") {
		t.Errorf("all of one tenant, without multitenancy: %d %s", code, text)
	}
	l.o.Multitenancy = true
	l.cfg = deletion.DefaultConfig()
	if code, text := l.send("POST", "", all); code != http.StatusForbidden || !strings.Contains(text, "deletion.enabled") {
		t.Errorf("by default: %d %s", code, text)
	}
	if l.expectEmptyStore(); l.log.Len() > 0 {
		t.Errorf("logged: %s", l.log.String())
	}
}

func TestParseTime(t *testing.T) {
	day := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	for _, text := range []string{"2026-01-02", "2026-01-02T00:00:00Z", "2026-01-02 01:00:00+01:00", "2026-01-02 00:00:00 UTC", "2026-01-02 01:00 +01:00",
		" 1767312000", "1767312000000", "1767312000.0", "now-36h", "NOW-1d12h"} {
		if got, err := ParseTime(text, day.Add(36*time.Hour)); err != nil || got != uint64(day.UnixNano()) {
			t.Errorf("%q: %d, %v", text, got, err)
		}
	}
	if _, err := ParseTime("2026-01-02 16:00", day); err == nil || !strings.Contains(err.Error(), "2026-01-02T16:00:00Z (UTC) or local time") {
		t.Errorf("a time without a zone: %v", err)
	}
}

func TestReceipts(t *testing.T) {
	l := newLab(t)
	first, stored := l.submit("\ufeff"+`{"query": "{.password=\"hunter2\"}", "start": "2026-01-02", "now": true, "reason": "hunter2\nleaked", "user": "eve"}`, tenant.AccountHeader, `{"user":"ann"}`)
	if first.User != "ann" || first.Reason != "*** leaked" || first.Start != 1767312000000 || !first.Now || first.Deadline-first.Created != 24*3600_000 || !strings.Contains(stored.Query, "hunter2") {
		t.Errorf("%+v", first)
	}
	dry, _ := l.submit(`{"query": "{ .password = ` + "`hunter2`" + ` }\r\n", "dryRun": true, "user": "eve"}`)
	other, _ := l.submit(`{"query": "{ .password = \"hunter3\" }", "dryRun": true}`)
	if dry.QueryHash != first.QueryHash || other.QueryHash == first.QueryHash || dry.User != "eve (not authenticated, from 192.0.2.1)" {
		t.Errorf("the same query, written differently: %+v; another: %+v", dry, other)
	}
	byID, _ := l.submit(`{"traceIds": ["AB", " 0xab ", "00000000-0000-0000-0000-0000000000ab", "1"]}`)
	if !slices.Equal(byID.TraceIDs, []string{trace.ID{15: 1}.String(), trace.ID{15: 0xab}.String()}) {
		t.Errorf("%+v", byID)
	}
	ids := make([]string, 3000)
	for n := range ids {
		ids[n] = fmt.Sprintf(`"%x"`, n+1)
	}
	many, _ := l.submit(`{"traceIds": [` + strings.Join(ids, ",") + `]}`)
	redaction, record := l.submit(`{"all": true, "attribute": "password"}`)
	if many.Requested != 3000 || record.DeletesTenant() || record.StartedBefore == 0 || redaction.Attribute != ".password" {
		t.Errorf("%+v, %+v", many, record)
	}

	var listed []string
	said := ""
	for page := (List{}); len(listed) == 0 || page.Next != ""; {
		_, text := l.send("GET", "?limit=3&before="+page.Next, "")
		page, said = List{}, said+text
		if err := json.Unmarshal([]byte(text), &page); err != nil || len(page.Deletions) == 0 {
			t.Fatal(text)
		}
		for _, r := range page.Deletions {
			listed = append(listed, r.ID)
		}
	}
	if want := []string{redaction.ID, many.ID, byID.ID, first.ID}; !slices.Equal(listed, want) {
		t.Errorf("listed %v, want %v", listed, want)
	}
	_, text := l.send("GET", "/"+strings.ToLower(first.ID), "")
	if said += text + l.log.String(); strings.Contains(said, "hunter") || !strings.Contains(text, first.ID) {
		t.Errorf("the secret is in a response or the log: %s", said)
	}
	for _, c := range []struct {
		path    string
		headers []string
		code    int
	}{{"/" + first.ID, []string{tenant.Header, "b"}, 404}, {"/" + first.ID, []string{tenant.NamespacesHeader, "x"}, 403}, {"", []string{tenant.NamespacesHeader, "x"}, 403}, {"/..%2fkey", nil, 400}, {"?limit=0", nil, 400}} {
		if code, text := l.send("GET", c.path, "", c.headers...); code != c.code {
			t.Errorf("%+v: %d %s", c, code, text)
		}
	}
	if _, text := l.send("GET", "", "", tenant.Header, "b"); text != `{"deletions":[]}`+"\n" {
		t.Errorf("another tenant lists %s", text)
	}
}

func TestCancelAndNow(t *testing.T) {
	l := newLab(t)
	const body = `{"query": "{ .password = \"hunter2\" }"}`
	r, _ := l.submit(body)
	for range 2 {
		if code, text := l.send("POST", "/"+r.ID+"/cancel", ""); code != 200 || l.record(r.ID).State != deletion.Canceled || l.record(r.ID).Query != "" {
			t.Errorf("cancel: %d %s", code, text)
		}
	}
	r, stored := l.submit(body)
	l.change(stored.ID, func(r *deletion.Record) { r.Match.Committing = true })
	if code, text := l.send("POST", "/"+r.ID+"/cancel", ""); code != http.StatusConflict {
		t.Errorf("cancel after the tombstone: %d %s", code, text)
	}
	if code, text := l.send("POST", "/"+r.ID+"/now", ""); code/100 != 2 || !l.record(r.ID).Now {
		t.Errorf("now: %d %s", code, text)
	}
	if !ReceiptOf(stored, time.Now().Add(25*time.Hour)).Overdue || ReceiptOf(stored, time.Now()).Overdue {
		t.Error("a deletion is overdue after its deadline, and not before")
	}
}

func TestWaitingRequestsAreLimited(t *testing.T) {
	l := newLab(t)
	for range maxUnmatched {
		l.submit(`{"traceIds": ["1"]}`)
	}
	if code, text := l.send("POST", "?wait=0s", `{"traceIds": ["1"]}`); code != http.StatusTooManyRequests {
		t.Errorf("%d %s", code, text)
	}
}

// message encodes pairs of a field number and a string or a number.
func message(fields ...any) (b []byte) {
	for pair := range slices.Chunk(fields, 2) {
		switch num := protowire.Number(pair[0].(int)); v := pair[1].(type) {
		case string:
			b = protowire.AppendString(protowire.AppendTag(b, num, protowire.BytesType), v)
		case int:
			b = protowire.AppendVarint(protowire.AppendTag(b, num, protowire.VarintType), uint64(v))
		}
	}
	return b
}

func TestSubmitRedaction(t *testing.T) {
	l, socket := newLab(t), bufconn.Listen(1<<20)
	l.notified = func() {
		ids, _ := deletion.Unmatched(t.Context(), l.store, "a")
		l.change(ids[len(ids)-1], func(r *deletion.Record) { r.State = deletion.Purging })
	}
	server := l.RegisterTempo(frontend.NewGRPCServer(frontend.DefaultConfig()))
	go func() { _ = server.Serve(socket) }() // it ends with Stop
	defer server.Stop()
	conn, err := grpc.NewClient("passthrough:///in-memory", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return socket.DialContext(ctx) }), grpc.WithDefaultCallOptions(grpc.ForceCodecV2(frontend.Codec{})))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	call := func(request []byte, md ...string) (response []byte, err error) {
		err = conn.Invoke(metadata.AppendToOutgoingContext(t.Context(), md...), "/tempopb.BackendScheduler/SubmitRedaction", request, &response)
		return response, err
	}
	id, query, a := strings.Repeat("\x01", 16), string(message(1, `{ span.a = "b" }`)), []string{"x-scope-orgid", "a"}
	for name, request := range map[string][]byte{
		"nothing":           nil,
		"IDs and a query":   message(2, id, 3, query),
		"IDs and no query":  message(2, id, 3, ""),
		"IDs and a window":  message(2, id, 5, int(1e18), 6, int(2e18)),
		"a long ID":         message(2, id+"x"),
		"a bad query":       message(3, string(message(1, "{"))),
		"a reversed window": message(3, query, 5, int(2e18), 6, int(1e18)),
		"a negative time":   message(3, query, 5, -1),
		"an unknown mode":   message(2, id, 4, 2),
		"an unknown field":  message(3, query, 7, 1),
		"another tenant":    message(1, "b", 2, id),
		"no protobuf":       []byte("\x12\x20"),
	} {
		if _, err := call(request, a...); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := call(message(1, "a", 2, id)); status.Code(err) != codes.Unauthenticated {
		t.Errorf("without a tenant in the metadata: %v", err)
	}
	if _, err := call(message(2, id), append(a, "clew-namespaces", "x")...); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a namespace-restricted user: %v", err)
	}
	l.expectEmptyStore()

	accepted := func(request []byte) *deletion.Record {
		response, err := call(request, a...)
		if err != nil || len(response) != 30 || string(response) != string(message(1, string(response[2:28]), 2, 1)) {
			t.Fatalf("%q, %v", response, err)
		}
		return l.record(string(response[2:28]))
	}
	if r := accepted(message(1, "a", 2, id, 2, id[:8])); r.DryRun || len(r.Traces.Inline) != 2 || r.Traces.Inline[0].String() != "00000000000000000101010101010101" {
		t.Errorf("by ID: %+v", r)
	}
	if r := accepted(message(3, query, 4, 1, 5, 1767312000_000000001, 6, 1767312000_000000001)); !r.DryRun || !r.Overlap || r.Start != 1767312000_000000001 || r.End != r.Start+1 || r.Query != `{ span.a = "b" }` {
		t.Errorf("by query: %+v", r)
	}
	l.cfg.Enabled = false
	if _, err := call(message(2, id), a...); status.Code(err) != codes.PermissionDenied {
		t.Errorf("while disabled: %v", err)
	}
}

// TestDryRunWithWrongClock checks the time from which a dry run ages. It must be that of the later clock.
func TestDryRunWithWrongClock(t *testing.T) {
	for _, storeAhead := range []time.Duration{30 * 24 * time.Hour, -30 * 24 * time.Hour} {
		l := newLab(t)
		l.store.Now = func() time.Time { return time.Now().Add(storeAhead) }
		l.o.Clock = storeclock.New(l.store, storeclock.Options{})
		_, r := l.submit(`{"all": true, "dryRun": true}`)
		if ahead := time.Until(r.ID.Timestamp()); (ahead - max(storeAhead, 0)).Abs() > storeclock.MaxSkew {
			t.Errorf("the store is %v ahead, and the ID %v", storeAhead, ahead)
		}
	}
}
