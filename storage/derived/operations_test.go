package derived

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
)

type attrs = map[string]any

// spans collects spans, each in a trace of its own, and presents them as a batch.
type spans struct{ td ptrace.Traces }

func newSpans() *spans { return &spans{ptrace.NewTraces()} }

func (s *spans) add(t testing.TB, name string, attributes, resource attrs) ptrace.Span {
	rs := s.td.ResourceSpans().AppendEmpty()
	span, n := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty(), s.td.ResourceSpans().Len()
	span.SetName(name)
	span.SetTraceID([16]byte{13: byte(n >> 16), 14: byte(n >> 8), 15: byte(n)})
	span.SetSpanID([8]byte{1})
	span.SetStartTimestamp(1e18)
	span.Attributes().PutInt("place", int64(n-1))
	for key, v := range attributes {
		if err := span.Attributes().PutEmpty(key).FromRaw(v); err != nil {
			t.Fatal(err)
		}
	}
	if err := rs.Resource().Attributes().FromRaw(resource); err != nil {
		t.Fatal(err)
	}
	return span
}

// batch returns the spans, and for each row the index of its span.
func (s *spans) batch(t testing.TB) (b storage.Batch, places []int) {
	ctx := context.Background()
	raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(s.td)
	set := columns.New("test", columns.DefaultOptions())
	if err == nil {
		_, err = set.Append(raw, 1e18)
	}
	if err != nil {
		t.Fatal(err)
	}
	batches, err := set.Parts()[0].(storage.Scanner).Batches(ctx)
	if err != nil || len(batches) != 1 {
		t.Fatal(len(batches), err)
	}
	c, err := batches[0].Column(ctx, storage.Field{Of: storage.OfSpan, Key: "place"})
	if err != nil {
		t.Fatal(err)
	}
	for row := range batches[0].Rows() {
		places = append(places, int(c.Value(c.Number(row)).Num))
	}
	return batches[0], places
}

type example struct {
	name       string
	attributes attrs
	want       string
}

// check computes the operations of some spans one by one, and as a batch.
func check(t *testing.T, rules *Rules, examples []example) {
	t.Helper()
	all := newSpans()
	for _, e := range examples {
		if got := SpanOperation(rules, all.add(t, e.name, e.attributes, nil)); got != e.want {
			t.Errorf("%.200q %v:\n got %q\nwant %q", e.name, e.attributes, got, e.want)
		}
	}
	if t.Failed() {
		return
	}
	b, places := all.batch(t)
	c, err := Operations(NewContext(context.Background(), rules), b)
	if err != nil {
		t.Fatal(err)
	}
	for row, place := range places {
		if e, got := examples[place], c.Value(c.Number(row)).Text; got != e.want {
			t.Errorf("%.200q %v in a batch:\n got %q\nwant %q", e.name, e.attributes, got, e.want)
		}
	}
}

// examplesOf parses lines of the form NAME → OPERATION. A line without an arrow is its own operation.
func examplesOf(lines string) (out []example) {
	for line := range strings.SplitSeq(strings.TrimSpace(lines), "\n") {
		name, want, changes := strings.Cut(line, " → ")
		if !changes {
			want = name
		}
		out = append(out, example{name, nil, want})
	}
	return out
}

func TestGoodNamesStay(t *testing.T) {
	check(t, nil, examplesOf(`
GET
HTTP POST
GET /api/v2/users/{id}
GET /v1.0/me
GET /v1beta1/pods
GET /rest/api/2/issue
GET /1/classes/:className
GET /1.1/statuses/show.json
GET /users/:id?
GET /files/{name?}
GET ^articles/(?P<year>[0-9]{4})/$
POST /oauth2/token
POST /2fa/verify
S3.ListObjectsV2
s3.GetObject
EC2ToS3Backup
Route53.ChangeResourceRecordSets
X509Sha256Rsa2048
AWS_S3_GetObjectV2
HTTP_GET_XML_RPC_V2
k8s.io/api/core/v1.Pod
envoy.service.auth.v3.Authorization/Check
/grpc.health.v1.Health/Check
hash sha256
parseRFC3339 signEd25519
CFStringToString K8SJobUID BenchmarkIPv6Contains
verify ed25519 signature
SHA-256 digest
parse ISO8601 as UTF-8
HTTP/1.1 upgrade
TLS 1.3 handshake
release v1.22.3
base64 i18n log4j h264 e2e b2b 5xx
middleware - <anonymous>
load @nestjs/core
decade facade deadbeef
std::vector::add
chat gpt-4o-2024-08-06
chat claude-3-5-sonnet-20241022
embeddings text-embedding-3-small
is it done?
delete item from user's cart
SELECT shop.orders
pg.query:SELECT parse
SELECT u1_0.id FROM users u1_0 WHERE u1_0.id = $1 AND "a"."b" = "c"."d"
INSERT INTO t2 (a, b) VALUES ($1, $2) ON CONFLICT (a) DO UPDATE SET b = $3
SELECT a FROM b WHERE c IN (SELECT d FROM e)
Größe prüfen
`))
}

func TestIDsAreReplaced(t *testing.T) {
	check(t, nil, examplesOf(`
GET /users/7 → GET /users/{id}
GET /version/4711 → GET /version/{id}
GET /windows/12/rfc/2616 → GET /windows/{id}/rfc/{id}
GET /api/v2/users/12345/orders/6 → GET /api/v2/users/{id}/orders/{id}
GET /tenants/12345/users/:id → GET /tenants/{id}/users/:id
DELETE /carts/550e8400-e29b-41d4-a716-446655440000 → DELETE /carts/{id}
job_550E8400_E29B_41D4_A716_446655440000_done → job_{id}_done
user550e8400-e29b-41d4-a716-446655440000 → user{id}
GET /o/507f1f77bcf86cd799439011 → GET /o/{id}
GET /o/01ARZ3NDEKTSV4RRFFQ69G5FAV → GET /o/{id}
GET /o/V1StGXR8_Z5jdHi6B-myT → GET /o/{id}
charge cus_NffrFeUfNV2Hib → charge cus_{id}
GET /blobs/sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855 → GET /blobs/sha256:{id}
checkout 9fceb02 → checkout {id}
free 0x7ffd5e8c → free {id}
mail to jane.o'neil+news@mail.example.co.uk → mail to {id}
GET /users/jane%40example.com/inbox → GET /users/{id}/inbox
report 2026-01-15 → report {id}
report 2026-01-15T10:30:00.123+01:00 daily → report {id} daily
backup-20260115T103000Z.tar → backup-{id}.tar
GET /archive/2026/01/15 → GET /archive/{id}/{id}/{id}
dial 10.0.3.17:5432 → dial {id}
dial [2001:db8::8a2e:370:7334] → dial [{id}]
GET /search?q=shoes&page=2 → GET /search
GET https://shop.example/items/5?utm=/a/{b} → GET https://shop.example/items/{id}
GET /items/1,2,3,44 → GET /items/{id}
GET /files/my%20file%207 → GET /files/my%20file%20{id}
process order12345 → process order{id}
HGET cart:user:42 → HGET cart:user:{id}
订单123 → 订单{id}
chat room-17 → chat room-{id}
delete item 7 from cart → delete item {id} from cart
<other> → (other)
SELECT 1 → SELECT ?
SELECT * FROM users WHERE id = 42 AND name = 'O''Brien' LIMIT 10 → SELECT * FROM users WHERE id = ? AND name = ? LIMIT ?
select * from t where a=-1.5e-3 and b = "x" and c = N'y' and d = 'it\'s' → select * from t where a=? and b = ? and c = ? and d = ?
SELECT * FROM t WHERE p = 'C:\' AND q = 0xFF → SELECT * FROM t WHERE p = ? AND q = ?
SELECT * FROM t WHERE id IN (1) → SELECT * FROM t WHERE id IN (?)
SELECT * FROM t WHERE id IN (1, -2, 'a)', NULL) → SELECT * FROM t WHERE id IN (?)
SELECT * FROM t WHERE id IN (?,?,?) → SELECT * FROM t WHERE id IN (?)
SELECT * FROM t WHERE id IN ($1, $2) AND a = $3 → SELECT * FROM t WHERE id IN (?) AND a = ?
SELECT * FROM t WHERE (a, b) IN ((1, 2), (3, 4)) → SELECT * FROM t WHERE (a, b) IN (?)
SELECT * FROM t WHERE id = ANY(ARRAY[1,2,3]) → SELECT * FROM t WHERE id = ANY(ARRAY[?])
SELECT * FROM t WHERE id IN (1, 2, 3... → SELECT * FROM t WHERE id IN (?)
SELECT * FROM t WHERE a = 'cut in the mid → SELECT * FROM t WHERE a = ?
SELECT * FROM events_2026_01 WHERE k = 550e8400-e29b-41d4-a716-446655440000 → SELECT * FROM events_{id} WHERE k = ?
INSERT INTO t (a, b) VALUES (1, now()), (2, now()), (3, now()) RETURNING a → INSERT INTO t (a, b) VALUES (?, now()) RETURNING a
INSERT INTO t (a, b) VALUES ($1, $2), ($3, $4) → INSERT INTO t (a, b) VALUES (?, ?)
query UPDATE t SET a = 'x' WHERE b = 2 → query UPDATE t SET a = ? WHERE b = ?
/* traceparent='00-4bf9-01' */ DELETE FROM t WHERE a < 5 → /* traceparent=? */ DELETE FROM t WHERE a < ?
CALL refund(17, 'late') → CALL refund(?, ?)
`))
}

func TestPoorNamesUseAttributes(t *testing.T) {
	route := attrs{"http.route": "/users/:name", "http.request.method": "GET"}
	table := attrs{"db.operation": "SELECT", "db.sql.table": "users"}
	inbox := attrs{"messaging.destination.name": "inbox.alice", "messaging.destination.template": "inbox.{user}"}
	check(t, nil, []example{
		{"GET", nil, "GET"},
		{"GET", route, "GET /users/:name"},
		{"get", route, "GET /users/:name"},
		{"HTTP GET", route, "GET /users/:name"},
		{"", route, "GET /users/:name"},
		{"/users/alice", route, "GET /users/:name"},
		{"GET /users/alice?full=1", route, "GET /users/:name"},
		{"GET /v2/users/:name", route, "GET /v2/users/:name"},
		{"UserController.show", route, "UserController.show"},
		{"query", route, "query"},
		{"POST", attrs{"url.template": "/orders/{id}"}, "POST /orders/{id}"},
		{"GET", attrs{"http.route": "GET /a/{b}"}, "GET /a/{b}"},
		{"GET", attrs{"http.route": "/users/12345"}, "GET /users/{id}"},
		{"GET", attrs{"http.route": int64(5)}, "GET"},
		{"GET", attrs{"http.route": true}, "GET"},
		{"GET /api/cart", attrs{"http.route": "/cart"}, "GET /api/cart"},
		{"GET /api/cart/5", attrs{"http.route": "/*"}, "GET /api/cart/{id}"},
		{"HTTP", attrs{"http.method": "PUT"}, "PUT"},
		{"POST", attrs{"rpc.service": "shop.Cart", "rpc.method": "Add"}, "shop.Cart/Add"},
		{"grpc", attrs{"rpc.service": "shop.Cart", "rpc.method": "shop.Cart/Add"}, "shop.Cart/Add"},
		{"query", attrs{"graphql.operation.name": "GetUser"}, "query GetUser"},
		{"GraphQL Operation", attrs{"graphql.operation.name": "Pay", "graphql.operation.type": "mutation"}, "mutation Pay"},
		{"SELECT", table, "SELECT users"},
		{"DELETE", attrs{"db.collection.name": "users"}, "DELETE users"},
		{"postgresql", attrs{"db.query.summary": "SELECT users orders", "db.collection.name": "users"}, "SELECT users orders"},
		{"find", attrs{"db.mongodb.collection": "carts"}, "find carts"},
		{"GET", attrs{"db.operation.name": "GET", "db.system": "redis"}, "GET"},
		{"SELECT * FROM users WHERE id = 7", table, "SELECT users"},
		{"SELECT * FROM users WHERE id = $1", table, "SELECT * FROM users WHERE id = $1"},
		{"send inbox.alice", inbox, "send inbox.{user}"},
		{"inbox.alice receive", inbox, "inbox.{user} receive"},
		{"publish", inbox, "publish inbox.{user}"},
		{"process greeting", inbox, "process greeting"},
		{"reply.abc process", attrs{"messaging.destination.temporary": true}, "(temporary) process"},
		{"reply.abc process", attrs{"messaging.temp_destination": false}, "reply.abc process"},
		{"", attrs{"messaging.operation": "receive", "messaging.destination": "jobs"}, "receive jobs"},
		{"", nil, ""},
	})
}

func TestPatterns(t *testing.T) {
	rules, err := Compile(Config{OperationPatterns: []string{
		`/users/me\b => /users/me`, "/users/{name}", "job-{kind}", `^(step \d)\b => $1`, `\?action=(\w+).* => ?action=$1`,
	}})
	if err != nil {
		t.Fatal(err)
	}
	check(t, rules, append(examplesOf(`
GET /users/alice → GET /users/{name}
GET /users/me
GET /users/alice/orders/7?x=/users/bob → GET /users/{name}/orders/{id}
copy /users/a to /users/b → copy /users/{name} to /users/{name}
job-weekly 5 → job-{kind} {id}
cronjob-weekly
step 2 of order 77 → step 2 of order {id}
GET /index.php?action=login&user=5 → GET /index.php?action=login
`), example{"GET", attrs{"http.route": "/users/:n"}, "GET /users/{name}"}))
}

func TestRandomIDs(t *testing.T) {
	const digits, small, capitals = "0123456789", "abcdefghijklmnopqrstuvwxyz", "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	for _, c := range []struct {
		kind, prefix, alphabet string
		length, missed         int // missed is how many of 2,000 may stay
	}{
		{"MD5", "", digits + "abcdef", 32, 0},
		{"ObjectId", "", digits + "abcdef", 24, 0},
		{"span ID", "", digits + "ABCDEF", 16, 0},
		{"short hash", "", digits + "abcdef", 8, 4},
		{"ULID", "01", digits + "ABCDEFGHJKMNPQRSTVWXYZ", 24, 0},
		{"KSUID", "", digits + small + capitals, 27, 10},
		{"Firebase", "", digits + small + capitals, 20, 50},
		{"Stripe", "", digits + small + capitals, 14, 200},
		{"Nano ID", "", digits + small + capitals + "-_", 21, 160},
		{"CUID", "c", digits + small, 24, 200},
	} {
		rng, missed := rand.New(rand.NewPCG(1, 2)), 0
		var w rewriter
		for range 2000 {
			id := []byte(c.prefix)
			for range c.length {
				id = append(id, c.alphabet[rng.IntN(len(c.alphabet))])
			}
			if got := string(w.rewrite("GET /a/" + string(id) + "/b")); strings.Trim(got[len("GET /a/"):len(got)-2], "-_") != idText {
				missed++
			}
		}
		if missed > c.missed {
			t.Errorf("%s: %d of 2,000 were not replaced, want at most %d", c.kind, missed, c.missed)
		}
	}
}

func TestLongNames(t *testing.T) {
	check(t, nil, []example{
		{"SELECT a FROM b WHERE c IN (" + strings.Repeat("12345, ", 100_000) + "1) AND d = 2", nil, "SELECT a FROM b WHERE c IN (?) AND d = ?"},
		{"INSERT INTO a VALUES " + strings.Repeat("(1, 'b'), ", 100_000) + "(1, 'b')", nil, "INSERT INTO a VALUES (?, ?)"},
		{"GET /items/" + strings.Repeat("123,", 100_000) + "4/price", nil, "GET /items/{id}/price"},
		{"x" + strings.Repeat("ü", 100_000), nil, "x" + strings.Repeat("ü", 255) + "…"},
	})
}

// FuzzOperation checks that every name gives a valid and short operation.
func FuzzOperation(f *testing.F) {
	for _, name := range []string{"GET /a/1?b", "SELECT 'a\\", "a@b.", "0x", "INSERT INTO a VALUES ($1),()) IN (", "1::", "2026-01-15T"} {
		f.Add(name)
	}
	rules, err := Compile(Config{OperationPatterns: []string{"/a/{b}", `c(\d)? => $1`}})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, name string) { checkValid(t, rules, name) })
}

func checkValid(t *testing.T, rules *Rules, name string) {
	s := ptrace.NewSpan()
	s.SetName(name)
	for _, r := range []*Rules{nil, rules} {
		if got := SpanOperation(r, s); len(got) > maxOperationBytes+len("…") || utf8.ValidString(name) && !utf8.ValidString(got) || got == Other {
			t.Fatalf("%q gives %q", name, got)
		}
	}
}

// TestOddNames joins the pieces that the rules look for in random orders.
func TestOddNames(t *testing.T) {
	pieces := strings.Split("SELECT |INSERT INTO a VALUES |GET |HTTP |chat | IN |ARRAY|NULL|(|)|[|]|,| |'|\"|\\|$|1|12345|0x|e|N|-|_|.|:|::|/|/a/|?|=|@|%|%40|%s|{|a|c|Zq|ü|T|+|"+
		"v|api|co|ab12cd34|2026-01-15|10:30|550e8400-e29b-41d4-a716-446655440000|"+strings.Repeat("ü", 250), "|")
	rules, err := Compile(Config{OperationPatterns: []string{"/a/{b}", `c(\d)? => $1`}})
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(3, 4))
	for range 30_000 {
		name := pieces[rng.IntN(8)]
		for range rng.IntN(12) {
			name += pieces[rng.IntN(len(pieces))]
		}
		checkValid(t, rules, name)
	}
}

// countingBatch records which columns are read.
type countingBatch struct {
	storage.Batch
	read []storage.Field
}

func (b *countingBatch) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	b.read = append(b.read, f)
	return b.Batch.Column(ctx, f)
}

// TestKeptOperations asks the same live spans with different rules, and for some rows.
func TestKeptOperations(t *testing.T) {
	all := newSpans()
	for i := range 200 {
		all.add(t, fmt.Sprint("job ", i), nil, nil)
	}
	b, _ := all.batch(t)
	own, err := Compile(Config{OperationPatterns: []string{"job {n}"}})
	if err != nil {
		t.Fatal(err)
	}
	few := storage.NewBitmap(b.Rows())
	few.Set(7)
	var before storage.Column
	for i, c := range []struct {
		rules *Rules
		rows  storage.Bitmap
		want  string
		kept  bool
	}{{nil, few, "job {id}", false}, {nil, nil, "job {id}", false}, {nil, few, "job {id}", true}, {own, nil, "job {n}", false}, {own, nil, "job {n}", true}} {
		got, err := OperationsOf(NewContext(t.Context(), c.rules), b, c.rows)
		if err != nil || got.Value(got.Number(7)).Text != c.want || (got == before) != c.kept || (got.Number(8) < 0) != (i == 0) {
			t.Fatalf("request %d: %+v, %v", i, got, err)
		}
		checkColumn(t, got, b.Rows())
		before = got
	}
}

func BenchmarkOperation(b *testing.B) {
	for _, name := range []string{"shop.Cart/AddItem 71234567890", "GET /api/carts/550e8400-e29b-41d4-a716-446655440000",
		"SELECT * FROM orders WHERE id = 71234567890 AND owner = 'customer123@example.com'"} {
		b.Run(name[:3], func(b *testing.B) {
			var w rewriter
			for b.Loop() {
				w.classify(name)
				w.rewrite(name)
			}
		})
	}
}

func TestCostOfOperations(t *testing.T) {
	for _, format := range []string{"GET /users/{id}%.0s", "charge order %s", "SELECT * FROM t WHERE id IN (%s)"} {
		all := newSpans()
		for i := range 5000 {
			all.add(t, fmt.Sprintf(format, fmt.Sprint(i)), attrs{"http.route": "/users/{id}"}, nil)
		}
		inner, _ := all.batch(t)
		b := &countingBatch{Batch: inner}
		allocations := testing.AllocsPerRun(1, func() {
			b.read = nil
			if c, err := Operations(NewContext(context.Background(), nil), b); err != nil || c.Values() != 1 {
				t.Fatal(c, err)
			}
		})
		if allocations > 50 || len(b.read) != 1 {
			t.Errorf("%s: %v allocations for 5,000 spans, and the columns %v were read", format, allocations, b.read)
		}
	}
}
