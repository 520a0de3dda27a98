package jaegerapi

import (
	"net/http"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/storage"
)

// encoder writes the JSON of Jaeger's API.
type encoder struct {
	*jsonenc.Encoder
}

// apiError is an entry of the envelope's errors.
type apiError struct {
	code         int
	msg, traceID string
}

// beginEnvelope starts a response in Jaeger's envelope. The caller writes the data next.
func beginEnvelope(w http.ResponseWriter, c *storage.Completeness) encoder {
	setHeaders(w, c)
	e := encoder{jsonenc.New(w)}
	e.Object()
	e.Key("data")
	return e
}

// setHeaders sets the headers that every JSON response has.
func setHeaders(w http.ResponseWriter, c *storage.Completeness) {
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("X-Content-Type-Options", "nosniff")
	if c != nil {
		frontend.SetCompleteness(h, c)
	}
}

// endEnvelope closes the envelope. It ignores write errors, which mean that the client has disconnected.
func (e encoder) endEnvelope(total int, errs []apiError) {
	e.Key("total")
	e.Int(int64(total))
	e.Key("limit")
	e.Int(0)
	e.Key("offset")
	e.Int(0)
	e.Key("errors")
	if len(errs) == 0 {
		e.Null()
	} else {
		e.Array()
		for _, x := range errs {
			e.Object()
			if x.code != 0 {
				e.Key("code")
				e.Int(int64(x.code))
			}
			e.Key("msg")
			e.Str(x.msg)
			if x.traceID != "" {
				e.Key("traceID")
				e.Str(x.traceID)
			}
			e.EndObject()
		}
		e.EndArray()
	}
	e.EndObject()
	e.Close()
}

// writeError writes an error response in the envelope of version 2.
func writeError(w http.ResponseWriter, msg string, code int) {
	setHeaders(w, nil)
	w.WriteHeader(code)
	e := encoder{jsonenc.New(w)}
	e.Object()
	e.Key("data")
	e.Null()
	e.endEnvelope(0, []apiError{{code: code, msg: msg}})
}

// strings writes a list, [] if it is empty.
func (e encoder) strings(list []string) {
	e.Array()
	for _, s := range list {
		e.Str(s)
	}
	e.EndArray()
}

func (e encoder) operations(list []operation) {
	e.Array()
	for _, o := range list {
		e.Object()
		e.Key("name")
		e.Str(o.name)
		e.Key("spanKind")
		e.Str(o.kind)
		e.EndObject()
	}
	e.EndArray()
}
