package scale

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
)

// dayTruth records the spans that were sent to a server, by minute. Duplicates count once.
type dayTruth struct {
	Seed    uint64
	To      time.Time // no span starts later
	Minutes []minuteTruth
	// Users has the minute in which each user.id was seen last.
	Users map[string]int
	// Outside counts spans that start before the first minute, or after To.
	Outside int64
}

// minuteTruth counts the spans that start in one minute. As in metrics queries, the minute includes its
// end.
type minuteTruth struct {
	Spans, Errors, Servers int64
	Calls                  int64 // spans with a parent in another service, except through a queue
	Services               map[string]int64
}

func newDayTruth(seed uint64, to time.Time, length time.Duration) *dayTruth {
	return &dayTruth{Seed: seed, To: to, Minutes: make([]minuteTruth, int(length/time.Minute)), Users: map[string]int{}}
}

// minuteOf returns the index of the minute that contains a time.
func (d *dayTruth) minuteOf(ns int64) int {
	back := (d.To.UnixNano() - ns) / int64(time.Minute)
	if ns > d.To.UnixNano() {
		return len(d.Minutes)
	}
	return len(d.Minutes) - 1 - int(back)
}

// watch is called with every span that is made.
func (d *dayTruth) watch(s *loadgen.Span) {
	at := d.minuteOf(int64(s.Start))
	if at < 0 || at >= len(d.Minutes) {
		d.Outside++
		return
	}
	m := &d.Minutes[at]
	if m.Services == nil {
		m.Services = map[string]int64{}
	}
	m.Spans++
	m.Services[s.Service]++
	if s.Error {
		m.Errors++
	}
	if s.Kind == kindServer {
		m.Servers++
	}
	if s.Caller != s.Service && s.Kind != kindConsumer {
		m.Calls++
	}
	if s.User != "" {
		d.Users[s.User] = max(at, d.Users[s.User])
	}
}

// Kinds of spans, as OTLP numbers them.
const (
	kindServer   = 2
	kindConsumer = 5
)

// last sums the most recent minutes. It returns nil if d is nil, as it is for data that the benchmark did
// not generate.
func (d *dayTruth) last(length time.Duration) *minuteTruth {
	if d == nil {
		return nil
	}
	sum := minuteTruth{Services: map[string]int64{}}
	for i := max(0, len(d.Minutes)-int(length/time.Minute)); i < len(d.Minutes); i++ {
		m := &d.Minutes[i]
		sum.Spans += m.Spans
		sum.Errors += m.Errors
		sum.Servers += m.Servers
		sum.Calls += m.Calls
		for name, n := range m.Services {
			sum.Services[name] += n
		}
	}
	return &sum
}

// usersOf counts the values of user.id in the newest spans.
func (d *dayTruth) usersOf(length time.Duration) (n int) {
	for _, at := range d.Users {
		if at >= len(d.Minutes)-int(length/time.Minute) {
			n++
		}
	}
	return n
}

// seen reports whether a user.id was sent.
func (d *dayTruth) seen(user string) bool { _, ok := d.Users[user]; return ok }

// length returns the period that the minutes cover.
func (d *dayTruth) length() time.Duration { return time.Duration(len(d.Minutes)) * time.Minute }

// truthFile is stored next to the data that it describes.
const truthFile = "bench-scale.json"

func (d *dayTruth) save(dir string) error {
	b, err := json.Marshal(d)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, truthFile), b, 0o644)
}

// readTruth returns nil if the directory has no truthFile.
func readTruth(dir string) (*dayTruth, error) {
	b, err := os.ReadFile(filepath.Join(dir, truthFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	d := new(dayTruth)
	if err == nil {
		err = json.Unmarshal(b, d)
	}
	if err != nil {
		return nil, fmt.Errorf("what was sent to %s: %w", dir, err)
	}
	return d, nil
}
