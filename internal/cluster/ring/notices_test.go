package ring

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// ears note what a member hears.
type ears struct {
	mu  sync.Mutex
	all []string
}

func (e *ears) hear(of Topic, tenant string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if what := of.String() + " of " + tenant; !slices.Contains(e.all, what) {
		e.all = append(e.all, what)
	}
}

func (e *ears) heard() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	slices.Sort(e.all)
	return strings.Join(e.all, ", ")
}

// TestNotices checks that members receive the notices they subscribe to. One member is unreachable at
// first, and another runs an earlier version.
func TestNotices(t *testing.T) {
	l := newLab(t)
	var of [3]ears
	as := func(i int, r Roles) options {
		return func(_ *Config, o *Options) { o.Roles, o.OnNotice = r, of[i].hear }
	}
	a := l.start("a", "1", as(0, Ingester|Frontend))
	b := l.start("b", "2", as(1, Distributor))
	c := l.start("c", "3", as(2, Compactor))
	for _, n := range []*node{a, b, c} {
		testwait.Until(t, n.cfg.Name+" knows all", func() bool { return len(n.View().All()) == 3 && len(n.View().With(everyRole)) == 3 })
	}
	testwait.Until(t, "they are informed", func() bool { return b.HearsAll(LimitsChanged) && c.HearsAll(BlocksChanged) })
	a.Notify(LimitsChanged, "x")
	a.Notify(BlocksChanged, "x")
	a.Notify(BlocksChanged, "y")
	a.Notify(BlocksChanged, "y")
	testwait.Until(t, "b and c are told", func() bool { return of[1].heard() == "limits of x" && of[2].heard() == "blocks of x, blocks of y" })
	if of[0].heard() != "" {
		t.Errorf("who tells hears %s", of[0].heard())
	}
	// What is told before others are known, and just before the end, arrives as well.
	d := l.start("d", "4", as(0, Ingester))
	d.Notify(BlocksChanged, "early")
	testwait.Until(t, "c is told of what came early", func() bool { return strings.Contains(of[2].heard(), "early") })
	d.Notify(BlocksChanged, "late")
	d.quit()
	testwait.Until(t, "c is told of what came late", func() bool { return strings.Contains(of[2].heard(), "late") })
	// Who sets limits may do so where nobody hears it.
	f := l.start("f", "5", as(0, Frontend))
	testwait.Until(t, "f is there", func() bool { return len(b.View().With(Frontend)) == 2 && b.HearsAll(LimitsChanged) })
	testwait.Until(t, "a knows f", func() bool { return len(a.View().With(Frontend)) == 2 && f.HearsAll(SpansArrived) })
	a.Notify(SpansArrived, "z")
	testwait.Until(t, "f is told of spans", func() bool { return of[0].heard() == "spans of z" })
	f.kill()
	testwait.Until(t, "b does not count on f", func() bool { return !b.HearsAll(LimitsChanged) && c.HearsAll(BlocksChanged) })
}

const everyRole = Distributor | Ingester | Frontend | Querier | Compactor

// TestNoticesAreDue checks when notices are sent: immediately for limits, rate-limited for blocks, and
// again after a failed delivery.
func TestNoticesAreDue(t *testing.T) {
	now := time.Now()
	l := &pendingNotices{notices: map[notice]bool{}}
	if l.due(now) {
		t.Error("nothing is sent")
	}
	l.notices[notice{BlocksChanged, "x"}] = true
	if !l.due(now) {
		t.Error("the first one waits")
	}
	l.after = now.Add(noticesEvery)
	if l.due(now) {
		t.Error("blocks do not wait")
	}
	l.notices[notice{LimitsChanged, "x"}] = true
	if !l.due(now) {
		t.Error("limits wait")
	}
	if l.sending = true; l.due(now) {
		t.Error("two are under way")
	}
}

// TestNoticesOnTheWire checks that invalid notices and notices from later versions are skipped.
func TestNoticesOnTheWire(t *testing.T) {
	m := &message{sender: "s", notices: []notice{{LimitsChanged, "x"}, {1 << 20, "x"}, {BlocksChanged, ""}, {BlocksChanged, "a\x00b"}, {BlocksChanged, strings.Repeat("n", 150)}}}
	got, err := decodeMessage(m.encode())
	want := []notice{{LimitsChanged, "x"}, {BlocksChanged, strings.Repeat("n", 150)}}
	if err != nil || !reflect.DeepEqual(got.notices, want) || len(got.refused) != 2 {
		t.Errorf("%+v, refused %v, %v", got.notices, fmt.Sprint(got.refused), err)
	}
}
