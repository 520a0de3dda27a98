package jaegerapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// transform converts uploaded OTLP JSON to Jaeger's format, with one entry for each trace ID. It ignores
// the content type.
func (a *api) transform(w http.ResponseWriter, r *http.Request) error {
	body, err := io.ReadAll(&chargedReader{Reader: http.MaxBytesReader(w, r.Body, int64(a.cfg.MaxUploadBytes)), held: memory.NewMeter(r.Context())})
	if errors.As(err, new(*memory.FullError)) {
		return err
	}
	// A failed read can end the request's context, and a returned error would then be reported as "the client is gone".
	if errors.As(err, new(*http.MaxBytesError)) {
		msg := fmt.Sprintf("body: more than %d bytes (frontend.max_upload_bytes)", a.cfg.MaxUploadBytes)
		writeError(w, msg, http.StatusRequestEntityTooLarge)
		return nil
	}
	if err != nil {
		writeError(w, "body: "+err.Error(), http.StatusBadRequest)
		return nil
	}
	traces, err := parseOTLP(body)
	if err != nil {
		return frontend.BadParam("body", "want OTLP JSON: %s", err)
	}
	e := beginEnvelope(w, &storage.Completeness{})
	e.Array()
	for _, t := range traces {
		e.trace(t, false)
	}
	e.EndArray()
	e.endEnvelope(len(traces), nil)
	return nil
}

// uploadFactor is the memory that an upload needs, as a multiple of its size. It is held as received,
// without its envelope, decoded, as protobuf and as traces.
const uploadFactor = 5

// chargedReader charges uploadFactor times the bytes that it reads to the memory budget.
type chargedReader struct {
	io.Reader
	held memory.Meter
	read int
}

func (r *chargedReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.read += n
	return n, cmp.Or(r.held.Reach(uploadFactor*r.read), err)
}

// parseOTLP parses OTLP JSON. It turns a panic of the decoder into an error, so that malformed input fails
// only this request.
func parseOTLP(body []byte) (traces []*trace.Trace, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("cannot be decoded (%v)", p)
		}
	}()
	var wrapped struct {
		Result json.RawMessage `json:"result"`
	}
	if json.Unmarshal(body, &wrapped) == nil && len(wrapped.Result) > 0 {
		body = wrapped.Result // the envelope of /api/v3/traces
	}
	td, err := (&ptrace.JSONUnmarshaler{}).UnmarshalTraces(body)
	if err != nil {
		return nil, err
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		return nil, err
	}
	return trace.AssembleAll(b)
}
