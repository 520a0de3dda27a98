package traffic

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// A survey reads the totals of some services over the time range of a Reader. Most services need none, because each of
// their spans shows its own role.

// fewServices is the number of services up to which a survey asks for the same histograms as the request before it.
// The querier has those in its caches. For more services, coarse histograms are cheaper.
const fewServices = 8

const minutesOfHour = 60

// reading is one call of a Reader, which holds its lock.
type reading struct {
	*Reader
	ctx    context.Context
	tenant tenant.ID
	failed []storage.FailedSource
	first  *rollups.Answer // if not nil, the next read has been made already
}

// send needs no lock.
func (r *Reader) send(ctx context.Context, id tenant.ID, req rollups.Request) (*rollups.Answer, error) {
	req.ExactFacts = r.rules.Exact && req.By&rollups.ByFacts != 0
	return r.source.Rollups(ctx, id, &req)
}

func (q *reading) read(req *rollups.Request) (a *rollups.Answer, err error) {
	if a, q.first = q.first, nil; a == nil {
		if a, err = q.send(q.ctx, q.tenant, *req); err != nil {
			return nil, err
		}
	}
	q.note(&a.Completeness)
	return a, nil
}

// note keeps what a query could not read, and what it has cost.
func (q *reading) note(c *storage.Completeness) {
	q.failed = append(q.failed, c.Failed...)
	q.gets += c.Gets
	q.bytes += c.Bytes
}

// wholeRange returns a request for one point that covers the time range of the reader.
func (r *Reader) wholeRange(by rollups.Fields) *rollups.Request {
	return Request(rollups.Request{From: r.from, To: r.to, Step: uint32(r.to - r.from), By: by, Durations: true})
}

// earlierRange is wholeRange for some time before it. It prefers whole hours, which are cheap to read and stay in the caches.
func (r *Reader) earlierRange(by rollups.Fields, before time.Duration) *rollups.Request {
	length := rollups.Minute(max(before/time.Minute, 1))
	to := max(r.from, 1)
	if length >= 2*minutesOfHour {
		length -= length % minutesOfHour
		to += (minutesOfHour - to%minutesOfHour) % minutesOfHour
	}
	length = min(length, to)
	return Request(rollups.Request{From: to - length, To: to, Step: uint32(length), By: by, Durations: true})
}

// Survey prepares Name, Owner and Profile for some service names, or for all if none is given. It reads nothing that
// the reader already knows. Rollups has the same effect if it is asked for operations and durations over the whole range.
func (r *Reader) Survey(ctx context.Context, id tenant.ID, names ...string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := &reading{Reader: r, ctx: ctx, tenant: id}
	if err := q.listNames(); err != nil {
		return err
	}
	if len(names) == 0 {
		names = slices.Collect(maps.Keys(r.names))
	}
	return q.surveyRelatives(names)
}

// listNames sets Reader.names.
func (q *reading) listNames() error {
	if q.names != nil {
		return nil
	}
	a, err := q.read(&rollups.Request{From: q.from, To: q.to, Step: uint32(q.to - q.from), By: rollups.ByService})
	if err == nil {
		q.names = namesIn(a.Series)
	}
	return err
}

func namesIn(operations []rollups.Series) map[string]bool {
	names := map[string]bool{}
	for i := range operations {
		names[operations[i].Service] = true
	}
	return names
}

// survey reads the totals of the names that have none yet, with a copy of a request for the whole range.
func (q *reading) survey(names []string, like *rollups.Request) error {
	req := *like
	req.Services = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return q.surveyed[name] })
	if len(req.Services) == 0 {
		return nil
	}
	req.Percentiles = req.Percentiles && len(req.Services) <= fewServices
	a, err := q.storedOperations(req)
	if err != nil {
		return err
	}
	return q.learn(req.Services, a.Series)
}

// learnFrom makes sure that the reader knows enough for the roles of some stored series, which answer a request.
func (q *reading) learnFrom(req *rollups.Request, series []rollups.Series) error {
	q.noteGuesses(series, req.Step)
	present := namesIn(series)
	if q.isSurvey(req) {
		if len(req.Services) == 0 {
			q.names = present
		}
		return q.learn(slices.Collect(maps.Keys(present)), series)
	}
	like := q.wholeRange(req.By)
	like.Percentiles = req.Percentiles && req.By&rollups.ByOperation != 0 // counts by service serve both resolutions
	unclear := q.unclearNames(series, present)
	if err := q.survey(unclear, like); err != nil {
		return err
	}
	return q.learn(unclear, series) // for those that have no spans in the reader's range
}

// isSurvey reports whether the answer to a request has all that a survey would read.
func (r *Reader) isSurvey(req *rollups.Request) bool {
	isPartial := req.NoOutgoing || req.IncomingSuffice
	return req.From <= r.from && req.To >= r.to && (req.Durations || req.Percentiles) && !isPartial
}

// unclearNames returns the sorted service names whose series do not show their roles or their owners.
func (r *Reader) unclearNames(series []rollups.Series, present map[string]bool) []string {
	margins := map[rollups.Node]float64{} // by which its requests show that a service is no job
	unclear := map[string]bool{}
	for i := range series {
		k := &series[i].Key
		class := ClassOf(k)
		margins[CallerOf(k)] += marginOf(&series[i], class)
		base, _, dotted := splitMeshName(k.Service)
		mayBeSidecar := k.Facts.Has(derived.Proxy) || dotted && present[base]
		mayBeWithin := class == derived.ClassNested || class == derived.ClassGraphQL
		mayBeRun := k.Facts.Has(derived.Late) || class == derived.ClassRoot && k.Facts.Has(derived.Own)
		if mayBeSidecar || mayBeWithin || mayBeRun {
			unclear[k.Service] = true
		}
		if mayBeSidecar && dotted {
			unclear[base] = true
		}
	}
	others := slices.Concat(besideOuterMessages(series, isNestedMessage), hasLayers(series), withConduct(series))
	for _, name := range others {
		unclear[name] = true
	}
	for n, margin := range margins {
		if margin <= 0 {
			unclear[n.Name] = true
		}
	}
	return slices.Sorted(maps.Keys(unclear))
}

func marginOf(s *rollups.Series, class derived.Class) (margin float64) {
	isRequest := roleOfClass(class) == derived.RoleRequest
	for i := range s.Points {
		switch {
		case isRequest:
			margin += minRunsPerCall * s.Points[i].Calls
		case class == derived.ClassRoot:
			margin -= s.Points[i].Calls
		}
	}
	return margin
}

// learn keeps the totals of some names. What it knows of a name and a namespace never changes.
func (q *reading) learn(names []string, series []rollups.Series) error {
	wanted := map[string]bool{}
	for _, name := range names {
		wanted[name] = true
	}
	added := map[rollups.Node][]rollups.Series{}
	for i := range series {
		s := &series[i]
		if n := CallerOf(&s.Key); wanted[n.Name] && q.totals[n] == nil {
			added[n] = append(added[n], totalOf(s))
		}
	}
	nodes := slices.SortedFunc(maps.Keys(added), rollups.Node.Compare)
	if err := q.findSidecars(nodes, added); err != nil {
		return err
	}
	maps.Copy(q.totals, added)
	maps.Copy(q.surveyed, wanted)
	for _, n := range nodes {
		q.addMember(n)
	}
	if err := q.lookBack(nodes); err != nil {
		return err
	}
	return q.recall(nodes)
}

// recall sets hasServed for the owners of some nodes. A service whose calls have stopped has only its background work left.
func (q *reading) recall(nodes []rollups.Node) error {
	if q.rules.Recall == 0 {
		return nil
	}
	req := q.earlierRange(ByService, q.rules.Affordable(q.ctx))
	for _, n := range nodes {
		if q.habitsOf(q.owner(n)).isJob() {
			req.Services = append(req.Services, n.Name)
		}
	}
	if len(req.Services) == 0 {
		return nil
	}
	rules := q.rules
	rules.Exact = false // the time is too long to be scanned
	past := &reading{Reader: NewReader(q.source, rules, req.From, req.To), ctx: q.ctx, tenant: q.tenant}
	a, err := past.storedOperations(*req)
	if err != nil {
		return err
	}
	q.note(&storage.Completeness{Failed: past.failed, Gets: past.gets, Bytes: past.bytes})
	byOwner := map[rollups.Node][]*part{}
	for _, p := range q.partsOf(a.Series) {
		byOwner[CallerOf(&p.Key)] = append(byOwner[CallerOf(&p.Key)], p)
	}
	for owner, parts := range byOwner {
		// The probes of a job may pass for calls where facts are guessed.
		isServed := func(p *part) bool { return p.roleAlone() == derived.RoleRequest && !p.Facts.Has(derived.Guessed) }
		q.hasServed[owner] = slices.ContainsFunc(parts, isServed) && !findHabits(parts).isJob()
		delete(q.habits, owner)
	}
	return nil
}

// totalOf returns a series with one point, which has the sum of the durations, and only the buckets above quickExponent.
func totalOf(s *rollups.Series) rollups.Series {
	var total rollups.Point
	for _, p := range s.Points {
		counts := p.Durations.Counts
		quick := len(counts)
		for quick > 0 && counts[quick-1].Bucket.Exponent() > quickExponent {
			quick--
		}
		p.Durations.Counts = counts[quick:]
		total.Add(&p)
	}
	k := s.Only(ByOperation | ByReason)
	k.Attributes = ""
	return rollups.Series{Key: k, Points: []rollups.Point{total}}
}

func (r *Reader) noteGuesses(series []rollups.Series, step uint32) {
	for i := range series {
		s := &series[i]
		if !s.Facts.Has(derived.Guessed | derived.Outdated) {
			continue
		}
		until := &r.outdatedUntil
		if s.Facts.Has(derived.Guessed) {
			until = &r.guessedUntil
		}
		*until = max(*until, s.Points[len(s.Points)-1].Minute+rollups.Minute(step))
	}
}
