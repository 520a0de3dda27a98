package system

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// missing returns what a search for all spans reports as missing.
func (c *cluster) missing(t *testing.T) string {
	t.Helper()
	res, err := http.Get("http://" + c.host + ":3200/api/metrics/query?since=3h&q=" + url.QueryEscape("{} | count_over_time()"))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("query: %s %s %v", res.Status, text, err)
	}
	if res.Header.Get("Clew-Completeness") == "" {
		return ""
	}
	return string(text)
}

// awaitMissing waits until what results report as missing matches a pattern. "^$" means nothing is
// missing.
func (c *cluster) awaitMissing(t *testing.T, pattern string) {
	t.Helper()
	re := regexp.MustCompile(pattern)
	testwait.NoError(t, "answers lack "+pattern, func() error {
		if said := c.missing(t); !re.MatchString(said) {
			return fmt.Errorf("they lack %q", said)
		}
		return nil
	})
}

// pid is the last process with a name.
func (c *cluster) pid(t *testing.T, name string) int {
	t.Helper()
	pid, err := strconv.Atoi(c.await(t, `(?m)^`+name+` +\| process (\d+):`)[1])
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

// end ends a process, and waits until another one is in its place.
func (c *cluster) end(t *testing.T, name string, s syscall.Signal, meanwhile func()) {
	t.Helper()
	old := c.pid(t, name)
	if err := syscall.Kill(old, s); err != nil {
		t.Fatal(err)
	}
	c.await(t, `(?m)^`+name+` +\| ended: `)
	meanwhile()
	testwait.Until(t, name+" is started again", func() bool { return c.pid(t, name) != old })
}

// TestDepartures removes ingesters from a cluster with one replica, where no other ingester has their
// spans. An ingester that leaves is not reported as missing. One that loses its disk is, until it is given
// up. The S3 server is killed too, and comes back with its data.
func TestDepartures(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel() // it waits most of the time
	c := up(t, "127.77.2.1", "-restart-after", "5s", "-set", "ring.replication_factor=1")
	load := func() { c.run(t, "load", "--url", c.host+":4317", "--replay", "--spans", "5000", "--quiet") }
	load()
	c.awaitMissing(t, "^$")

	res, err := http.Post("http://"+c.host+":3212/ring/prepare-shutdown", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	if res.Body.Close(); res.StatusCode != http.StatusOK {
		t.Fatalf("prepare-shutdown: %s", res.Status)
	}
	c.end(t, "ingester-3", syscall.SIGTERM, func() {
		for begin := time.Now(); time.Since(begin) < time.Second; {
			if said := c.missing(t); said != "" {
				t.Fatalf("one has left, and answers lack %q", said)
			}
		}
	})

	load()
	c.end(t, "ingester-2", syscall.SIGKILL, func() {
		if err := os.RemoveAll(filepath.Join(c.data, "ingester-2")); err != nil {
			t.Fatal(err)
		}
		c.awaitMissing(t, "ingester-2/")
	})
	c.await(t, `(?s)ended: signal: killed.*ingester-1 [^\n]* name=ingester-2 [^\n]* state=ACTIVE`)
	c.awaitMissing(t, "ingester-2/.*lost")
	for _, port := range []string{"3200", "3210"} { // a frontend does not know
		res, err := http.PostForm("http://"+c.host+":"+port+"/ring/forget", url.Values{"name": {"ingester-2"}, "spans": {"lost"}})
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); (res.StatusCode == http.StatusOK) != (port == "3210") {
			t.Errorf("give an ingester up, at port %s: %s", port, res.Status)
		}
	}
	c.awaitMissing(t, "^$")

	before, _ := c.spans(t)
	c.end(t, "s3", syscall.SIGKILL, load)
	for _, port := range []string{"3210", "3211", "3212"} {
		testwait.NoError(t, "port "+port+" has uploaded its blocks", func() error {
			res, err := http.Post("http://"+c.host+":"+port+"/flush", "", nil)
			if err != nil {
				t.Fatal(err)
			}
			if res.Body.Close(); res.StatusCode != http.StatusOK {
				return errors.New(res.Status)
			}
			return nil
		})
	}
	c.awaitMissing(t, "^$")
	if after, _ := c.spans(t); after < before+5000 {
		t.Errorf("%d spans before the S3 server was away, and %d after 5000 more", before, after)
	}
	c.verify(t)
}
