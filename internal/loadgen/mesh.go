package loadgen

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// meshServices lists the services of the Mesh, without their sidecars.
var meshServices = []service{
	{name: "ingress", language: "cpp", version: "1.33.0", team: "platform", gateway: true},
	{name: "web", language: "nodejs", version: "12.4.0", team: "product"},
	{name: "api", language: "go", version: "3.9.1", team: "product"},
	{name: "admin", language: "ruby", version: "0.8.2", team: "support"},
	{name: "auth", language: "go", version: "2.1.7", team: "platform"},
	{name: "accounts", language: "java", version: "5.0.3", team: "platform"},
	{name: "quotas", language: "dotnet", version: "1.0.44", team: "finance", kindless: true},
	{name: "documents", language: "java", version: "7.3.0", team: "documents"},
	{name: "templates", language: "python", version: "1.6.5", team: "documents"},
	{name: "renderer", language: "rust", version: "0.14.2", team: "documents"},
	{name: "signatures", language: "go", version: "4.2.2", team: "trust"},
	{name: "ocr-worker", language: "python", version: "2.0.9", team: "documents"},
	{name: "index-worker", language: "java", version: "1.11.0", team: "documents"},
	{name: "audit-worker", language: "go", version: "1.4.1", team: "trust"},
	{name: "webhook-worker", language: "nodejs", version: "3.3.6", team: "product"},
	{name: "mail-worker", language: "ruby", version: "2.5.0", team: "product"},
	{name: "reminder-job", language: "python", version: "1.2.0", team: "product"},
	{name: "usage-job", language: "java", version: "2.2.8", team: "finance"},
	{name: "archive-job", language: "go", version: "1.0.6", team: "documents"},
}

// The Mesh has customerCount customers, and documents of up to maxPages pages.
const customerCount, maxPages = 300, 400

// customer returns the number of the company that the trace's user works for. Low numbers have the most traffic.
func (f *flow) customer() uint32 { return f.user%customerCount + 1 }

// pages returns the size of the trace's document. Small documents are the most common.
func (f *flow) pages() int {
	rnd := newRandom(f.order)
	return int(rnd.logUniform(1, maxPages))
}

func appendCustomer(dst []byte, number uint32) []byte {
	return appendPadded(append(dst, "c-"...), number, 3)
}

// customerNumber parses a customer.id, or its number alone.
func customerNumber(id string) (uint32, error) {
	n, err := strconv.ParseUint(strings.TrimPrefix(strings.ToLower(id), "c-"), 10, 32)
	if err != nil || n < 1 || n > customerCount {
		return 0, fmt.Errorf("no customer %q; there are c-001 to c-%d, and c-001 has the most traffic", id, customerCount)
	}
	return uint32(n), nil
}

// newMesh builds a service for signing documents. It is written like newShop.
func newMesh() *topology {
	b := newBuilder(Mesh, "sign", withSidecars("sign", meshServices))
	customer, pages, document := str("customer.id", "{customer}"), special("document.pages", pageCount), str("document.id", "{order}")
	request, ofDocument := []spec{customer, special("user.id", userID)}, []spec{customer, document, pages}
	sql := func(svc, verb, table, rest string, work uint64) *operation {
		op := b.sql(svc, verb, table, verb+" "+rest, work)
		op.fails = chanceOf(0.001)
		return op
	}
	cache := func(svc, command, key string) *operation {
		op := b.redis(svc, command, command+" "+key, 350)
		op.fails = chanceOf(0.0005)
		return op
	}
	outside := func(svc, method, host, path string, work uint64) *operation {
		op := b.external(svc, method, host, path, work)
		op.fails = chanceOf(0.004)
		return op
	}
	const objects, search = "objects.storage.example.com", "search.internal.example.com"

	// Workers, which read queues.
	mail := b.consume("mail-worker", "mails", 6000, []spec{customer, mostly("mail.kind", "invitation", "reminder", "completed")},
		once(outside("mail-worker", "POST", "api.mail.example.net", "/v1/messages", 140_000)))
	webhook := b.consume("webhook-worker", "signed", 2500, ofDocument, once(cache("webhook-worker", "GET", "hooks:{customer}")),
		maybe(0.6, outside("webhook-worker", "POST", "egress.hooks.example.com", "/deliver/{customer}", 210_000)))
	appendAudit := sql("audit-worker", "INSERT", "audit_log", "INTO audit_log (customer, document, action) VALUES ($1, $2, $3)", 3800)
	auditSigned := b.consume("audit-worker", "signed", 700, ofDocument, once(appendAudit))
	auditViewed := b.consume("audit-worker", "viewed", 600, ofDocument, once(appendAudit))
	index := b.consume("index-worker", "recognized", 9000, ofDocument, once(outside("index-worker", "PUT", search, "/documents/_doc/{order}", 24_000)))
	ocr := b.consume("ocr-worker", "uploaded", 20_000, ofDocument, once(outside("ocr-worker", "GET", objects, "/originals/{order}", 45_000)),
		once(b.internal("ocr-worker", "recognize", 650_000, []spec{pages})), once(b.publish("ocr-worker", "recognized", 900, index)))

	// Services that others call.
	verify := b.meshed("auth", "POST", "/verify", 900, request, once(cache("auth", "GET", "token:{session}")))
	selectAccount := sql("accounts", "SELECT", "accounts", "plan, locale, branding FROM accounts WHERE id = $1", 2100)
	account := b.meshed("accounts", "GET", "/accounts/current", 1400, request, once(cache("accounts", "GET", "account:{customer}")), maybe(0.2, selectAccount))
	changePlan := b.meshed("accounts", "PUT", "/accounts/plan", 5000, request, once(selectAccount),
		once(outside("accounts", "POST", "api.billing.example.net", "/v1/subscriptions", 380_000)), once(sql("accounts", "UPDATE", "accounts", "accounts SET plan = $2 WHERE id = $1", 4200)))
	token := b.meshed("auth", "POST", "/token", 36_000, request, once(account), once(cache("auth", "SETEX", "token:{session} 900 ?")))
	quota := b.meshed("quotas", "POST", "/consume", 3200, []spec{customer}, once(sql("quotas", "UPDATE", "quotas", "quotas SET used = used + 1 WHERE customer = $1", 3600)))
	usage := b.meshed("quotas", "GET", "/usage", 2400, []spec{customer}, once(sql("quotas", "SELECT", "quotas", "used, allowed FROM quotas WHERE customer = $1", 1900)))
	render := b.meshed("renderer", "POST", "/render", 85_000, ofDocument, once(outside("renderer", "GET", objects, "/originals/{order}", 30_000)))
	template := b.meshed("templates", "GET", "/templates/{hex:16}", 4500, request, once(sql("templates", "SELECT", "templates", "body, fields FROM templates WHERE id = $1", 2700)))
	selectDocument := sql("documents", "SELECT", "documents", "* FROM documents WHERE id = $1", 2300)
	updateDocument := sql("documents", "UPDATE", "documents", "documents SET state = $2 WHERE id = $1", 3900)
	getDocument := b.meshed("documents", "GET", "/documents/{order}", 2600, ofDocument, once(selectDocument), maybe(0.5, b.publish("documents", "viewed", 500, auditViewed)))
	listDocuments := b.meshed("documents", "GET", "/documents", 5200, request,
		once(sql("documents", "SELECT", "inbox", "id, title, state FROM inbox WHERE customer = $1 ORDER BY changed DESC LIMIT 50", 11_000)))
	findDocuments := b.meshed("documents", "GET", "/search", 3800, request, once(outside("documents", "POST", search, "/documents/_search", 42_000)))
	createDocument := b.meshed("documents", "POST", "/documents", 12_000, ofDocument, once(quota), maybe(0.4, template),
		once(outside("documents", "PUT", objects, "/originals/{order}", 70_000)),
		once(sql("documents", "INSERT", "documents", "INTO documents (id, customer, title) VALUES ($1, $2, $3)", 4400)), once(b.publish("documents", "uploaded", 600, ocr)))
	closeDocument := b.meshed("documents", "PUT", "/documents/{order}/state", 1900, ofDocument, once(updateDocument))
	invite := b.meshed("signatures", "POST", "/invitations", 2800, ofDocument, once(getDocument),
		once(sql("signatures", "INSERT", "invitations", "INTO invitations (document, email) VALUES ($1, $2)", 3300)), times(1, 3, b.publish("signatures", "mails", 500, mail)))
	sign := b.meshed("signatures", "POST", "/signatures", 7000, ofDocument, once(render), once(outside("signatures", "POST", "tsa.trust.example.org", "/timestamp", 120_000)),
		once(closeDocument), once(b.publish("signatures", "signed", 500, webhook, auditSigned)))

	// Requests from outside, some of them rare.
	route := func(svc, method, path string, work uint64, own []spec, steps ...step) *operation {
		return b.ingress("ingress", b.meshed(svc, method, path, work, own, steps...))
	}
	const short, long, batch = 6e9, 15e9, 60e9
	b.roots = []root{
		{route("web", "GET", "/inbox", 9000, request, once(verify), once(account), once(listDocuments)), 22, short},
		{route("web", "GET", "/d/{order}", 7000, ofDocument, once(verify), once(getDocument), maybe(0.5, render)), 20, short},
		{route("web", "POST", "/d/{order}/sign", 4000, ofDocument, once(verify), once(sign)), 7, long},
		{route("web", "GET", "/find", 5000, request, once(verify), once(findDocuments)), 6, short},
		{route("web", "POST", "/login", 2500, request, once(token)), 5, short},
		{route("web", "POST", "/plan", 3000, request, once(verify), once(changePlan)), 0.15, long},
		{route("api", "GET", "/v2/documents/{order}", 800, ofDocument, once(verify), once(getDocument)), 26, short},
		{route("api", "POST", "/v2/documents", 3000, ofDocument, once(verify), once(createDocument)), 8, long},
		{route("api", "POST", "/v2/invitations", 1100, ofDocument, once(verify), once(invite)), 5, long},
		{route("api", "GET", "/v2/usage", 700, request, once(verify), once(usage)), 0.6, short},
		{route("admin", "GET", "/admin/customers", 28_000, request, once(verify), times(2, 8, account), once(usage)), 0.2, long},
		{route("admin", "POST", "/admin/exports", 240_000, request, once(verify), times(3, 12, listDocuments)), 0.05, batch},
	}

	// Cron jobs.
	every := func(period, offset time.Duration, svc, name string, work uint64, steps ...step) {
		op := b.internal(svc, name, work, []spec{str("job.run.id", "{uuid}")}, steps...)
		op.tolerant = true
		b.jobs = append(b.jobs, job{root{op: op, lead: long}, period, offset})
	}
	every(time.Minute, 0, "reminder-job", "send_reminders", 30_000,
		once(sql("reminder-job", "SELECT", "due", "document, email FROM due WHERE remind_at < now()", 18_000)), times(2, 8, b.publish("reminder-job", "mails", 700, mail)))
	every(5*time.Minute, 2*time.Minute, "usage-job", "UsageReport.run", 150_000, times(20, 40, usage),
		once(outside("usage-job", "POST", "api.billing.example.net", "/v1/usage_records", 600_000)))
	every(time.Hour, 17*time.Minute, "archive-job", "archive.Run", 400_000, times(150, 250, closeDocument))
	b.finish()
	return &b.topology
}
