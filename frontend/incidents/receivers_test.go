package incidents

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// allReceivers has one receiver of each type. No request leaves the test, because onCall is the transport.
const allReceivers = `
receivers:
  - {name: webhook, webhook: {url: "http://127.0.0.1:1/webhook"}}
  - {name: slack, slack: {url: "http://127.0.0.1:1/slack"}}
  - {name: pagerduty, pagerduty: {url: "http://127.0.0.1:1/pagerduty", routing_key: "0123456789abcdef0123456789abcdef"}}
routes:
  - {receivers: [webhook, slack, pagerduty], %s}
`

// onCall keeps what receivers get.
type onCall struct {
	t *testing.T

	mu     sync.Mutex
	bodies map[string][]string // by receiver
	read   int                 // of the webhook's
}

func newOnCall(t *testing.T) *onCall { return &onCall{t: t, bodies: map[string][]string{}} }

// notifier completes some options with the receivers, whose route has some conditions.
func (c *onCall) notifier(o notify.Options, store backend.Store, route string) *notify.Notifier {
	return c.notifierWith(o, store, fmt.Sprintf(allReceivers, route))
}

// notifierWith completes some options with a receivers file.
func (c *onCall) notifierWith(o notify.Options, store backend.Store, file string) *notify.Notifier {
	o.File = filepath.Join(c.t.TempDir(), "receivers.yaml")
	o.Store = store
	o.Transport = c
	o.UIOf = func(tenant.ID) string { return "https://clew" }
	if err := os.WriteFile(o.File, []byte(file), 0o600); err != nil {
		c.t.Fatal(err)
	}
	n, err := notify.New(o)
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

func (c *onCall) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	c.mu.Lock()
	defer c.mu.Unlock()
	name := strings.TrimPrefix(r.URL.Path, "/")
	c.bodies[name] = append(c.bodies[name], string(body))
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("ok"))}, err
}

// news returns the status, subject and outcome of each message that the webhook has got since the last call.
func (c *onCall) news() (lines []string) {
	time.Sleep(5 * time.Second) // for the messages of the last round
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, body := range c.bodies["webhook"][c.read:] {
		var message struct {
			Status                          string
			CommonLabels, CommonAnnotations map[string]string
		}
		if err := json.Unmarshal([]byte(body), &message); err != nil {
			c.t.Fatal(err)
		}
		lines = append(lines, strings.TrimSpace(message.Status+" "+subjectOf(message.CommonLabels)+" "+message.CommonAnnotations["outcome"]))
		c.read++
	}
	return lines
}

func (c *onCall) wantNews(want ...string) {
	c.t.Helper()
	if got := c.news(); !slices.Equal(got, want) {
		c.t.Errorf("at %s: the webhook got %q, want %q", time.Now().UTC().Format(time.TimeOnly), got, want)
	}
}

// wantLast checks that the last message to a receiver has some texts.
func (c *onCall) wantLast(receiver string, texts ...string) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.bodies[receiver]
	for _, text := range texts {
		if len(all) == 0 || !strings.Contains(all[len(all)-1], text) {
			c.t.Errorf("the last message to %s lacks %q: %s", receiver, text, all)
		}
	}
}

// pagedShop is a shop with receivers, whose rounds run every minute.
type pagedShop struct {
	*shop
	*onCall
	next float64 // the minute of the next round
	stop func()
}

// inPagedShop runs a test whose first round is at minute 29.
func inPagedShop(t *testing.T, test func(*testing.T, *pagedShop)) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		p := &pagedShop{shop: s, onCall: newOnCall(t), next: 29, stop: func() {}}
		p.restart()
		defer func() { p.stop() }()
		test(t, p)
	})
}

func TestIncidentSaysWhereItWasSent(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 60, faults: []fault{{place: "s1", from: 25, to: 35, failing: 1, message: "broken"}}})
		listAt := func(last float64) Incident {
			for ; p.next <= last; p.next++ {
				p.roundAt(p.next)
				p.news()
			}
			h, err := p.List(t.Context(), p.o.Querier, tenant.Single, &Query{End: time.Now(), Limit: 10})
			if err != nil || len(h.Incidents) != 1 {
				t.Fatalf("%+v: %v", h, err)
			}
			firing, err := p.List(t.Context(), p.o.Querier, tenant.Single, &Query{Firing: true, End: time.Now(), Limit: 10})
			if err != nil || (len(firing.Incidents) == 1) != h.Incidents[0].Firing {
				t.Fatalf("those that fire: %+v: %v", firing, err)
			}
			return h.Incidents[0]
		}
		all := []string{"pagerduty", "slack", "webhook"}
		if i := listAt(31); !i.Firing || !reflect.DeepEqual(i.Delivery, &notify.Delivery{Sent: all, Waiting: []string{}}) {
			t.Errorf("while it fires: %t, %+v", i.Firing, i.Delivery)
		}
		if i := listAt(55); i.Firing || i.Delivery != nil || !slices.Equal(i.SentTo, all) {
			t.Errorf("afterwards: %t, %+v, %q", i.Firing, i.Delivery, i.SentTo)
		}
		r := p.stored().Incidents[0]
		r.Namespaces = map[string][]string{"s1": {"shop"}}
		if !r.restrict(redact.Parse("shop")) || r.SentTo != nil {
			t.Errorf("a namespace-restricted user gets %q", r.SentTo)
		}
	})
}

// restart replaces the frontend with one that has only the store in common with it.
func (p *pagedShop) restart() {
	p.stop()
	o := p.o
	o.Notifier = p.notifier(notify.Options{}, o.Store, "")
	started := p.started
	p.Keeper = New(p.cfg, o)
	p.started = started
	p.worker = p.newWorker(tenant.Single, duty.NewState(o.Store, tenant.Single, dutyName))
	ctx, cancel := context.WithCancel(p.shop.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { p.worker.feed.Run(ctx) })
	p.stop = func() {
		cancel()
		wg.Wait()
	}
}

// until runs the rounds up to a minute, and checks what the webhook has got meanwhile.
func (p *pagedShop) until(last float64, want ...string) {
	p.shop.t.Helper()
	for ; p.next <= last; p.next++ {
		p.roundAt(p.next)
	}
	p.wantNews(want...)
}

// only returns the one stored incident, apart from its earlier spells.
func (p *pagedShop) only() *incident {
	p.shop.t.Helper()
	all := slices.DeleteFunc(p.stored().Incidents, func(r *incident) bool { return r.PartOf != "" })
	if len(all) != 1 {
		text, _ := json.Marshal(titles(&History{Incidents: p.history(Query{})}))
		p.shop.t.Fatalf("at minute %g, the incidents are %s", p.next-1, text)
	}
	return all[0]
}
