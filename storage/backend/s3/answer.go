package s3

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/clewtrace/clew/storage/backend/bucket"
)

// maxDocument limits the size of an XML response. A listing has up to 1,000 keys of 1 KiB, which escaping
// can make three times as long, and their metadata.
const maxDocument = 8 << 20

var errForeign = errors.New("the response is not from an S3 server")

// Operation returns the value of the operation label for a request.
func Operation(r *http.Request) string {
	q := r.URL.Query()
	switch r.Method {
	case http.MethodGet:
		switch {
		case q.Has("list-type"):
			return "list"
		case q.Has("location"):
			return "location"
		case q.Has("uploads"):
			return "list_uploads"
		}
		return "get"
	case http.MethodHead:
		return "head"
	case http.MethodPut:
		if q.Has("partNumber") {
			return "upload_part"
		}
		return "put"
	case http.MethodPost:
		switch {
		case q.Has("uploads"):
			return "upload_begin"
		case q.Has("uploadId"):
			return "upload_end"
		}
		return "delete"
	}
	if q.Has("uploadId") {
		return "upload_abort"
	}
	return "delete"
}

// kindOfResponse is bucket.Protocol.Inspect.
func kindOfResponse(op string, r *http.Request, res *http.Response) (*bucket.Kind, error) {
	status := kindOfStatus(res.StatusCode)
	inside, err := inspect(op, r, res)
	return cmp.Or(inside, status), err
}

// inspect checks a response for failures that its status does not show. If a successful response contains
// an S3 error, it returns the error's kind.
//
// A server can hit an error after it has sent status 200, and minio-go would read that as an empty
// listing. A proxy can also answer in place of the server: its HTML page is not a listing, and its 404
// does not mean that the object is missing.
func inspect(op string, r *http.Request, res *http.Response) (*bucket.Kind, error) {
	ok := res.StatusCode < http.StatusMultipleChoices
	redirect := !ok && res.StatusCode < http.StatusBadRequest && res.StatusCode != http.StatusNotModified
	switch {
	case r.Method == http.MethodHead:
		return nil, nil
	case res.StatusCode == http.StatusOK && op == "get" && !bucket.Fits(r.Header.Get("Range"), res.ContentLength):
		return nil, bucket.ErrWhole
	case ok && op == "get" && res.Header.Get("ETag") == "" && strings.HasPrefix(res.Header.Get("Content-Type"), "text/html"):
		return nil, fmt.Errorf("%w: %s", errForeign, res.Status)
	case ok && (r.Method == http.MethodPost || r.Method == http.MethodGet && op != "get"), redirect, res.StatusCode == http.StatusNotFound:
	default:
		return nil, nil
	}
	raw, err := io.ReadAll(io.LimitReader(res.Body, maxDocument))
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = bucket.ErrShort // http.Client would replace an EOF error with another error
	}
	if err != nil {
		return nil, err
	}
	res.Body = struct {
		io.Reader
		io.Closer
	}{bytes.NewReader(raw), res.Body}
	root, empty := rootOf(raw), len(bytes.TrimSpace(raw)) == 0
	switch {
	case ok && root == "Error":
		var inside minio.ErrorResponse
		if err := xml.Unmarshal(raw, &inside); err != nil {
			return nil, bucket.ErrShort
		}
		res.StatusCode = http.StatusBadRequest // makes minio-go parse the error; the code in the body identifies it
		return kindOf(inside), nil
	case root == "Error":
	case ok && empty:
		return nil, bucket.ErrShort
	case ok && (root == "" || root == "html"), !ok && !redirect && !empty:
		return nil, fmt.Errorf("%w: %s", errForeign, res.Status)
	case redirect && res.Header.Get("Location") != "":
		return nil, bucket.Redirect(res.Header.Get("Location"))
	}
	return nil, nil
}

// rootOf returns the name of an XML document's root element, or "".
func rootOf(raw []byte) string {
	for d := xml.NewDecoder(bytes.NewReader(raw)); ; {
		t, err := d.Token()
		if err != nil {
			return ""
		}
		if e, ok := t.(xml.StartElement); ok {
			return e.Name.Local
		}
	}
}
