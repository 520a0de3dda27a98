package system

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	collectorlogs "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// witness continuously pushes to a cluster and queries it. It checks each result against the spans that
// were acknowledged before the query began.
type witness struct {
	*fleet
	*harness.Traffic
	exports                 collectortrace.TraceServiceClient // over gRPC, to any distributor
	distributors, frontends *balancer
	asks                    *http.Client

	well bool // nothing is the matter, as far as the last look goes

	mu      sync.Mutex
	seen    account   // since the last call of since
	all     account   // before that
	pushed  time.Time // the last acknowledgement
	told    time.Time // the last whole answer
	wrongs  []string
	rushed  struct{ sent, acked int } // spans of rush, which runs alone
	stopped context.CancelFunc
	running sync.WaitGroup
}

// account counts the outcomes of pushes and queries.
type account struct {
	acked, refused           int           // pushes
	whole, partial, unheard  int           // answers: complete, said to be incomplete, none
	withoutPush, withoutTell time.Duration // the longest times without an acknowledgement, and a whole answer
	whys                     []string      // of what was refused, incomplete or not answered: the first ones
	slow                     bool          // one of these was that a process did not answer in time
}

// refuses reports whether anything was not as it should be.
func (a *account) refuses() bool { return a.refused+a.partial+a.unheard > 0 }

var notInTime = regexp.MustCompile(`no answer (within|after)|(?i)deadline ?exceeded|Client.Timeout`)

// because records the reason for a failure.
func (a *account) because(format string, args ...any) {
	why := fmt.Sprintf(format, args...)
	a.slow = a.slow || notInTime.MatchString(why)
	if len(a.whys) < 20 {
		a.whys = append(a.whys, time.Now().Format("15:04:05.000 ")+why)
	}
}

// calm returns a function that reports whether the processes have had enough CPU since the call: none was
// considered dead without announcing its stop, all responded in time, and the balancers polled in time.
// Otherwise a refusal says nothing about restarts.
func (c *witness) calm() func(account) bool {
	slow := func() (n int) {
		for _, m := range c.members {
			b, err := os.ReadFile(m.log.Name())
			if err != nil {
				c.t.Error(err)
			}
			n += bytes.Count(b, []byte("state=dead before=ACTIVE"))
		}
		return n + int(c.distributors.late.Load()+c.frontends.late.Load())
	}
	before := slow()
	return func(a account) bool { return !a.slow && slow() == before }
}

func (a account) String() string {
	return fmt.Sprintf("%d pushes acknowledged, %d refused, at most %v without; %d answers whole, %d incomplete, %d none, at most %v without a whole one",
		a.acked, a.refused, a.withoutPush.Round(100*time.Millisecond), a.whole, a.partial, a.unheard, a.withoutTell.Round(100*time.Millisecond))
}

// watch starts pushing and querying.
func (c *fleet) watch(seed uint64) *witness {
	c.t.Helper()
	w := &witness{fleet: c, Traffic: harness.NewTraffic(), asks: client, pushed: time.Now(), told: time.Now(),
		exports: collectortrace.NewTraceServiceClient(c.dialAll()), distributors: newBalancer(c.of("distributor")), frontends: newBalancer(c.of("frontend"))}
	var ctx context.Context
	ctx, w.stopped = context.WithCancel(c.t.Context())
	w.running.Go(func() { w.distributors.run(ctx) })
	w.running.Go(func() { w.frontends.run(ctx) })
	for i := range 4 {
		w.running.Go(func() { w.pushOn(ctx, i) })
	}
	for i := range 2 {
		w.running.Go(func() { w.askOn(ctx, rand.New(rand.NewPCG(seed, uint64(i)))) })
	}
	return w
}

// crowd adds many clients that push and query continuously. They share one request and one trace, so that
// they add nothing to the final comparison.
func (w *witness) crowd() {
	ctx, cancel := context.WithCancel(w.t.Context())
	stopped := w.stopped
	w.stopped = func() { cancel(); stopped() }
	r := w.Request(0)
	for i := range 4 {
		w.running.Go(func() {
			for export := w.exporter(i); ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
				_ = w.export(ctx, export, r) // which counts it
			}
		})
		w.running.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				f := w.frontends.pick()
				_, whole, err := w.byID(ctx, f.url(""), 0)
				w.note(f, whole, err)
			}
		})
	}
}

// logs adds clients that push log records.
func (w *witness) logs() {
	ctx, cancel := context.WithCancel(w.t.Context())
	stopped := w.stopped
	w.stopped = func() { cancel(); stopped() }
	service := collectorlogs.NewLogsServiceClient(w.dialAll())
	export := func(ctx context.Context, r *collectorlogs.ExportLogsServiceRequest) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		res, err := service.Export(ctx, r)
		if n := res.GetPartialSuccess().GetRejectedLogRecords(); n > 0 {
			w.wrong("%d log records of a push are rejected: %s", n, res.PartialSuccess.ErrorMessage)
		}
		if code := status.Code(err); err != nil && !again[code] {
			w.wrong("log records are refused for good: %v", err)
		}
		return err
	}
	for range 2 {
		w.running.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
				_ = w.PushRecords(ctx, 50*time.Millisecond, export) // which has judged the error
			}
		})
	}
}

// awaitRecords waits until more pushes of log records are acknowledged.
func (w *witness) awaitRecords() {
	w.t.Helper()
	before := w.AckedRecords()
	testwait.Until(w.t, "log records are accepted", func() bool { return w.AckedRecords() > before+10 })
}

type exporter func(context.Context, *collectortrace.ExportTraceServiceRequest) (*collectortrace.ExportTraceServiceResponse, error)

// exporter returns how client n pushes: every second one over gRPC, the others over HTTP.
func (w *witness) exporter(n int) exporter {
	if n%2 != 0 {
		return w.overHTTP
	}
	return func(ctx context.Context, r *collectortrace.ExportTraceServiceRequest) (*collectortrace.ExportTraceServiceResponse, error) {
		return w.exports.Export(ctx, r)
	}
}

// pushOn pushes as an exporter does, and retries refused requests.
func (w *witness) pushOn(ctx context.Context, n int) {
	export := w.exporter(n)
	for ctx.Err() == nil {
		err := w.Push(ctx, 100*time.Millisecond, func(ctx context.Context, r *collectortrace.ExportTraceServiceRequest) error {
			return w.export(ctx, export, r)
		})
		if err != nil && !again[status.Code(err)] {
			w.wrong("a push is refused for good: %v", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// again holds the status codes that OTLP defines as retryable.
var again = map[codes.Code]bool{codes.Canceled: true, codes.DeadlineExceeded: true, codes.Aborted: true, codes.OutOfRange: true, codes.Unavailable: true, codes.DataLoss: true, codes.ResourceExhausted: true}

func (w *witness) export(ctx context.Context, export exporter, r *collectortrace.ExportTraceServiceRequest) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	res, err := export(ctx, r)
	if n := res.GetPartialSuccess().GetRejectedSpans(); n > 0 {
		w.wrong("%d spans of a push are rejected: %s", n, res.PartialSuccess.ErrorMessage)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.seen.refused++
		w.seen.because("push: %v", err)
		return err
	}
	w.seen.acked++
	w.seen.withoutPush = max(w.seen.withoutPush, time.Since(w.pushed))
	w.pushed = time.Now()
	return nil
}

// wrong records a violation that must never happen.
func (w *witness) wrong(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.wrongs) < 20 {
		w.wrongs = append(w.wrongs, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
	}
}

// askOn sends random kinds of queries to random frontends.
func (w *witness) askOn(ctx context.Context, rng *rand.Rand) {
	for ctx.Err() == nil {
		k, ok := w.Any(rng)
		ask := []func(context.Context, string, int) (string, bool, error){w.byID, w.byID, w.search, w.metrics}[rng.IntN(4)]
		if ok {
			f := w.frontends.pick()
			began := time.Now()
			problem, whole, err := ask(ctx, f.url(""), k)
			if ctx.Err() != nil {
				return
			}
			if err == nil && problem != "" && whole {
				w.wrong("%s, asked %v ago: %s", f.name, time.Since(began).Round(time.Millisecond), problem)
			}
			w.note(f, whole, err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (w *witness) note(f *member, whole bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err != nil:
		w.seen.unheard++
		w.seen.because("query: %s: %v", f.name, err)
	case whole:
		w.seen.whole++
		w.seen.withoutTell = max(w.seen.withoutTell, time.Since(w.told))
		w.told = time.Now()
	default:
		w.seen.partial++
	}
}

// incomplete matches the report of missing data in a JSON or protobuf response.
var incomplete = regexp.MustCompile(`incomplete answer: [ -~]+`)

// get reads an answer. whole is false if it says that something may be missing.
func (w *witness) get(ctx context.Context, url, accept string) (body []byte, whole bool, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, false, err
	}
	req.Header.Set("Accept", accept)
	res, err := w.asks.Do(req)
	if err != nil {
		return nil, false, err
	}
	defer res.Body.Close()
	if body, err = io.ReadAll(res.Body); err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%w: %s %s", harness.ErrStatus, res.Status, body)
	}
	lacks := res.Header.Get("Clew-Completeness")
	if lacks != "" { // the header has numbers, and the body or another header the reasons
		w.mu.Lock()
		w.seen.because("query: %s%s: %s; %s%s", req.URL.Host, req.URL.Path, lacks, incomplete.Find(body), res.Header.Get("Clew-Coverage"))
		w.mu.Unlock()
	}
	return body, lacks == "", err
}

// byID looks up trace k, and returns what is wrong with the result.
func (w *witness) byID(ctx context.Context, base string, k int) (problem string, whole bool, err error) {
	owed, records := w.Owed(k), w.OwedRecords(k)
	body, whole, err := w.get(ctx, base+"/api/v2/traces/"+w.ID(k).String(), "application/protobuf")
	if err != nil {
		return "", whole, err
	}
	spans, err := harness.ParseV2(body)
	if v := harness.Judge(owed, spans).And(harness.JudgeRecords(records, spans)); v != (harness.Verdict{}) {
		problem = fmt.Sprintf("trace %d (%s) by ID: %v", k, w.ID(k), v)
	}
	return problem, whole, err
}

// ofOperation returns a query for the spans of the operation of trace k, and the traces
// that have it.
func (w *witness) ofOperation(k int, then string) (q string, from, to int) {
	v := url.Values{"q": {fmt.Sprintf(`{ resource.service.name = "traffic" && name = %q }%s`, harness.Operation(k), then)}, "limit": {"1000"}, "spss": {"100"}}
	v.Set("start", strconv.FormatUint(w.Start(0)/1e9-1, 10))
	v.Set("end", strconv.FormatInt(time.Now().Unix()+60, 10))
	from = k / harness.PerOperation * harness.PerOperation
	return v.Encode(), from, from + harness.PerOperation
}

// search asks for all traces with the operation of trace k.
func (w *witness) search(ctx context.Context, base string, k int) (problem string, whole bool, err error) {
	q, from, to := w.ofOperation(k, "")
	owed := map[string][harness.Parts]bool{}
	for k := from; k < to; k++ {
		owed[w.ID(k).String()] = w.Owed(k)
	}
	body, whole, err := w.get(ctx, base+"/api/search?"+q, "application/json")
	if err != nil {
		return "", whole, err
	}
	var answer struct {
		Traces []struct {
			TraceID  string
			SpanSets []struct{ Spans []struct{ SpanID string } }
		}
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return "", whole, err
	}
	var sum harness.Verdict
	for _, tr := range answer.Traces {
		id := strings.Repeat("0", max(0, 32-len(tr.TraceID))) + tr.TraceID
		var spans []*tracepb.Span
		for _, set := range tr.SpanSets {
			for _, s := range set.Spans {
				b, err := hex.DecodeString(s.SpanID)
				if err != nil {
					return "", whole, err
				}
				spans = append(spans, &tracepb.Span{SpanId: b})
			}
		}
		if _, ok := owed[id]; !ok {
			return fmt.Sprintf("search for %s: trace %s appears twice, or was not asked for", harness.Operation(k), id), whole, nil
		}
		sum = sum.And(harness.Judge(owed[id], spans))
		delete(owed, id)
	}
	for _, o := range owed {
		sum = sum.And(harness.Judge(o, nil))
	}
	if sum != (harness.Verdict{}) {
		problem = fmt.Sprintf("search for %s: %v", harness.Operation(k), sum)
	}
	return problem, whole, nil
}

// metrics asks how many spans there are with the operation of trace k.
func (w *witness) metrics(ctx context.Context, base string, k int) (problem string, whole bool, err error) {
	q, from, to := w.ofOperation(k, " | count_over_time()")
	least := 0
	for k := from; k < to; k++ {
		least += harness.Count(w.Owed(k))
	}
	body, whole, err := w.get(ctx, base+"/api/metrics/query?"+q, "application/json")
	if err != nil {
		return "", whole, err
	}
	var answer struct{ Series []struct{ Value float64 } }
	if err := json.Unmarshal(body, &answer); err != nil {
		return "", whole, err
	}
	got := 0
	for _, s := range answer.Series {
		got += int(s.Value)
	}
	begun, _ := w.Pushes()
	most := 0
	for k := from; k < to; k++ {
		most += min(max(begun-k, 0), harness.Parts) * harness.SpansPerPart
	}
	if got < least || got > most {
		problem = fmt.Sprintf("count of %s: %d spans, want %d to %d", harness.Operation(k), got, least, most)
	}
	return problem, whole, nil
}

// since returns the outcomes since the last call. Wrong results fail the test.
func (w *witness) since() account {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.wrongs) > 0 {
		w.t.Fatalf("wrong, and silent about it:\n%s", strings.Join(w.wrongs, "\n"))
	}
	a := w.seen
	a.withoutPush, a.withoutTell = max(a.withoutPush, time.Since(w.pushed)), max(a.withoutTell, time.Since(w.told))
	w.seen = account{}
	w.all = account{
		acked: w.all.acked + a.acked, refused: w.all.refused + a.refused,
		whole: w.all.whole + a.whole, partial: w.all.partial + a.partial, unheard: w.all.unheard + a.unheard,
		withoutPush: max(w.all.withoutPush, a.withoutPush), withoutTell: max(w.all.withoutTell, a.withoutTell),
	}
	return a
}
