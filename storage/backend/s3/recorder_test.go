package s3_test

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/s3"
)

// recorder stands for what the test server is not: Amazon's services for the
// credentials of roles, a bucket with encryption, and an HTTP proxy before them. It
// keeps what was sent to the bucket.
type recorder struct {
	*httptest.Server
	tls *httptest.Server // where CONNECT leads

	mu      sync.Mutex
	got     []*http.Request
	roles   int    // credentials given
	fail    bool   // answers the next request with ExpiredToken
	denied  bool   // answers every request with AccessDenied
	uploads string // the answer to every list of them
}

func record(t *testing.T) *recorder {
	r := &recorder{}
	r.Server = httptest.NewServer(r)
	r.tls = httptest.NewUnstartedServer(r)
	r.tls.Config.ErrorLog = log.New(io.Discard, "", 0)
	r.tls.StartTLS()
	t.Cleanup(r.Close)
	t.Cleanup(r.tls.Close)
	return r
}

func (r *recorder) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if req.Method == http.MethodConnect {
		r.connect(w)
		return
	}
	body, _ := io.ReadAll(req.Body)
	r.mu.Lock()
	defer r.mu.Unlock()
	const secrets = `"SecretAccessKey":"secret","Token":"token","Expiration":%q`
	expires := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	switch path := req.URL.Path; {
	case path == "/latest/api/token":
		io.WriteString(w, "imds")
	case path == "/latest/meta-data/iam/security-credentials/":
		io.WriteString(w, "clew")
	case path == "/latest/meta-data/iam/security-credentials/clew" && req.Header.Get("X-aws-ec2-metadata-token") == "imds",
		path == "/pod" && req.Header.Get("Authorization") == "pod token":
		r.roles++
		fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"ROLE%d",`+secrets+`}`, r.roles, expires)
	case strings.Contains(string(body), "Action=AssumeRoleWithWebIdentity") && strings.Contains(string(body), "WebIdentityToken=jwt") && strings.Contains(string(body), "RoleArn=arn"):
		r.roles++
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>ROLE%d</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>token</SessionToken><Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, r.roles, expires)
	default:
		r.bucket(w, req)
	}
}

// bucket answers as S3 would.
func (r *recorder) bucket(w http.ResponseWriter, req *http.Request) {
	r.got = append(r.got, req)
	w.Header().Set("ETag", `"tag"`)
	w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
	switch op := s3.Operation(req); {
	case r.denied:
		refuse(w, http.StatusForbidden, "AccessDenied", "")
	case r.fail:
		r.fail = false
		w.WriteHeader(http.StatusBadRequest)
		io.WriteString(w, `<Error><Code>ExpiredToken</Code></Error>`)
	case req.URL.Query().Has("uploads") && req.Method == http.MethodGet:
		io.WriteString(w, r.uploads)
	case op == "upload_begin":
		io.WriteString(w, `<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>`)
	case op == "upload_end":
		io.WriteString(w, `<CompleteMultipartUploadResult><Bucket>b</Bucket><Key>k</Key><ETag>"tag"</ETag></CompleteMultipartUploadResult>`)
	case op == "get", op == "head":
		w.Header().Set("Content-Length", "1")
		if op == "get" {
			io.WriteString(w, "x")
		}
	}
}

// connect leads to the server with TLS, whatever was asked for.
func (r *recorder) connect(w http.ResponseWriter) {
	up, err := net.Dial("tcp", r.tls.Listener.Addr().String())
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	down, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		up.Close()
		return
	}
	io.WriteString(down, "HTTP/1.1 200 OK\r\n\r\n")
	go func() { io.Copy(up, down); up.Close() }()
	go func() { io.Copy(down, up); down.Close() }()
}

// authority is a file with the certificate of the server with TLS.
func (r *recorder) authority(t *testing.T) string {
	return write(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.tls.Certificate().Raw})))
}

func write(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}
