package s3

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// clock is an http.RoundTripper that corrects for clock skew by signing requests again with the server's
// time. Servers reject a signature whose time is off by 15 minutes. Like Amazon's clients, clock learns
// the offset from such a rejection.
type clock struct {
	next        http.RoundTripper
	credentials *credentials.Credentials
	ahead       atomic.Int64 // the server's clock minus ours, in nanoseconds; 0 leaves requests unchanged
}

const (
	// skewed is the clock difference from which a rejection is attributed to skew. The response to a HEAD
	// request gives no reason.
	skewed = 10 * time.Minute

	signTime  = "20060102T150405Z"
	algorithm = "AWS4-HMAC-SHA256"
)

// RoundTrip implements http.RoundTripper. If a request is rejected for clock skew and has no body,
// RoundTrip sends it again. A request with a body is left for the caller to retry.
func (c *clock) RoundTrip(r *http.Request) (*http.Response, error) {
	res, learned, err := c.send(r)
	if learned && (r.Body == nil || r.Body == http.NoBody) {
		res.Body.Close()
		res, _, err = c.send(r)
	} else if learned {
		res.Header.Set("X-Minio-Error-Code", "RequestTimeTooSkewed") // servers use different codes for this
	}
	return res, err
}

// send sends a request. learned is true if it was rejected for clock skew and the offset was updated.
func (c *clock) send(r *http.Request) (res *http.Response, learned bool, err error) {
	if ahead := c.ahead.Load(); ahead != 0 {
		r = c.sign(r, time.Now().Add(time.Duration(ahead)))
	}
	res, err = c.next.RoundTrip(r)
	if err != nil {
		return nil, false, err
	}
	there, err := http.ParseTime(res.Header.Get("Date"))
	if err != nil {
		return res, false, nil // no usable Date header
	}
	signed, err := time.Parse(signTime, r.Header.Get("X-Amz-Date"))
	refused := res.StatusCode == http.StatusForbidden || res.StatusCode == http.StatusBadRequest // as Garage does
	if err != nil || !refused || there.Sub(signed).Abs() < skewed {
		return res, false, nil
	}
	c.ahead.Store(int64(time.Until(there)))
	return res, true, nil
}

// sign returns a copy of r that is signed for the time at. It handles only Signature Version 4 without
// streaming, and returns other requests unchanged.
func (c *clock) sign(r *http.Request, at time.Time) *http.Request {
	rest, ok := strings.CutPrefix(r.Header.Get("Authorization"), algorithm+" Credential=")
	scope, rest, _ := strings.Cut(rest, ", SignedHeaders=")
	signed, _, found := strings.Cut(rest, ", Signature=")
	parts := strings.Split(scope, "/") // key, day, region, service, aws4_request
	sum := r.Header.Get("X-Amz-Content-Sha256")
	if !ok || !found || len(parts) != 5 || strings.HasPrefix(sum, "STREAMING-"+algorithm) {
		return r
	}
	who, err := c.credentials.GetWithContext(nil)
	if err != nil || who.AccessKeyID != parts[0] {
		return r // the credentials were just renewed
	}
	parts = parts[1:]
	r = r.Clone(r.Context())
	moment := at.UTC().Format(signTime)
	r.Header.Set("X-Amz-Date", moment)
	parts[0] = moment[:8]

	text := []string{r.Method, s3utils.EncodePath(r.URL.Path), strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20")}
	for name := range strings.SplitSeq(signed, ";") {
		var values []string
		for _, v := range r.Header.Values(name) {
			values = append(values, strings.Join(strings.Fields(v), " "))
		}
		if name == "host" {
			values = []string{r.Host}
			if r.Host == "" {
				values[0] = r.URL.Host
			}
		}
		text = append(text, name+":"+strings.Join(values, ","))
	}
	whole := sha256.Sum256([]byte(strings.Join(append(text, "", signed, sum), "\n")))
	key := []byte("AWS4" + who.SecretAccessKey)
	for _, part := range append(parts, strings.Join([]string{algorithm, moment, strings.Join(parts, "/"), hex.EncodeToString(whole[:])}, "\n")) {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(part))
		key = h.Sum(nil)
	}
	r.Header.Set("Authorization", algorithm+" Credential="+who.AccessKeyID+"/"+strings.Join(parts, "/")+", SignedHeaders="+signed+", Signature="+hex.EncodeToString(key))
	return r
}
