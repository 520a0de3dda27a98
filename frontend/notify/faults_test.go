package notify

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// world injects faults between frontends, their store and the receivers, and checks each message as it arrives.
type world struct {
	*lab
	// harsh adds the faults that excuse a repeated message: crashes, lost replies, and outages of the store.
	harsh bool

	mu       sync.Mutex
	random   *rand.Rand
	calm     bool
	alerts   []Alert // all so far; the index is the ID
	copies   map[string][]messageCopy
	shown    map[string]string // by receiver and fingerprint, the alert that the receiver takes to be firing
	repeated int
}

type messageCopy struct {
	from      *process
	at        time.Time
	replyLost bool
}

// process is a frontend and its network.
type process struct {
	*world
	*frontend
	crashed bool
	// lostAt is when it crashed, or stopped without a store.
	lostAt time.Time
}

func (w *world) draw(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.random.IntN(n)
}

// fails reports whether a request or a reply of the process is lost.
func (p *process) fails(oneIn int) bool {
	lost := p.draw(oneIn) == 0
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.crashed || lost && !p.calm
}

var errLost = errors.New("lost")

func (p *process) aroundStore(_, _ string, do func() error) error {
	time.Sleep(time.Duration(p.draw(100)) * time.Millisecond)
	if p.fails(30) || p.storeDown.Load() {
		return errLost
	}
	err := do()
	if p.fails(30) {
		return errLost
	}
	return err
}

func (p *process) RoundTrip(r *http.Request) (*http.Response, error) {
	if p.fails(10) {
		return nil, errLost
	}
	if p.fails(10) {
		return answer([]int{429, 500, 503}[p.draw(3)]), nil
	}
	replyLost := p.harsh && p.fails(15)
	p.arrive(arrivalOf(r), replyLost)
	time.Sleep(time.Duration(p.draw(8000)) * time.Millisecond)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	if replyLost {
		return nil, errLost
	}
	return answer(http.StatusOK), nil
}

func (p *process) arrive(a arrival, replyLost bool) {
	w := p.world
	w.mu.Lock()
	defer w.mu.Unlock()
	id := a.Alerts[0].Annotations["id"]
	of := a.receiver + " " + id + " "
	if earlier := w.copies[of+a.Status]; len(earlier) > 0 {
		w.repeated++
		last := earlier[len(earlier)-1]
		lostSoon := !last.from.lostAt.IsZero() && last.from.lostAt.Sub(last.at) < 3*time.Minute
		if !last.replyLost && !lostSoon {
			w.Errorf("%s%s is repeated without a crash or a lost reply", of, a.Status)
		}
	}
	w.copies[of+a.Status] = append(w.copies[of+a.Status], messageCopy{p, time.Now(), replyLost})
	alert := w.alerts[slices.IndexFunc(w.alerts, func(a Alert) bool { return a.ID == id })]
	place := a.receiver + " " + a.Alerts[0].Fingerprint
	if shown := w.shown[place]; shown != "" && shown != id {
		w.Errorf("%s%s arrives before the resolution of %s, which has the same labels", of, a.Status, shown)
	}
	switch {
	case a.Status == "firing" && len(w.copies[of+"resolved"]) > 0:
		w.Errorf("%sis opened after its resolution", of)
	case a.Status == "firing":
		w.shown[place] = id
	case len(w.copies[of+"firing"]) == 0 || !alert.resolved():
		w.Errorf("%sis resolved too early", of)
	default:
		delete(w.shown, place)
	}
}

func (w *world) startProcess() *process {
	p := &process{world: w}
	p.frontend = w.startWith(w.store.Client(p.aroundStore), p)
	return p
}

// toggle opens or resolves the alert with one of a few label sets.
func (w *world) toggle(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	name := fmt.Sprint("alert", n)
	if i := slices.IndexFunc(w.alerts, func(a Alert) bool { return a.Labels["alertname"] == name && !a.resolved() }); i >= 0 {
		w.alerts[i].EndsAt = time.Now()
		return
	}
	a := firing(name, "severity", []string{"critical", "warning"}[n%2])
	a.ID = fmt.Sprint(len(w.alerts))
	a.Annotations = map[string]string{"id": a.ID}
	w.alerts = append(w.alerts, a)
}

// state is what a source has saved. It has dropped the alerts that were resolved Validity before a time.
func (w *world) state(pruned time.Time) []Alert {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.alerts), func(a Alert) bool { return a.resolved() && pruned.Sub(a.EndsAt) > Validity })
}

func (w *world) run(steps int) {
	owner, pruned := w.startProcess(), time.Now()
	for range steps {
		if w.draw(3) > 0 {
			w.toggle(w.draw(6))
		}
		event := w.draw(12)
		if event > 1 { // otherwise the process ends between saving and offering
			owner.offer(w.state(pruned)...)
			time.Sleep(time.Duration(w.draw(20_000)) * time.Millisecond)
		}
		switch {
		case event == 0 || event == 2: // a restart
			owner.stop()
			time.Sleep([]time.Duration{0, time.Minute, time.Hour}[w.draw(3)])
			owner = w.startProcess()
		case w.harsh && (event == 1 || event == 3): // a crash
			w.mu.Lock()
			owner.crashed, owner.lostAt = true, time.Now()
			w.mu.Unlock()
			owner.cancel()
			owner = w.startProcess()
		case event == 4 || event == 5: // a handover, in which the old owner goes on with its old state for a while
			old, stale := owner, w.state(pruned)
			owner = w.startProcess()
			w.toggle(w.draw(6))
			owner.offer(w.state(pruned)...)
			for range w.draw(10) {
				time.Sleep(time.Second)
				old.offer(stale...)
			}
			old.stop()
		case w.harsh && event == 6:
			owner = w.outage(owner)
		case event == 7: // the owner has had time to record its offer
			time.Sleep(2 * time.Minute)
			pruned = time.Now()
		}
		owner.offer(w.state(pruned)...)
	}
	w.mu.Lock()
	w.calm = true
	w.mu.Unlock()
	for _, a := range w.state(pruned) {
		if !a.resolved() {
			w.toggle(int(a.Labels["alertname"][len("alert")] - '0'))
		}
	}
	owner.offer(w.state(pruned)...)
	for began := time.Now(); owner.Busy() && time.Since(began) < 10*time.Hour; {
		time.Sleep(time.Minute)
	}
	owner.stop()
}

// outage takes the store away for a minute, and returns the owner afterwards.
func (w *world) outage(owner *process) *process {
	w.storeDown.Store(true)
	defer w.storeDown.Store(false)
	time.Sleep(time.Minute)
	if w.draw(2) == 0 {
		return owner
	}
	owner.stop()
	w.mu.Lock()
	owner.lostAt = time.Now()
	w.mu.Unlock()
	return w.startProcess()
}

// TestDeliveryUnderFaults checks that each opening and each resolution reaches exactly the receivers of its routes,
// in order, and is repeated only after a crash or a lost reply.
func TestDeliveryUnderFaults(t *testing.T) {
	for _, harsh := range []bool{false, true} {
		t.Run(fmt.Sprint("harsh=", harsh), func(t *testing.T) {
			seed, steps := testseed.New(t), effort.Rounds(t, 150, 1000, 10_000)
			inLab(t, func(l *lab) {
				l.reload = time.Hour
				w := &world{lab: l, harsh: harsh, random: rand.New(rand.NewPCG(seed, 0)), copies: map[string][]messageCopy{}, shown: map[string]string{}}
				w.run(steps)
				for _, a := range w.alerts {
					for receiver, want := range map[string]bool{"chat": true, "pager": a.Labels["severity"] == "critical"} {
						for _, status := range []string{"firing", "resolved"} {
							if got := len(w.copies[receiver+" "+a.ID+" "+status]); (got > 0) != want {
								l.Errorf("%s has had %d copies of %s %s", receiver, got, a.ID, status)
							}
						}
					}
				}
				l.Logf("%d alerts, %d repeated messages", len(w.alerts), w.repeated)
			})
		})
	}
}
