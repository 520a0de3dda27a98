package stores

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/clewtrace/clew/storage/backend"
)

// mishap is what happens to a conditional write.
type mishap struct {
	applied bool // the server applies the write if its condition holds; otherwise it does not read the body
	status  int  // of the response; 0 closes the connection instead
}

// oneObject is a bucket of any provider with one object, whose tags count its writes.
type oneObject struct {
	mu      sync.Mutex
	mishaps []mishap // of the next writes
	tag     int      // 0 if the object is missing
	mark    string
	writes  int // requests
}

var markInBody = regexp.MustCompile(`"clew-upload":"([^"]+)"`)

func (o *oneObject) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r.Method == http.MethodHead || r.Method == http.MethodGet {
		o.describe(w, r)
		return
	}
	if o.writes++; len(o.mishaps) == 0 {
		if o.apply(r) {
			o.describe(w, r)
		} else {
			refuse(http.StatusPreconditionFailed, "ConditionNotMet")(w, r)
		}
		return
	}
	m := o.mishaps[0]
	if o.mishaps = o.mishaps[1:]; m.applied {
		o.apply(r)
	}
	if m.status == 0 {
		panic(http.ErrAbortHandler)
	}
	refuse(m.status, "ServerBusy")(w, r)
}

func (o *oneObject) apply(r *http.Request) bool {
	body, _ := io.ReadAll(r.Body)
	if cmp.Or(strings.Trim(r.Header.Get("If-Match"), `"`), r.URL.Query().Get("ifGenerationMatch"), "0") != strconv.Itoa(o.tag) {
		return false
	}
	o.tag++
	o.mark = r.Header.Get("X-Amz-Meta-Clew-Upload") + r.Header.Get("X-Ms-Meta-Clewupload")
	if m := markInBody.FindSubmatch(body); m != nil {
		o.mark = string(m[1])
	}
	return true
}

func (o *oneObject) describe(w http.ResponseWriter, r *http.Request) {
	if o.tag == 0 {
		refuse(http.StatusNotFound, "BlobNotFound")(w, r)
		return
	}
	w.Header().Set("ETag", fmt.Sprintf(`"%d"`, o.tag))
	w.Header().Set("Last-Modified", "Sat, 01 Jan 2000 00:00:00 GMT")
	w.Header().Set("X-Amz-Meta-Clew-Upload", o.mark)
	w.Header().Set("X-Ms-Meta-Clewupload", o.mark)
	if r.Header.Get("X-Ms-Blob-Type") != "" {
		w.WriteHeader(http.StatusCreated)
	}
	fmt.Fprintf(w, `{"generation": "%d", "metadata": {"clew-upload": %q}}`, o.tag, o.mark)
}

func TestSwapAfterAnUncertainAttempt(t *testing.T) {
	cut, lost, busy := mishap{}, mishap{applied: true}, mishap{status: http.StatusServiceUnavailable}
	for name, c := range map[string]struct {
		stored  int
		old     backend.Tag
		mishaps []mishap
		want    backend.Tag // empty for a conflict
		writes  int
	}{
		"refused unread":       {2, "1", []mishap{cut, cut}, "", 1},
		"creation refused":     {2, "", []mishap{cut, cut}, "", 1},
		"never seen":           {1, "1", []mishap{cut, cut}, "2", 3},
		"creation never seen":  {0, "", []mishap{cut}, "1", 2},
		"response lost":        {1, "1", []mishap{lost}, "2", 1},
		"creation's is lost":   {0, "", []mishap{lost}, "1", 1},
		"throttled and beaten": {2, "1", []mishap{busy}, "", 2},
		"applied behind a 503": {1, "1", []mishap{{applied: true, status: busy.status}}, "2", 2},
	} {
		for _, kind := range []string{"s3", "azure", "gcs"} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				t.Parallel()
				o := &oneObject{tag: c.stored, mark: "a rival's", mishaps: c.mishaps}
				cfg, _ := mock(t, kind, o.ServeHTTP)
				tag, err := openMock(t, cfg).Swap(t.Context(), "root", []byte("x"), c.old)
				if tag != c.want || errors.Is(err, backend.ErrConflict) != (c.want == "") {
					t.Errorf("tag %q, %v; want %q", tag, err, c.want)
				}
				o.mu.Lock()
				defer o.mu.Unlock()
				if o.writes != c.writes {
					t.Errorf("sent %d times, want %d", o.writes, c.writes)
				}
			})
		}
	}
}

func TestSwapClaimsNoConflictThatItCannotCheck(t *testing.T) {
	for _, kind := range []string{"s3", "azure", "gcs"} {
		o := &oneObject{tag: 1, mishaps: []mishap{{applied: true}}}
		cfg, _ := mock(t, kind, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodHead || r.Method == http.MethodGet {
				panic(http.ErrAbortHandler)
			}
			o.ServeHTTP(w, r)
		})
		cfg.S3.MaxAttempts = 3
		_, err := openMock(t, cfg).Swap(t.Context(), "root", []byte("x"), "1")
		o.mu.Lock()
		if err == nil || errors.Is(err, backend.ErrConflict) || o.writes != 1 {
			t.Errorf("%s: %v after %d writes", kind, err, o.writes)
		}
		o.mu.Unlock()
	}
}

// The server may close the connection of a refused write at any time, so no later request may get it.
func TestRefusedSwapLeavesNoConnection(t *testing.T) {
	const swaps = 100
	var clients sync.Map
	cfg, requests := mock(t, "s3", func(w http.ResponseWriter, r *http.Request) {
		if _, used := clients.LoadOrStore(r.TLS, true); used {
			t.Error("a connection was used again")
		}
		refuse(http.StatusPreconditionFailed, "PreconditionFailed")(w, r)
	})
	b := openMock(t, cfg)
	for range swaps {
		if _, err := b.Swap(t.Context(), "root", []byte("x"), ""); !errors.Is(err, backend.ErrConflict) {
			t.Fatal(err)
		}
	}
	if requests.Load() != swaps {
		t.Errorf("%d requests for %d swaps", requests.Load(), swaps)
	}
}
