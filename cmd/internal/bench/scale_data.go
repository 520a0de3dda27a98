package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/copies"
	"github.com/clewtrace/clew/storage/corrections"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/vfs"
)

const (
	// scaleSpans is how many there are if -spans says nothing.
	scaleSpans = 100_000_000
	// scaleWindow is the time of them; the day in which they lie is a little longer, so that
	// it begins and ends on a point of every query.
	scaleWindow = 24*time.Hour - 5*time.Minute
	// widestStep is that of a query over a day.
	widestStep = 6 * time.Minute
)

// day is a server with a day of spans in blocks.
type day struct {
	l      *lab
	dir    string
	server *server
	to     time.Time     // all spans start up to then
	length time.Duration // and in so much time
	truth  *dayTruth     // nil if the data were found, and not made here
	// described says that the machine stands above the tables.
	described bool
}

// newDay finds the data of -data, or makes them there.
func (l *lab) newDay() (*day, error) {
	d := &day{l: l, dir: l.data}
	if d.dir == "" {
		d.dir = filepath.Join(l.dir, "day")
	}
	if _, err := os.Stat(filepath.Join(d.dir, storeDir)); errors.Is(err, os.ErrNotExist) {
		if err := d.make(); err != nil {
			return nil, err
		}
	}
	var err error
	if d.truth, err = readTruth(d.dir); err != nil {
		return nil, err
	}
	if err := d.settle(); err != nil {
		return nil, err
	}
	return d, d.measure()
}

// make sends a day of spans to a server, as fast as they are taken.
func (d *day) make() error {
	spans := d.l.dataSize
	if spans == 0 {
		spans = scaleSpans
	}
	to := d.l.began.Truncate(widestStep)
	d.truth = newDayTruth(d.l.seed, to, 24*time.Hour)
	if err := os.MkdirAll(d.dir, 0o755); err != nil {
		return err
	}
	s, err := d.l.newServer(d.dir)
	if err != nil {
		return err
	}
	defer s.kill()
	// The last trace may be a long one.
	end := to.Add(-30 * time.Second)
	rep, err := d.l.send(d.l.ctx, traffic{to: []*server{s}, seed: d.l.seed, spans: spans, watch: d.truth.watch, window: scaleWindow, end: end, fleet: true})
	if err != nil {
		return err
	}
	if d.truth.Outside > 0 {
		return fmt.Errorf("%d spans lie outside of the day", d.truth.Outside)
	}
	d.l.progress("%d spans, %d of them sent twice, %.0f spans/s", rep.Spans.Sent-rep.SentTwice.Spans, rep.SentTwice.Spans, rep.SpansPerSecond)
	if err := s.flush(d.l.ctx); err != nil {
		return err
	}
	if _, err := s.stop(); err != nil {
		return err
	}
	return d.truth.save(d.dir)
}

// settle puts everything into blocks, and waits until those that are due are merged, compared and corrected.
func (d *day) settle() error {
	s, err := d.l.newServer(d.dir, mergeSoon...)
	if err != nil {
		return err
	}
	defer s.kill()
	if err := s.waitRead(d.l.ctx); err != nil {
		return err
	}
	if err := s.flush(d.l.ctx); err != nil {
		return err
	}
	began := time.Now()
	planned := began.Add(3 * time.Second) // before the compactor's first look no blocks wait to be merged
	err = s.waitFor(d.l.ctx, "merge blocks", time.Hour, time.Second, func() bool {
		v, err := s.metrics()
		return err == nil && time.Now().After(planned) && v[blocksListed] > 0 && v[blocksToMerge] == 0 && d.compared() && d.corrected(began)
	})
	if err != nil {
		return err
	}
	_, err = s.stop()
	return err
}

// compared reports whether the compactor has noted the copies among the blocks.
func (d *day) compared() (done bool) {
	err := d.read(func(store backend.Store, list *manifest.State) error {
		table := copies.NewTables(store, slog.New(slog.DiscardHandler)).Of(d.l.ctx, tenant.Single, list.Blocks)
		done = !copies.Outdated(list.Blocks, table.Has)
		return nil
	})
	return err == nil && done
}

// corrected reports whether the compactor has noted the calls between the blocks that were due at a time.
func (d *day) corrected(at time.Time) bool {
	notes := missingNotes{at: at}
	err := d.read(func(store backend.Store, _ *manifest.State) error {
		lists, err := manifest.Open(store, manifest.Options{})
		if err == nil {
			notes.stored, err = corrections.List(d.l.ctx, store, tenant.Single)
		}
		if err == nil {
			_, err = querier.NoteCorrections(d.l.ctx, blocklist.New(store, lists, blocklist.Options{}), nil, tenant.Single, &notes)
		}
		return err
	})
	return err == nil && !notes.missing
}

// missingNotes want nothing, and tell whether a compactor would.
type missingNotes struct {
	corrections.Notes
	stored  map[corrections.Name]bool
	at      time.Time
	missing bool
}

func (m *missingNotes) Wants(e *manifest.Entry, n corrections.Name) bool {
	m.missing = m.missing || corrections.Due(e, m.at) && !m.stored[n]
	return false
}

// read gives the store of the day, and its list of blocks.
func (d *day) read(to func(backend.Store, *manifest.State) error) (err error) {
	store, err := local.OpenReadOnly(vfs.OS{}, filepath.ToSlash(filepath.Join(d.dir, storeDir)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	list, err := readList(d.l.ctx, store)
	if err != nil {
		return err
	}
	return to(store, list)
}

// measure finds the time of the spans. Where that was not noted, it is the part of the newest
// day that has many: the server's own traces may lie outside of it.
func (d *day) measure() error {
	if d.truth != nil {
		d.to, d.length = d.truth.To, 24*time.Hour
		return nil
	}
	newest, err := d.newestStart()
	if err != nil {
		return err
	}
	if err := d.restart(); err != nil {
		return err
	}
	d.to, d.length = newest.Truncate(widestStep).Add(widestStep), 24*time.Hour
	r, err := d.server.ask(d.l.ctx, portTempo, ranged(countAll)(d.newest(d.length)))
	if err != nil {
		return err
	}
	all, err := seriesOf(r.body)
	if err != nil {
		return err
	}
	from, to := busyRange(all)
	if from.IsZero() {
		return fmt.Errorf("%s has no spans in the day up to %v", d.dir, d.to)
	}
	d.to, d.length = to, to.Sub(from)+widestStep
	return nil
}

// busyRange returns the first and the last point that has at least a tenth of the spans of the
// fullest one.
func busyRange(all []series) (from, to time.Time) {
	counts, most := map[int64]float64{}, 0.0
	for _, s := range all {
		for _, p := range s.Samples {
			counts[int64(p.TimestampMs)] += p.Value
			most = max(most, counts[int64(p.TimestampMs)])
		}
	}
	for ms, n := range counts {
		if at := time.UnixMilli(ms); n > 0 && n >= most/10 {
			if from.IsZero() || at.Before(from) {
				from = at
			}
			if at.After(to) {
				to = at
			}
		}
	}
	return from, to
}

// newestStart is when the last span in a block starts.
func (d *day) newestStart() (time.Time, error) {
	var newest uint64
	err := d.read(func(_ backend.Store, list *manifest.State) error {
		for _, e := range list.Blocks {
			newest = max(newest, e.Normal.MaxStart)
		}
		return nil
	})
	if err != nil {
		return time.Time{}, err
	}
	if newest == 0 {
		return time.Time{}, fmt.Errorf("%s has no blocks", d.dir)
	}
	return time.Unix(0, int64(newest)), nil
}

// longTimeoutServer answers whatever it takes: a limit of time would hide how much that is.
var longTimeoutServer = append([]string{"frontend.query_timeout=" + answerTimeout.String()}, noMerges...)

// restart replaces the server by one that has just started.
func (d *day) restart(settings ...string) (err error) {
	d.close()
	if d.server, err = d.l.newServer(d.dir, append(append([]string(nil), longTimeoutServer...), settings...)...); err != nil {
		return err
	}
	if err := d.server.waitRead(d.l.ctx); err != nil {
		return err
	}
	return d.server.waitQuiet(d.l.ctx)
}

func (d *day) close() {
	if d.server != nil {
		d.server.kill()
		d.server = nil
	}
}
