package s3

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// maxDocument limits the size of an XML response. A listing has up to 1,000 keys of 1 KiB, which escaping
// can make three times as long, and their metadata.
const maxDocument = 8 << 20

var (
	errShort   = errors.New("the answer ended early")
	errForeign = errors.New("the response is not from an S3 server")
	// errWhole reports a server that ignores the Range header, as RFC 9110 allows. Tolerating that would
	// transfer the whole object for every range.
	errWhole = errors.New("the response has the whole object instead of the requested range")
)

// wrongServer is the target of a redirect that did not come from an S3 server.
type wrongServer string

func (e wrongServer) Error() string { return "the response redirects to " + string(e) }

// inspect checks a response for failures that its status does not show. If a successful response contains
// an S3 error, it returns the error's kind.
//
// A server can hit an error after it has sent status 200, and minio-go would read that as an empty
// listing. A proxy can also answer in place of the server: its HTML page is not a listing, and its 404
// does not mean that the object is missing.
func inspect(op string, r *http.Request, res *http.Response) (*kind, error) {
	ok := res.StatusCode < http.StatusMultipleChoices
	redirect := !ok && res.StatusCode < http.StatusBadRequest && res.StatusCode != http.StatusNotModified
	switch {
	case r.Method == http.MethodHead:
		return nil, nil
	case res.StatusCode == http.StatusOK && op == "get" && !fits(r.Header.Get("Range"), res.ContentLength):
		return nil, errWhole
	case ok && (r.Method == http.MethodPost || r.Method == http.MethodGet && op != "get"), redirect, res.StatusCode == http.StatusNotFound:
	default:
		return nil, nil
	}
	raw, err := io.ReadAll(io.LimitReader(res.Body, maxDocument))
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errShort // http.Client would replace an EOF error with another error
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
			return nil, errShort
		}
		res.StatusCode = http.StatusBadRequest // makes minio-go parse the error; the code in the body identifies it
		return kindOf(inside), nil
	case root == "Error":
	case ok && empty:
		return nil, errShort
	case ok && (root == "" || root == "html"), !ok && !redirect && !empty:
		return nil, fmt.Errorf("%w: %s", errForeign, res.Status)
	case redirect && res.Header.Get("Location") != "":
		return nil, wrongServer(res.Header.Get("Location"))
	}
	return nil, nil
}

// fits reports whether the Range header asked is empty or covers a whole object of the given size. A size
// of -1 means unknown.
func fits(asked string, size int64) bool {
	return asked == "" || size >= 0 && asked == fmt.Sprintf("bytes=0-%d", size-1)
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
