package distributor

import (
	"errors"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage/tenant"
)

// receive serves one request. It reserves memory before reading the request. The remaining steps are in
// push.go.
func (d *Distributor) receive(r *http.Request, of *signal, t translation) (Outcome, error) {
	id, err := d.tenantOfHTTP(r)
	if err != nil {
		return Outcome{}, err
	}
	id = of.storedIn(id)
	mem, err := d.reserveMemory(r.Context(), id, d.expectBody(id, r))
	if err != nil {
		return Outcome{}, err
	}
	defer mem.release()
	buf, err := d.readBody(r, mem)
	if err != nil {
		return Outcome{}, err
	}
	req, err := d.translate(r.Context(), id, *buf, t, mem)
	if err != nil {
		d.buffers.Put(buf)
		return Outcome{}, err
	}
	var out Outcome
	if of.hasLateParts {
		out, err = d.pushWithLateParts(r.Context(), id, &req, mem)
	} else {
		out, err = d.push(r.Context(), id, req, mem)
	}
	d.buffers.Put(buf) // deliberately skipped after a panic
	if err == nil {
		d.reportTranslation(id, &req, &out)
	}
	return out, err
}

// expectBody returns how much to reserve before reading a request. Content-Length is used only if it is
// below the usual estimate, because the client may never send that much.
func (d *Distributor) expectBody(id tenant.ID, r *http.Request) int64 {
	if r.Header.Get("Content-Encoding") == "" && r.ContentLength >= 0 {
		return min(r.ContentLength, d.expectedSize(id))
	}
	return d.expectedSize(id)
}

// readBody reads the whole body into a pooled buffer and then decompresses it. The decompressed size is
// limited.
func (d *Distributor) readBody(r *http.Request, mem *reservation) (*[]byte, error) {
	contentEncoding := strings.ToLower(r.Header.Get("Content-Encoding"))
	if contentEncoding == "identity" {
		contentEncoding = ""
	}
	if contentEncoding != "" && contentEncoding != "snappy" && decompressors[contentEncoding] == nil {
		return nil, badRequest("unsupported Content-Encoding: %s", contentEncoding)
	}
	limit := int(d.cfg.MaxRequestBytes)
	hint := rpc.MinBuffer
	if r.ContentLength > 0 {
		hint = int(min(r.ContentLength, mem.n+mem.share))
	}
	var buf *[]byte
	err := mem.readWithin(nil, func() (err error) {
		buf, err = d.buffers.readAll(r.Body, hint, limit)
		return err
	})
	if err == nil && contentEncoding != "" && len(*buf) <= limit {
		packed := buf
		buf, err = d.decompress(contentEncoding, *packed, limit)
		d.buffers.Put(packed)
	}
	switch {
	case err == nil && len(*buf) > limit:
		d.buffers.Put(buf)
		return nil, &httpError{http.StatusRequestEntityTooLarge,
			status.Newf(codes.ResourceExhausted, "request is larger than %d bytes (distributor.max_request_bytes)", limit)}
	case err != nil && errors.Is(err, r.Context().Err()):
		return nil, err
	case err != nil:
		return nil, badRequest("read request body: %v", err)
	}
	return buf, nil
}
