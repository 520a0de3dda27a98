package spanfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/clewtrace/clew/distributor/formats"
	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/distributor/otlpwire"
	"github.com/clewtrace/clew/storage/spanlimit"
)

// batchBytes is how much is converted at a time.
const batchBytes = 256 << 10

// reader converts the items of one file with the code that reads the requests of clients. A span therefore
// becomes the same span whether it is imported or sent.
type reader struct {
	out     Sink
	stopped error // from out
	message int   // the number of the message that is being read, or 0
	text    *text // that is being read, or nil

	// What becomes a warning at the end.
	unread          lenient.Report
	zeroBytes       int64
	hasOtherSignals bool

	splitter otlpwire.Splitter
	// zipkin has spans that wait to be converted together.
	zipkin      []json.RawMessage
	zipkinBytes int
	zipkinTrace json.RawMessage // the trace ID of the last one
}

// problem reports damage, and where it is.
func (r *reader) problem(err error) {
	if r.text != nil {
		err = fmt.Errorf("line %d: %w", r.text.line, err)
	}
	if r.message > 0 {
		err = fmt.Errorf("message %d: %w", r.message, err)
	}
	r.out.Problem(err)
}

// warn reports what was passed over.
func (r *reader) warn() {
	if len(r.unread.Counts) > 0 {
		r.out.Warning(r.unread.Fields())
	}
	if n := r.unread.TooManyTags; n > 0 {
		r.out.Problem(fmt.Errorf("%d of its spans have more than %d tags", n, formats.MaxTags))
	}
	if r.zeroBytes > 0 {
		r.out.Warning(fmt.Sprintf("skipped %d zero bytes, which a rotation or a crash leaves in a file", r.zeroBytes))
	}
	if r.hasOtherSignals {
		r.out.Warning("skipped its metrics, logs or profiles: Clew stores only traces")
	}
}

// emit passes on an OTLP request.
func (r *reader) emit(otlp []byte) {
	if r.stopped != nil || len(otlp) == 0 {
		return
	}
	if _, err := r.splitter.Split(otlp, nil); err != nil { // out would report it too, but not where it is
		r.problem(err)
		return
	}
	r.stopped = r.out.Spans(otlp)
}

// limit removes the spans that would take too much memory from OTLP or a list of spans in JSON, and reports them.
func (r *reader) limit(doc []byte) ([]byte, error) {
	const expansionFactor = 16 // more than real spans take
	budget := spanlimit.NewBudget(expansionFactor * int64(len(doc)))
	doc, err := formats.LimitJSON(doc, &budget)
	for _, reason := range slices.Sorted(maps.Keys(budget.Dropped)) {
		r.problem(fmt.Errorf("%d of its spans: %s", budget.Dropped[reason], reason))
	}
	return doc, err
}

// resourceSpans converts one ResourceSpans in JSON.
func (r *reader) resourceSpans(raw json.RawMessage) {
	var req otlpjson.Request
	doc, err := r.limit(fmt.Appendf(nil, `{"resourceSpans":[%s]}`, []byte(raw)))
	if err == nil {
		req, err = otlpjson.ReadSaved(doc)
	}
	if err != nil {
		r.problem(err)
		return
	}
	dropped := 0
	for _, n := range req.Dropped {
		dropped += n
	}
	if dropped > 0 {
		r.problem(fmt.Errorf("%d of its spans: %w", dropped, req.WhyDropped))
	}
	for reason, n := range req.Unread.Counts {
		for range n {
			r.unread.Add(reason, "%s", req.Unread.Example(reason))
		}
	}
	r.emit(req.OTLP)
}

// zipkinSpan adds a span to the batch. It ends batches between traces if it can, because a part without a time or a kind
// joins only a span of its batch.
func (r *reader) zipkinSpan(raw, traceID json.RawMessage) {
	if len(raw) > spanlimit.MaxParts {
		if list, err := r.limit(fmt.Appendf(nil, "[%s]", []byte(raw))); err == nil && string(list) == "[]" {
			return
		}
	}
	if r.zipkinBytes >= batchBytes && !bytes.Equal(traceID, r.zipkinTrace) {
		r.flushZipkin()
	}
	r.zipkin, r.zipkinBytes, r.zipkinTrace = append(r.zipkin, raw), r.zipkinBytes+len(raw), traceID
	if r.zipkinBytes >= 2*batchBytes {
		r.flushZipkin()
	}
}

func (r *reader) flushZipkin() {
	r.convertZipkin(r.zipkin)
	r.zipkin, r.zipkinBytes = nil, 0
}

// convertZipkin halves a list that cannot be converted, so that only the damaged spans are lost.
func (r *reader) convertZipkin(spans []json.RawMessage) {
	if len(spans) == 0 {
		return
	}
	list, err := json.Marshal(spans)
	if err == nil {
		list, err = formats.ZipkinJSON(list, &r.unread)
	}
	switch half := len(spans) / 2; {
	case err == nil:
		r.emit(list)
	case half == 0:
		var span struct{ ID any }
		_ = json.Unmarshal(spans[0], &span) // it is an object
		r.out.Problem(fmt.Errorf("span %.40q: %w", fmt.Sprint(span.ID), err))
	default:
		r.convertZipkin(spans[:half])
		r.convertZipkin(spans[half:])
	}
}
