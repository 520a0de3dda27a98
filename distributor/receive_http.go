package distributor

import (
	"errors"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/storage/rpc"
)

// receive takes a request: memory is reserved for it before it is read. push.go has the steps
// that follow.
func (d *Distributor) receive(r *http.Request, t translation) (Outcome, error) {
	id, err := d.tenantOfHTTP(r)
	if err != nil {
		return Outcome{}, err
	}
	mem, err := d.reserveMemory(r.Context(), id, d.expectBody(r))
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
	out, err := d.push(r.Context(), id, req, mem)
	d.buffers.Put(buf) // not after a panic
	if err == nil {
		d.reportTranslation(id, &req, &out)
	}
	return out, err
}

// expectBody is what is reserved for a request before it is read. What a client
// says of it counts only if it is less: it may never send so much.
func (d *Distributor) expectBody(r *http.Request) int64 {
	if r.Header.Get("Content-Encoding") == "" && r.ContentLength >= 0 {
		return min(r.ContentLength, d.expectedSize())
	}
	return d.expectedSize()
}

// readBody reads the body into a buffer of the pool, and decompresses it once it is there;
// what it becomes is bounded.
func (d *Distributor) readBody(r *http.Request, mem *reservation) (*[]byte, error) {
	packing := strings.ToLower(r.Header.Get("Content-Encoding"))
	if packing == "identity" {
		packing = ""
	}
	if packing != "" && packing != "snappy" && decompressors[packing] == nil {
		return nil, badRequest("unsupported Content-Encoding: %s", packing)
	}
	limit := int(d.cfg.MaxRequestBytes)
	hint := rpc.MinBuffer
	if r.ContentLength > 0 {
		hint = int(min(r.ContentLength, mem.n))
	}
	var buf *[]byte
	err := mem.readWithin(nil, func() (err error) {
		buf, err = d.buffers.readAll(r.Body, hint, limit)
		return err
	})
	if err == nil && packing != "" && len(*buf) <= limit {
		packed := buf
		buf, err = d.decompress(packing, *packed, limit)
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
