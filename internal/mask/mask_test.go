package mask

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// masked has texts as libraries write them, and what must be left of them.
var masked = [][2]string{
	// Query strings.
	{`Max retries exceeded with url: /v1/latest?api_key=hush&base=EUR (Caused by X(host='rates.example', port=443))`,
		`Max retries exceeded with url: /v1/latest?api_key=<hidden>&base=<hidden> (Caused by X(host='rates.example', port=443))`},
	{`Get "https://a.example:8443/s?q=O'Hush": dial tcp 10.1.2.3:8443: i/o timeout`, `Get "https://a.example:8443/s?q=<hidden>": dial tcp 10.1.2.3:8443: i/o timeout`},
	{`GET /s?name=Ann Hush&page=2 failed`, `GET /s?name=<hidden>&page=<hidden> failed`},
	{`https://a.example/cb#access=hush&state=x`, `https://a.example/cb#access=<hidden>&state=<hidden>`},
	{`bad form a=hush&c[0]=hush`, `bad form a=<hidden>&c[0]=<hidden>`},
	{`/dl?a=hush&amp;b=hush`, `/dl?a=<hidden>&amp;b=<hidden>`},
	{`/dl?a=hush\u0026b=hush`, `/dl?a=<hidden>`},
	{`GET /dl?hush`, `GET /dl?<hidden>`},
	{`GET /dl?aHVzaA==`, `GET /dl?<hidden>`},
	{`to /login/https%3A%2F%2Fa.example%2F%3Fk%3Dhush%26b%3Dhush now`, `to /login/https%3A%2F%2Fa.example%2F%3Fk%3D<hidden> now`},
	// Logins.
	{`dial postgres://app:h/u#s@h@db.internal:5432/shop: refused`, `dial postgres://<hidden>@db.internal:5432/shop: refused`},
	{`redis://:hush@cache:6379 and https://hush@git.example/a`, `redis://<hidden>@cache:6379 and https://<hidden>@git.example/a`},
	{`smtp://hush@example.com@relay`, `smtp://<hidden>@relay`},
	{`open app:hush@tcp(db:3306)/shop`, `open <hidden>@tcp(db:3306)/shop`},
	{`jdbc:oracle:thin:scott/hush@db:1521/x`, `<hidden>@db:1521/x`},
	{`amqp://app:hu…`, `amqp://<hidden>…`},
	{`Server=db;User Id=sa;Password=hush;Timeout=5`, `Server=db;User Id=sa;Password=<hidden>;Timeout=5`},
	// Named values.
	{`host=db password=hush dbname=shop`, `host=db password=<hidden> dbname=shop`},
	{`{"Token": "hu sh", "status": 401}`, `{"Token": "<hidden>", "status": 401}`},
	{`body "{\"client_secret\":\"hush\",\"code\":7}"`, `body "{\"client_secret\":\"<hidden>\",\"code\":7}"`},
	{`{'X-API-KEY': 'hush'} {:pin=>1234}`, `{'X-API-KEY': '<hidden>'} {:pin=><hidden>}`},
	{"Authorization: Digest username=\"a\", response=\"hush\"\nHost: a", "Authorization: <hidden>\nHost: a"},
	{`sent Cookie: a=hush; b=hush`, `sent Cookie: <hidden>`},
	{`map[Authorization:[Token hush] Accept:[*/*]]`, `map[Authorization:<hidden> Accept:[*/*]]`},
	{`<password>hush</password>`, `<password><hidden></password>`},
	{`mysql --password hush failed`, `mysql --password <hidden> failed`},
	{`API key hush7f3a9c41 is revoked`, `API key <hidden> is revoked`},
	{`invalid token: hush42.`, `invalid token: <hidden>.`},
	{`/cart;jsessionid=hush`, `/cart;jsessionid=<hidden>`},
	{`Invalid API Key provided: hush7f3a9c41, key=hush7f3a9c41`, `Invalid API Key provided: <hidden>, key=<hidden>`},
	{`Command '['pg', '--password', 'hush']' failed`, `Command '['pg', '--password', '<hidden>']' failed`},
	{`[(b'x-api-key', b'hush'), ('accept', 'json')]`, `[(b'x-api-key', b'<hidden>'), ('accept', 'json')]`},
	// Inputs.
	{`Command '['curl', '-u', 'ann:hush', 'a.example']' failed`, `Command '['curl', '-u', 'ann:<hidden>', 'a.example']' failed`},
	{`Command failed: mysqldump -uroot -phush shop`, `Command failed: mysqldump -uroot -p<hidden> shop`},
	{`Field required [type=missing, input_value={'a': 'hush'}, input_type=dict]`, `Field required [type=missing, input_value=<hidden>, input_type=dict]`},
	{`on field 'a': rejected value [hu]sh]; codes [Size]`, `on field 'a': rejected value [<hidden>]; codes [Size]`},
	{`Cannot deserialize value of type int from String "hush": not valid`, `Cannot deserialize value of type int from String "<hidden>": not valid`},
	{`Cast to ObjectId failed for value "hush" (type string)`, `Cast to ObjectId failed for value "<hidden>" (type string)`},
	{`Illegal header value b'hush\n'`, `Illegal header value b'<hidden>'`},
	// Tokens.
	{`rejected Bearer hushhush and Basic dXNlcjpodXNo`, `rejected Bearer <hidden> and Basic <hidden>`},
	{`bad eyJhbGciOiJub25lIn0.eyJzdWIiOiIxIn0.c2ln.`, `bad <hidden>.`},
	{`sk_` + `live_hushhush, gh` + `p_hushhushhush and AK` + `IAHUSHHUSHHUSHHUSH`, `<hidden>, <hidden> and <hidden>`},
	{`POST https://hooks.slack.com/` + `services/T01/B02/hush: 404`, `POST https://hooks.slack.com/services/<hidden>: 404`},
	{`POST https://api.telegram.org/bot123456:hush-hush/sendMessage`, `POST https://api.telegram.org/bot<hidden>/sendMessage`},
	{`GET /hook/Zk3hQ81mmTT0aa77bbQx/run`, `GET /hook/<hidden>/run`},
	{`GET /reset/9f86d081884c7d659a2feaa0c55ad015`, `GET /reset/<hidden>`},
	{`denied for wJalrXUtnFEMI/K7MDENG/bPxRfiCYzQ3kT8vLm2`, `denied for <hidden>`},
	{"-----BEGIN RSA PRIVATE" + " KEY-----\nhush\n-----END RSA", "-----BEGIN RSA PRIVATE" + " KEY-----<hidden>-----END RSA"},
	{"Invalid 'To' Phone Number: 4155550134", "Invalid 'To' Phone Number: <hidden>"},
	{"The number 14155550134 is unverified", "The number <hidden> is unverified"},
	{"cannot open mailto:hush@hush.example", "cannot open mailto:<hidden>"},
	{"/a;jsessionid=hush?b=hush", "/a;jsessionid=<hidden>"},
	// Statements.
	{`mutation Rename($id: ID!) { rename(id: $id, name: "Hush") { id } }`, `mutation Rename($id: ID!) { rename(id: $id, name: ?) { id } }`},
	{`timeout: SELECT "u"."id" FROM users u WHERE name = 'O''Hush' AND pin > 4711 AND city = "Hush" LIMIT 10`,
		`timeout: SELECT "u"."id" FROM users u WHERE name = ? AND pin > ? AND city = ? LIMIT 10`},
	{`insert into t ("a", b) values (N'hush', -4.5, "hush", $$hush$$)`, `insert into t ("a", b) values (N?, -?, ?, ?)`},
	{`UPDATE t SET a = 'hu`, `UPDATE t SET a = ?`},
	{`shop (DELETE FROM t WHERE a = 7) is 3 times slower: 5 s`, `shop (DELETE FROM t WHERE a = ?) is 3 times slower: 5 s`},
	{`db.users.find({name: "Hush", age: {$in: [41, 42]}})`, `db.users.find({name: ?, age: {$in: [?, ?]}})`},
	{`{"find": "users", "filter": {"name": "Hush"}}`, `{"find": "users", "filter": {"name": ?}}`},
	{`MATCH (p:Person {name: 'Hush'}) RETURN p`, `MATCH (p:Person {name: ?}) RETURN p`},
	{`SET cart:hush hush EX 60`, `SET cart:<hidden> <hidden>`},
	{`NOAUTH: AUTH default hush`, `NOAUTH: AUTH <hidden>`},
	{`hset user:{id} city hush`, `hset user:{id} <hidden>`},
	{`violates "users_pkey" DETAIL: Key (name, city)=(Hush (Jr), Hush) already exists.`, `violates "users_pkey" DETAIL: Key (name, city)=(<hidden>) already exists.`},
	{`Error 1062 (23000): Duplicate entry 'O'Hush' for key 'users.name'`, `Error 1062 (23000): Duplicate entry '<hidden>' for key 'users.name'`},
	{`Failing row contains (1, Hush, null).`, `Failing row contains (<hidden>).`},
	{`E11000 duplicate key error index: name_1 dup key: { name: "Hush" }`, `E11000 duplicate key error index: name_1 dup key: {<hidden>}`},
	{`invalid input syntax for type uuid: "hush" (SQLSTATE 22P02)`, `invalid input syntax for type uuid: "<hidden>" (SQLSTATE 22P02)`},
	{"[SQL: SELECT a FROM t WHERE b = %s]\n[parameters: ('hush',)]", "[SQL: SELECT a FROM t WHERE b = %s]\n[parameters: <hidden>]"},
	{`executing "INSERT INTO t VALUES ('hush')": disk full`, `executing "INSERT INTO t VALUES (?)": disk full`},
	{`redis SET k hush`, `redis SET k <hidden>`},
	{"gone away (Connection: mysql, SQL: insert into t (a, b) values (hush, hush))", "gone away (Connection: mysql, SQL: insert into t (a, b) values (<hidden>))"},
	{"gone away (SQL: select * from t where a = hu sh limit 1)", "gone away (SQL: select * from t where a = <hidden>)"},
	{"Failed query: select a from t where b = $1\nparams: hush,1", "Failed query: select a from t where b = $1\nparams: <hidden>"},
	{`invocation: { data: { city: "Hush" } }`, `invocation: { data: { city: ? } }`},
	{`invocation: { where: { city: "Hush" } }`, `invocation: { where: { city: ? } }`},
	// People.
	{"to +1\u2011415\u2011555\u20110132", "to <hidden>"},
	{`SMS to 4915112345678 failed`, `SMS to <hidden> failed`},
	{`550 <ann.hush+a@mail.example.co.uk>: unknown`, `550 <<hidden>>: unknown`},
	{`GET /users/hush%40example.com/cart`, `GET /users/<hidden>/cart`},
	{`GET http://shop:8080/users/hush@example.com`, `GET http://shop:8080/users/<hidden>`},
	{`jürgen@müller.example, почта@пример.рф.`, `<hidden>, <hidden>.`},
	{`no mailbox hush@exa…`, `no mailbox <hidden>`},
	{`+4915112345678, +1 (415) 555-0132, +44 20 7946 0958, %2B14155550132, 0049 151 12345678`, `<hidden>, <hidden>, <hidden>, <hidden>, <hidden>`},
	{`(415) 555-0132, 415.555.0132, 1-415-555-0132, 0151/12345678, 06 12 34 56 78, (030) 1234567, 015112345678`,
		`<hidden>, <hidden>, <hidden>, <hidden>, <hidden>, <hidden>, <hidden>`},
	{`error 21211 0151 12345678`, `error 21211 <hidden>`},
	{`no phone 4155550132 here, msisdn=4915112345678`, `no phone <hidden> here, msisdn=<hidden>`},
}

// useful has texts that must stay as they are.
var useful = []string{
	`40 % of the requests to web (POST /cart/{id}) fail; 75 % of the calls to pg fail`,
	`dial tcp 10.104.200.17:5432: connect: connection refused`, `[2001:db8::1]:443`, `100.200.100.1000`, `auth:8080 and token-service:443`,
	`checkout-7d9f8b6c5d-x2k4p on ip-10-0-12-134.eu-west-1.compute.internal`, `gke-prod-default-pool-3f2a1b9c-0x7z`, `report-29012345-abcde`,
	`https://a1b2c3d4e5f6a7b8c9d0e1f2a3b4c5d6-1234567890.eu-west-1.elb.amazonaws.com/v1`,
	`trace 4bf92f3577b34da6a3ce929d0e0e4736, span 0123456789012345, /api/traces/4bf92f3577b34da6a3ce929d0e0e4736`,
	`order 550e8400-e29b-41d4-a716-446655440000 of customer 4711000123`,
	`v1.24.3+20260105120000, 2.0.0-rc.1, da39a3ee5e6b4b0d3255bfef95601890afd80709, lodash@4.17.21`,
	`shop:1.2@sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08`,
	`2026-01-05 09:47:03.123456789 +0100, 05.01.2026 09:47, 2026-01-05T09:47:03+01:00, 1767606423123, 0.123456789 s, 2147483647`,
	`org.springframework.dao.DataIntegrityViolationException: SSLV3_ALERT_HANDSHAKE_FAILURE`, `HTTPSConnectionPool(host='rates.example', port=443)`,
	`DynamoDB.BatchGetItemV2WithRetries`, `oteldemo.ProductCatalogService/GetProductByIdV2`, `PSQLException ECONNREFUSED XMLHttpRequestUploadError`,
	`invalid token: signature is expired`, `cannot refresh the token: Post "https://idp/token": context deadline exceeded`, `missing bearer token`,
	`password authentication failed for user "app"`, `basic authentication failed`, `max_tokens=4096`, `InvalidSignature: Request has expired`,
	`calls from auth to session fail; email is 3 times slower`, `KeyError: 'price'`, `CartsController#show`, `GET /users/@me`,
	`SELECT "o"."id" FROM "orders" "o" WHERE "o"."user_id" = $1 AND total > ? LIMIT 20`, `SELECT 1`, `SELECT shop.orders`,
	`GET users/{id}`, `GET /a/(?P<id>[0-9]+)/?$`, `GET example.com:443`, `HGETALL cart:{id}`, `SET failed after 3 tries`, `GET /s?q={query}`,
	`Errors of calls from cart to pg: 0 % → 75 %, in 1,234,567 calls.`, `status 503 502 500 504`, `ZREM HDEL RPUSH`, `missing key: shippingAddress2`,
	`Errors of calls from shop to email: 0.5 % → 75 %`, `p95 of authorization: about 1.2 s → 3 s`, `check authorization: connection refused`,
	`missing fields: ['email', 'city']`, `Invalid params: unknown method`, `mysql-primary refused --port 3306`,
	`del cart:{id}: i/o timeout`, `Apache Kafka: MkU3OEVBNTcwNTJENDM2Qk`,
}

func TestText(t *testing.T) {
	for _, c := range masked {
		if got := Text(c[0]); got != c[1] {
			t.Errorf("%s\n got %s\nwant %s", c[0], got, c[1])
		}
		// Clew's own sentences quote it, and are masked too.
		sentence := "The error is “" + c[1] + "”. Errors of shop: 0 % → 75 %, in 36 calls."
		for _, again := range []string{c[1], sentence} {
			if got := Text(again); got != again {
				t.Errorf("masked again: %s\n got %s", again, got)
			}
		}
	}
	for _, text := range useful {
		if got := Text(text); got != text {
			t.Errorf("%s\n got %s", text, got)
		}
	}
}

func TestValue(t *testing.T) {
	for name := range strings.FieldsSeq(`http.request.header.authorization http.request.header.x-api-key http.request.header.cookie HTTP_COOKIE app.apiKey APIKEY
		my.Access-Token db.password user.passwordHash session.id app.user.phone_number customer.mobile phoneNumber contact.e-mail db.query.parameter.0
		url.query.page http.request.body graphql.variables.id user.name billing.last_name gen_ai.prompt card_number`) {
		if got := Value(name, "hush"); got != Hidden {
			t.Errorf("%s: %s", name, got)
		}
	}
	for name := range strings.FieldsSeq(`service.version k8s.pod.name http.route customer.id tenant.name gen_ai.usage.input_tokens gen_ai.token.type auth.method
		http.request.body.size db.operation.name db.query.summary server.address cache.key user_agent.original hotel db.user`) {
		if got := Value(name, "plain"); got != "plain" {
			t.Errorf("%s: %s", name, got)
		}
	}
	for _, c := range [][3]string{
		{"url.query", "q=hush", "q=<hidden>"},
		{"http.query_string", "?a=hu sh&hush", "a=<hidden>&<hidden>"},
		{"db.statement", "SELECT a, 4711 FROM t WHERE b = $1", "SELECT a, ? FROM t WHERE b = $1"},
		{"db.query.text", "SELECT a FROM t WHERE b = $1 LIMIT 5", "SELECT a FROM t WHERE b = $1 LIMIT 5"},
		{"db.statement", `{"name": "Hush"}`, `{"name": ?}`},
		{"db.statement", "set greeting hush", "set greeting <hidden>"},
		{"db.statement", "name:hush AND city:hush", Hidden},
		{"db.statement", "PING", "PING"},
		{"has_password", "true", "true"},
		{"note", "ask hush@example.com", "ask <hidden>"},
	} {
		if got := Value(c[0], c[1]); got != c[2] {
			t.Errorf("%s %s: %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

// TestRandomTokens allows a few misses, because a random word can look like a name.
func TestRandomTokens(t *testing.T) {
	const lower = "abcdefghijklmnopqrstuvwxyz"
	const digits = "0123456789"
	upper := strings.ToUpper(lower)
	rng := rand.New(rand.NewPCG(1, 2))
	for _, alphabet := range []string{lower + upper + digits, lower + upper + digits + "-_", lower + upper, lower + digits, upper + digits} {
		missed := 0
		for range 1000 {
			token := make([]byte, 32)
			for i := range token {
				token[i] = alphabet[rng.IntN(len(alphabet))]
			}
			if Text("POST /hook/"+string(token)+" failed") != "POST /hook/<hidden> failed" {
				missed++
			}
		}
		if missed > 10 {
			t.Errorf("%d of 1000 tokens of %s are missed", missed, alphabet)
		}
	}
}

func TestShortened(t *testing.T) {
	for _, secret := range []string{"hush.hush@example.com", "postgres://hush:hush@db", "+49 151 12345678"} {
		for n := range 40 {
			// What precedes the secret shrinks, so that the end of what is read is shown.
			long := "password=" + strings.Repeat("x", 4<<10+n) + " " + secret + " " + strings.Repeat("y ", 50)
			short := strings.Repeat("x ", n/2) + secret
			for _, got := range []string{Shortened(long, 40), Shortened(short, 40)} {
				if strings.Contains(got, "hu") || strings.Contains(got, "15") || len(got) > 40+len(ellipsis) {
					t.Fatalf("%s after %d bytes: %s", secret, n, got)
				}
			}
		}
	}
}

func TestTimeIsLinear(t *testing.T) {
	const total = 32 << 10
	took := func(unit string, pieces int) time.Duration {
		text := strings.Repeat(unit, total/pieces/len(unit))
		began := time.Now()
		for range pieces {
			Text(text)
		}
		return time.Since(began)
	}
	for _, unit := range []string{"a", "a@", "a:b ", "a://b:", "a=b", "?a=b c ", "token:", "token:a,", "token ", "cookie:'", "select '", "select ) ", "select $a$", "1 ", "aB1/", "Key (a)=(", "; SET a", "%3A%2F%2F", "(a:b", "(SQL: a", "mysql -u a:b ", "input_value="} {
		// The machine may be busy, but a square would give 32 every time.
		isLinear := false
		for try := 0; try < 5 && !isLinear; try++ {
			isLinear = took(unit, 1) < 6*took(unit, 32)
		}
		if !isLinear {
			t.Errorf("the time for %q grows faster than the text", unit)
		}
	}
}

func FuzzText(f *testing.F) {
	for _, c := range masked {
		f.Add(c[0])
	}
	f.Fuzz(func(t *testing.T, text string) {
		Value("db.statement", text)
		if got := Text(text + " hush@example.com"); strings.Contains(got, " hush@example.com") {
			t.Errorf("%q", got)
		}
	})
}
