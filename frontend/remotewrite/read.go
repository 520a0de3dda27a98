package remotewrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/mask"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
)

// A service with IDs in its span names can have more series than fit into an answer. Then the other services
// are read without it, and only its totals are read. They count in its overflow.

const (
	// maxAnswerBytes bounds the memory of one answer. That is enough for all series that a target can have.
	maxAnswerBytes = 32 << 20
	// A request that was too large is not repeated for as long as its time range, within these limits.
	shortestBackoff, longestBackoff = 10 * time.Minute, 6 * time.Hour
	// maxMaskedBytes bounds counter.masked.
	maxMaskedBytes = 4 << 20
	// allServices stands for the request without a list of services in counter.tooLarge.
	allServices = ""
)

// backoff records that an answer for some minutes was too large.
type backoff struct {
	minutes rollups.Minute
	until   time.Time
}

func isRefusal(err error) bool {
	var refused *traceql.RequestError
	return errors.As(err, &refused)
}

// isTooLarge reports whether a request was refused for its memory, and not for its time range.
func isTooLarge(err error) bool {
	var refused *traceql.RequestError
	return errors.As(err, &refused) && refused.Field == "query"
}

// read returns one table for each step of a time range. gap is the reason why they are incomplete, if they
// are.
func (c *counter) read(ctx context.Context, s rollups.Subject, from, to, step rollups.Minute) (out []*table, gap, err error) {
	maps.DeleteFunc(c.tooLarge, func(_ owner, b backoff) bool { return !time.Now().Before(b.until) })
	r := &reading{counter: c, request: *c.request(s, from, to, step), serial: -1, folded: map[string]bool{}}
	for range (to - from) / step {
		r.tables = append(r.tables, &table{subject: s, of: map[*entry]*counters{}})
	}
	split := r.wasTooLarge(allServices)
	if !split {
		if err = r.readServices(ctx, nil); isTooLarge(err) {
			split = true
			r.noteTooLarge(allServices)
		}
	}
	if split {
		err = r.readByService(ctx)
	}
	if isRefusal(err) && to-from > 1 {
		return c.readHalves(ctx, s, from, to, step)
	}
	if isTooLarge(err) { // even for the totals of one minute; that must not stop all other minutes for ever
		r.gap, err = fmt.Errorf("%w: %w", errIncomplete, err), nil
	}
	if err != nil {
		return nil, nil, err
	}
	for _, t := range r.tables {
		t.complete, t.serial, t.unread = r.gap == nil, r.serial, r.unread
		t.outdated = r.outdated
	}
	return r.tables, r.gap, nil
}

// readHalves is read for more minutes than a querier accepts at once. The range has one or two steps.
func (c *counter) readHalves(ctx context.Context, s rollups.Subject, from, to, step rollups.Minute) (out []*table, gap, err error) {
	middle := from + (to-from)/2
	for _, half := range [][2]rollups.Minute{{from, middle}, {middle, to}} {
		t, missing, err := c.read(ctx, s, half[0], half[1], half[1]-half[0])
		if err != nil {
			return nil, nil, err
		}
		out, gap = append(out, t...), cmp.Or(gap, missing)
	}
	if step < to-from {
		return out, gap, nil
	}
	both := out[0]
	for e, second := range out[1].of {
		both.countersOf(e).add(second)
	}
	both.outdated = both.outdated || out[1].outdated
	first, second := both.unread, out[1].unread
	both.complete, both.unread = gap == nil, func(e *entry) bool { return first(e) || second(e) }
	return out[:1], gap, nil
}

// reading collects the answers for one call of read.
type reading struct {
	*counter
	request rollups.Request // with all labels
	tables  []*table
	gap     error
	serial  int // of the ledger after the first answer; -1 before it
	// outdated reports whether any answer was.
	outdated bool
	// named has the services that were read with all labels. nil means all.
	named map[string]bool
	// folded has the services for which the querier has counted several operations or environments together.
	// foldedEdges says the same of any edge.
	folded      map[string]bool
	foldedEdges bool
}

func (r *reading) wasTooLarge(service string) bool {
	b, ok := r.tooLarge[owner{r.request.Subject, service}]
	return ok && r.request.To-r.request.From >= b.minutes/2 // the length of a tier varies
}

func (r *reading) noteTooLarge(service string) {
	if r.tooLarge == nil {
		r.tooLarge = map[owner]backoff{}
	}
	minutes := r.request.To - r.request.From
	pause := min(max(time.Duration(minutes)*time.Minute, shortestBackoff), longestBackoff)
	r.tooLarge[owner{r.request.Subject, service}] = backoff{minutes, time.Now().Add(pause)}
}

// labelValue returns a name as a label has it. The calls of names that are then equal count in one series.
func (c *counter) labelValue(name string) string {
	value, ok := c.masked[name]
	if ok {
		return value
	}
	if c.masked == nil || c.maskedBytes > maxMaskedBytes {
		c.masked = map[string]string{}
		c.maskedBytes = 0
	}
	name = strings.Clone(name) // which may be a part of a large answer
	value = mask.Text(strings.ToValidUTF8(name, "\ufffd"))
	c.masked[name] = value
	c.maskedBytes += 64 + len(name) + len(value)
	return value
}

// unread is table.unread.
func (r *reading) unread(e *entry) bool {
	if e.subject == rollups.Edges {
		return r.foldedEdges || r.named != nil && !r.named[valueOf(e.labels, "client")] && !r.named[valueOf(e.labels, "server")]
	}
	service := valueOf(e.labels, "service")
	return r.folded[service] || r.named != nil && !r.named[service]
}

func (r *reading) ask(ctx context.Context, req rollups.Request) ([]rollups.Series, error) {
	a, gap, err := r.query(ctx, &req)
	if err != nil {
		return nil, err
	}
	r.gap = cmp.Or(r.gap, gap)
	r.outdated = r.outdated || a.Completeness.Outdated
	return a.Series, nil
}

// readServices reads some services with all labels, or all if there are none.
func (r *reading) readServices(ctx context.Context, services []string) error {
	req := r.request
	req.Services = services
	series, err := r.ask(ctx, req)
	if err != nil {
		return err
	}
	if req.Subject == rollups.Edges { // an edge is in the answers for both of its ends
		series = slices.DeleteFunc(series, func(s rollups.Series) bool {
			return r.named[r.labelValue(s.Client.Name)] || r.named[r.labelValue(s.Server.Name)]
		})
	}
	for _, name := range services {
		r.named[r.labelValue(name)] = true
	}
	r.enter(series, func(k *rollups.Key) []label {
		if k.Operation != rollups.OtherOperations && rollups.IsOneEnvironment(k.Environment) {
			return r.labelsOf(req.Subject, k)
		}
		// What is folded depends on the time range and on the blocks, so this is no series that could be recounted.
		if req.Subject == rollups.Edges {
			r.foldedEdges = true
			return []label{overflowLabel}
		}
		r.folded[r.labelValue(k.Service)] = true
		return r.overflowLabelsOf(k)
	})
	return nil
}

// overflowLabelsOf returns the labels of the overflow for an operation.
func (r *reading) overflowLabelsOf(k *rollups.Key) []label {
	if labels := serviceOverflowLabels(rollups.Operations, r.labelsOf(rollups.Operations, k)); labels != nil {
		return labels
	}
	return []label{overflowLabel}
}

// readByService reads as many services as possible with all labels, and the other calls as overflows.
func (r *reading) readByService(ctx context.Context) error {
	coarse := r.request
	coarse.By, coarse.Attributes, coarse.MaxBytes = 0, nil, 0
	// The totals come first, so that calls that arrive meanwhile are not taken for overflow.
	totals, err := r.ask(ctx, coarse)
	if err != nil {
		return err
	}
	if coarse.By = rollups.ByService | rollups.ByStatus; coarse.Subject == rollups.Edges {
		coarse = rollups.Request{From: coarse.From, To: coarse.To, Step: coarse.Step, By: rollups.ByService}
	}
	coarse.MaxBytes = maxAnswerBytes
	byService, err := r.ask(ctx, coarse)
	tooManyServices := isTooLarge(err)
	if err != nil && !tooManyServices {
		return err
	}
	services := map[string]bool{}
	for i := range byService {
		services[byService[i].Service] = true
	}
	for _, e := range r.entries {
		if name := valueOf(e.labels, "service"); tooManyServices && name != "" {
			services[name] = true
		}
	}
	r.named = map[string]bool{}
	if err := r.bisect(ctx, slices.DeleteFunc(slices.Sorted(maps.Keys(services)), r.wasTooLarge)); err != nil {
		return err
	}
	if r.request.Subject == rollups.Operations && !tooManyServices {
		r.enter(slices.DeleteFunc(byService, func(s rollups.Series) bool { return r.named[r.labelValue(s.Service)] }), r.overflowLabelsOf)
	} else {
		r.enterRemainder(totals)
	}
	return nil
}

// bisect reads some services with all labels, except those that are too large even alone.
func (r *reading) bisect(ctx context.Context, services []string) error {
	if len(services) == 0 {
		return nil
	}
	if err := r.readServices(ctx, services); !isTooLarge(err) {
		return err
	}
	if len(services) == 1 {
		r.noteTooLarge(services[0])
		return nil
	}
	if err := r.bisect(ctx, services[:len(services)/2]); err != nil {
		return err
	}
	return r.bisect(ctx, services[len(services)/2:])
}

// enter adds series to the tables, and to the ledger if they can get room.
func (r *reading) enter(series []rollups.Series, labelsOf func(*rollups.Key) []label) {
	s, labels := r.request.Subject, make([][]label, len(series))
	var claims []claim
	for i := range series {
		if labels[i] = labelsOf(&series[i].Key); r.byID[idOf(s, labels[i])] == nil && levelOf(labels[i]) != sharedOverflow {
			claims = append(claims, r.claimOf(labels[i], series[i].Points))
		}
	}
	if r.admit(claims); r.serial < 0 {
		r.serial = r.ledger.serial
	}
	for i := range series {
		e := r.entryOf(s, labels[i])
		for j := range series[i].Points {
			p := &series[i].Points[j]
			t := r.tableOf(p)
			t.countersOf(e).addPoint(p, r.options.has(withNative))
		}
	}
}

func (r *reading) claimOf(labels []label, points []rollups.Point) claim {
	c, filled := claim{subject: r.request.Subject, labels: labels}, 0
	for i := range points {
		c.calls += points[i].Calls
		filled = max(filled, len(points[i].Durations.Counts)+len(points[i].ClientDurations.Counts))
	}
	if r.countsStoredBytes() {
		const perRow, perBucket = 40, 3 // an estimate, until fitState measures the entry
		c.bytes = (tiers + 1) * (perRow + perBucket*filled)
	}
	return c
}

func (r *reading) tableOf(p *rollups.Point) *table {
	return r.tables[uint32(p.Minute-r.request.From)/r.request.Step]
}

// enterRemainder adds what the tables lack of some totals to the shared overflow.
func (r *reading) enterRemainder(totals []rollups.Series) {
	for _, series := range totals { // at most one
		for i := range series.Points {
			t, rest := r.tableOf(&series.Points[i]), newCounters(r.request.Subject)
			rest.addPoint(&series.Points[i], r.options.has(withNative))
			for _, c := range t.of {
				rest.subtract(c)
			}
			if rest.dropNegative(); rest.calls() > 0 {
				t.countersOf(r.entryOf(t.subject, []label{overflowLabel})).add(rest)
			}
		}
	}
}
