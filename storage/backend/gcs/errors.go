package gcs

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/api/googleapi"

	"github.com/clewtrace/clew/storage/backend/bucket"
)

const credentialsRemedy = "set storage.gcs.credentials_file, or give this pod or machine a service account: see docs/storage.md"

var (
	kindCredentials = &bucket.Kind{Name: "credentials", Remedy: credentialsRemedy}
	kindNoToken     = &bucket.Kind{Name: "credentials", Remedy: "no access token was issued. If this persists, " + credentialsRemedy, Temporary: true, Unprocessed: true}
	kindBucket      = &bucket.Kind{Name: "bucket", Remedy: "create the bucket, or correct storage.gcs.bucket"}
	kindForeign     = &bucket.Kind{Name: "endpoint", Remedy: "the response is not from Google Cloud Storage: check storage.gcs.endpoint and the proxy"}
)

// classified gives an error of the client library its kind, and a text of one line. Status 404 means that the
// object is missing if the request was for an existing object, and otherwise that the bucket is.
func classified(err error, ofObject bool) error {
	var answer *googleapi.Error
	if !errors.As(err, &answer) {
		return err
	}
	message := strings.Join(strings.Fields(cmp.Or(answer.Message, answer.Body)), " ")
	k := bucket.KindOfStatus(answer.Code)
	switch lower := strings.ToLower(message); {
	case k == bucket.NotFound && strings.Contains(lower, "<html"): // a proxy's 404 does not mean that the object is missing
		k = kindForeign
	case k == bucket.NotFound && (!ofObject || strings.Contains(lower, "bucket does not exist")):
		k = kindBucket
	case answer.Code == http.StatusUnauthorized:
		k = kindCredentials
	case answer.Code == http.StatusTooManyRequests:
		k = bucket.TooSoon
	case answer.Code == http.StatusBadRequest && strings.Contains(lower, "doesn't match calculated"):
		k = bucket.Damaged
	case k == nil:
		k = kindForeign
	}
	return bucket.WithKind(fmt.Errorf("status %d: %.300s", answer.Code, message), k)
}

// operation is bucket.Protocol.Operation.
func operation(r *http.Request) string {
	switch q := r.URL.Query(); {
	case q.Has("upload_id"):
		return "upload_part"
	case q.Get("uploadType") == "resumable":
		return "upload_begin"
	case r.Method == http.MethodPost:
		return "put"
	case r.Method == http.MethodDelete:
		return "delete"
	case q.Get("alt") == "media":
		return "get"
	case strings.Contains(r.URL.EscapedPath(), "/o/"):
		return "head"
	case strings.HasSuffix(r.URL.Path, "/o"):
		return "list"
	}
	return "settings"
}

// inspect is bucket.Protocol.Inspect.
func inspect(op string, r *http.Request, res *http.Response) (*bucket.Kind, error) {
	if err := bucket.RefuseRedirect(res); err != nil {
		return nil, err
	}
	switch {
	case res.StatusCode != http.StatusOK:
	case op == "get" && !bucket.Fits(r.Header.Get("Range"), res.ContentLength):
		return nil, bucket.ErrWhole
	case op != "upload_begin" && op != "upload_part" && strings.HasPrefix(res.Header.Get("Content-Type"), "text/html"):
		return nil, bucket.WithKind(errors.New("the response is a web page"), kindForeign)
	}
	return bucket.KindOfStatus(res.StatusCode), nil
}
