package remotewrite

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// unanswered adds a call of web whose server has sent no span yet.
func (w *world) unanswered(host string) *call {
	c := edgeOf("web", host)
	c.key.Server.Kind, c.key.Connection = rollups.External, rollups.VirtualNode
	w.add(c, span("client", c.start))
	return c
}

// answered adds the server's span of a call, which starts some time after the client's.
func (w *world) answered(c *call, server string, after time.Duration) {
	w.add(span("server", c.start.Add(after)))
	w.change(func() {
		c.key.Server, c.key.Connection = rollups.Node{Name: server}, rollups.Direct
		c.start, c.duration = c.start.Add(after), c.duration/3
	})
}

// wantEdges checks the calls of some edges in their counter and in their classic histograms.
func (w *world) wantEdges(calls float64, texts ...string) {
	w.Helper()
	for _, metric := range []string{promnames.MetricRequests, promnames.MetricServerSeconds + "_count", promnames.MetricClientSeconds + "_count"} {
		w.wantAbout(calls, append([]string{metric}, texts...)...)
	}
}

// TestLateServersCountOnce has the spans of two servers arrive minutes or hours late, beside late calls to a database.
// Some failures are known only to the server.
func TestLateServersCountOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, weights := range [][]float64{{1}, {1, 4, 10.0 / 3}} {
		inBubble(t, "histograms: both", func(w *world) {
			w.limits.Store(weighted())
			p, due := w.start(nil), map[int][]func(){}
			var sent, failed, queries float64
			const busy, longest = 60, 140
			for minute := range busy + longest {
				for i := 0; i < 3 && minute < busy; i++ {
					server := []string{"stock", "pay"}[rng.IntN(2)]
					c, fault := w.unanswered(server+[]string{"", ":8080"}[rng.IntN(2)]), rng.IntN(6)
					weight := weights[rng.IntN(len(weights))]
					w.change(func() { c.weight, c.failed, c.duration = weight, fault == 0, time.Duration(1e6+rng.Int64N(1e9)) })
					if sent += weight; fault < 2 {
						failed += weight
					}
					query := edgeOf("web", "db")
					query.key.Connection = rollups.ToDatabase
					queries++
					at := minute + []int{0, 2, 7, longest}[rng.IntN(4)]
					due[at] = append(due[at], func() {
						w.answered(c, server, 0)
						w.change(func() { c.failed = fault < 2 })
						w.add(query)
					})
				}
				for _, arrive := range due[minute] {
					arrive()
				}
				if minute%45 == 44 {
					p.kill()
					p = w.start(nil)
				}
				time.Sleep(time.Minute)
			}
			time.Sleep(settlingOfEdges)
			w.wantEdges(sent + queries)
			w.wantEdges(queries, `server="db"`)
			w.wantAbout(sent+queries, `"`+promnames.MetricServerSeconds+`"`)
			w.wantAbout(failed, promnames.MetricFailed)
			for _, s := range w.to.find("_bucket") {
				if n := w.to.increaseOf(&s); len(weights) == 1 && !isWhole(n) {
					w.Fatalf("%s has %v calls", s.labels, n)
				}
			}
		})
	}
}

// TestServerThatIsAlwaysLate: the virtual node keeps the most calls that it had at once, and the real edge gets the rest.
func TestServerThatIsAlwaysLate(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.start(nil)
		for range 5 {
			c := w.unanswered("shop")
			time.Sleep(4 * time.Minute)
			w.answered(c, "shop", 0)
			time.Sleep(6 * time.Minute)
		}
		w.wantEdges(1, "virtual_node")
		w.wantEdges(5)
	})
}

// TestServerInTheNextMinute has a call leave one tier and enter another.
func TestServerInTheNextMinute(t *testing.T) {
	for _, late := range []time.Duration{100 * time.Second, 160 * time.Second, 220 * time.Second} {
		inBubble(t, "", func(w *world) {
			w.start(nil)
			c := w.unanswered("shop:80")
			time.Sleep(late)
			w.answered(c, "shop", time.Minute)
			time.Sleep(settlingOfEdges)
			w.wantEdges(1)
		})
	}
}

// TestRecountWhileStopped moves calls to another server and to another client, and no process sees an outdated block.
func TestRecountWhileStopped(t *testing.T) {
	inBubble(t, "", func(w *world) {
		p := w.start(nil)
		var edges []*call
		for range 130 {
			edges = append(edges, edgeOf("web", "shop"))
			w.add(edges[len(edges)-1], span("op", time.Now()))
			time.Sleep(time.Minute)
		}
		time.Sleep(2 * time.Minute)
		p.kill()
		w.change(func() {
			for i := 0; i < len(edges); i += 5 {
				edges[i].key.Server.Name, edges[i+1].key.Client.Name = "queue", "queue"
			}
		})
		w.start(nil)
		w.add(edgeOf("web", "shop"), edgeOf("web", "queue"), span("op", time.Now()))
		time.Sleep(settlingOfEdges)
		w.wantEdges(131, `client="web", server="shop"`)
		w.wantEdges(132)
	})
}

// TestLateCallsBesideADeletion: the calls that are gone have not moved to the series of the late ones.
func TestLateCallsBesideADeletion(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.start(nil)
		began := time.Now()
		for range 5 {
			w.add(edgeOf("web", "shop"), span("deleted", began))
		}
		time.Sleep(10 * time.Minute)
		w.change(func() {
			for _, c := range w.calls {
				c.gone = true
			}
		})
		for _, late := range []*call{edgeOf("web", "pay"), edgeOf("cron", "shop"), span("late", began), span("late", began)} {
			late.start = began
			w.add(late)
		}
		time.Sleep(settling)
		w.exact(false)
	})
}

// TestLaterCopyOfASpan replaces spans that were sent by copies that last longer. One has another status too.
func TestLaterCopyOfASpan(t *testing.T) {
	for _, late := range []time.Duration{100 * time.Second, 10 * time.Minute} {
		inBubble(t, "histograms: both", func(w *world) {
			w.start(nil)
			longer, failed := span("longer", time.Now()), span("failed", time.Now())
			w.add(longer, failed)
			time.Sleep(late)
			w.change(func() { longer.duration, failed.duration, failed.key.Status = late, late, 2 })
			w.add(span("other", longer.start))
			time.Sleep(settling)
			for _, metric := range []string{calls, latency, "latency_count"} {
				w.wantIncrease(3, metric)
				w.wantIncrease(1, metric, `"other"`)
			}
		})
	}
}

// TestFailureOfAJobIsNotBlamedOnTheNextBatch has a healthy job start an hour after one has failed.
func TestFailureOfAJobIsNotBlamedOnTheNextBatch(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.start(nil)
		job := span("job", time.Now())
		w.add(job)
		time.Sleep(4 * time.Minute)
		w.change(func() { job.failed, job.key.Status = true, 2 })
		time.Sleep(time.Hour)
		w.add(span("job", time.Now()))
		time.Sleep(4 * time.Minute)
		w.wantIncrease(2, calls)
		w.wantIncrease(0, calls, "STATUS_CODE_ERROR")
	})
}

// TestJobsThatAreSentAtTheirStart has every other job fail. Each failure is sent in place of a later start.
func TestJobsThatAreSentAtTheirStart(t *testing.T) {
	inBubble(t, "histograms: both", func(w *world) {
		w.start(nil)
		for i := range 7 {
			job := span("job", time.Now())
			w.add(job)
			time.Sleep(4 * time.Minute)
			w.change(func() {
				if job.duration = 4 * time.Minute; i%2 == 1 {
					job.failed, job.key.Status = true, 2
				}
			})
			time.Sleep(6 * time.Minute)
			for _, metric := range []string{calls, latency, "latency_count"} {
				w.wantIncrease(float64(i+1), metric)
				w.wantIncrease(float64(i/2), metric, "STATUS_CODE_ERROR")
			}
		}
	})
}

// TestCallsThatWereSentTwice loads a ledger as 0.6.0 leaves it after a late server. New calls must not make up for that.
func TestCallsThatWereSentTwice(t *testing.T) {
	inBubble(t, "", func(w *world) {
		p := w.start(nil)
		c := w.unanswered("shop")
		time.Sleep(3 * time.Minute)
		p.kill()
		time.Sleep(time.Second)
		state := duty.NewState(&w.store, tenant.Single, dutyPrefix+"main")
		data, version, err := state.Load(w.Context(), stateVersion)
		must(t, err)
		l, err := decodeLedger(data, version)
		must(t, err)
		for _, e := range l.entries {
			if e.isVirtual() {
				e.total.clear()
				e.tier[hours].clear()
			}
		}
		must(t, state.Save(w.Context(), version, l.encode()))
		w.change(func() { c.gone = true })

		w.start(nil)
		w.add(edgeOf("web", "shop"), span("op", time.Now()))
		time.Sleep(3 * time.Minute)
		w.wantEdges(1, `client="web", server="shop"`)
	})
}
