package spanfile

import (
	"encoding/json"
	"fmt"

	"github.com/clewtrace/clew/distributor/formats"
	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/distributor/otlpwire"
)

// batchBytes is how much is converted at a time.
const batchBytes = 256 << 10

// reader converts the items of one file with the code that reads the requests of clients. A span therefore
// becomes the same span whether it is imported or sent.
type reader struct {
	out     Sink
	stopped error  // from out
	where   string // the line or message that is being read, as a prefix for problems
	unread  lenient.Report

	splitter otlpwire.Splitter
	// zipkin has spans that wait to be converted together.
	zipkin      []json.RawMessage
	zipkinBytes int
}

func (r *reader) problem(err error) { r.out.Problem(fmt.Errorf("%s%w", r.where, err)) }

// emit passes on an OTLP request.
func (r *reader) emit(otlp []byte) {
	if r.stopped != nil {
		return
	}
	if _, err := r.splitter.Split(otlp, nil); err != nil { // out would report it too, but not where it is
		r.problem(err)
		return
	}
	r.stopped = r.out.Spans(otlp)
}

// resourceSpans converts one ResourceSpans in JSON.
func (r *reader) resourceSpans(raw json.RawMessage) {
	req, err := otlpjson.Read(fmt.Appendf(nil, `{"resourceSpans":[%s]}`, []byte(raw)))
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

func (r *reader) zipkinSpan(raw json.RawMessage) {
	r.zipkin, r.zipkinBytes = append(r.zipkin, raw), r.zipkinBytes+len(raw)
	if r.zipkinBytes >= batchBytes {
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
