package system

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os/exec"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

// rushRate is the high push rate: as much as two CPUs can handle beside the rest of the test.
const rushRate = 10_000 // spans a second

// rush pushes at a high rate while an ingester is killed and comes back. The spans are
// counted in the end.
func (w *witness) rush(rng *rand.Rand, long time.Duration) {
	bin, err := harness.Clew()
	if err != nil {
		w.t.Error(err)
		return
	}
	long = max(long, 3*time.Second) // the generator needs some of it to start
	load := exec.Command(bin, "load", "--url", one(rng, w.of("distributor")).host.addr+":4317", "--replay", "--rate", strconv.Itoa(rushRate),
		"--duration", long.String(), "--late-traces", "0", "--timeout", "10s", "--retry-for", "5m", "--quiet", "--output", "json")
	load.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	done := make(chan error, 1)
	var out []byte
	go func() {
		var err error
		out, err = load.Output()
		done <- err
	}()
	time.Sleep(long / 3)
	killed(long/3, one(rng, w.of("ingester")))
	if err := <-done; err != nil {
		w.t.Errorf("clew load: %v\n%s", err, out)
		return
	}
	var report struct {
		Spans struct{ Sent, Acked int }
	}
	if err := json.Unmarshal(out, &report); err != nil || report.Spans.Acked == 0 {
		w.t.Errorf("clew load says %s: %v", out, err)
	}
	w.rushed.sent += report.Spans.Sent
	w.rushed.acked += report.Spans.Acked
}

// countRush compares what rush pushed with what is stored.
func (w *witness) countRush() {
	if w.rushed.acked == 0 {
		return
	}
	v := url.Values{"q": {`{ resource.service.name != "traffic" } | count_over_time()`}}
	v.Set("start", strconv.FormatUint(w.Start(0)/1e9-1, 10))
	v.Set("end", strconv.FormatInt(time.Now().Unix()+60, 10))
	// This reads all blocks, on two CPUs that may be busy.
	began := time.Now()
	body, whole, err := w.get(w.t.Context(), w.of("frontend")[0].url("")+"/api/metrics/query?"+v.Encode(), "application/json")
	var answer struct{ Series []struct{ Value float64 } }
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	got := 0
	for _, s := range answer.Series {
		got += int(s.Value)
	}
	w.t.Logf("pushed at a high rate: %d spans acknowledged, %d sent, %d there, counted in %v", w.rushed.acked, w.rushed.sent, got, time.Since(began).Round(100*time.Millisecond))
	if err != nil || !whole || got < w.rushed.acked || got > w.rushed.sent {
		w.t.Errorf("pushed at a high rate: %d spans acknowledged, %d sent, %d there; the answer is whole: %t; %v", w.rushed.acked, w.rushed.sent, got, whole, err)
	}
}

// partsFail writes blocks that are large enough for multipart uploads. Many parts fail, and the requests
// that complete the uploads fail or lose their responses.
func (w *witness) partsFail(rng *rand.Rand, long time.Duration) {
	var parts, ends atomic.Int64 // that failed
	throw := dice(rng)
	w.bucket.Hook(func(operation, _ string) (f s3test.Fault) {
		switch operation {
		case "upload_part":
			f = []s3test.Fault{{}, {}, {Reset: true}, {Lost: true}, {Status: http.StatusInternalServerError, Code: "InternalError"}}[throw(5)]
			if f != (s3test.Fault{}) {
				parts.Add(1)
			}
		case "upload_end":
			f = []s3test.Fault{{}, {Reset: true}, {Lost: true}, {Lost: true}, {Status: http.StatusInternalServerError, Code: "InternalError"}}[throw(5)]
			if f != (s3test.Fault{}) {
				ends.Add(1)
			}
		}
		return f
	})
	w.Weigh(64 << 10)
	const most = 2 * time.Minute
	for began := time.Now(); time.Since(began) < long || parts.Load() == 0 || ends.Load() == 0; time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > long+most {
			w.t.Errorf("within %v %d parts and %d ends of uploads failed: no block is large enough", most, parts.Load(), ends.Load())
			break
		}
	}
	w.Weigh(0)
	w.bucket.Hook(nil)
	w.t.Logf("%d parts failed, and %d times to put them together", parts.Load(), ends.Load())
}
