package paging

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// History is the minutes before a request that are replayed for its baselines.
	History = baselineMinutes + hour
	// One query reads the minutes of batchServices, into at most batchBytes. A batch that exceeds a limit is halved.
	batchServices = 64
	batchBytes    = 32 << 20
	// maxChecks limits the conditions and the queues for which traces are read. Further harm fires, and the rest waits.
	maxChecks = 20
	// maxKept limits the absent entries, and the new ones. Each takes about 40 KiB.
	maxKept = 200
)

// Request asks for the conditions that are open at some time in the minutes [From, To).
type Request struct {
	// To is the minute that is still running. The spans of the minutes before it should have arrived.
	From, To rollups.Minute
	Rules    traffic.Rules
	Settings Settings
	// Known are the conditions of earlier answers, from the last History minutes.
	Known []Condition
	// Followed, if not 0, is the To of an answer that had no lag, excused or not. Only later minutes can then show one.
	Followed rollups.Minute
	// Environment is that of the source's spans. Others is nil if the tenant has no other.
	Environment string
	Others      Others
	// Guests are services of other environments that the source has too. They do not keep this one from being silent.
	Guests []string
	// Ignored is a service that is not judged, unless it has a tenant to itself.
	Ignored string
}

// Others tells about the other environments of a tenant.
type Others interface {
	Everywhere
	// Includes reports whether the source of the request has the spans of a service in an environment.
	Includes(environment, service string) bool
	// MayTakeCalls reports whether the calls of the request's environment can move to another.
	MayTakeCalls(environment string) bool
	// BeginsAsPreview reports whether the calls that another environment gains about a time are known to be its own.
	BeginsAsPreview(environment string, at time.Time) bool
}

// Answer has the conditions of a request, including the excused ones.
type Answer struct {
	Conditions   []*Condition
	Completeness storage.Completeness
	// Unread is set if some entries or checks could not be read. Their conditions have neither fired nor ended.
	Unread error
	// Involved has the services of the conditions, and those that they call.
	Involved []string
	// Services has all that have spans.
	Services traffic.Namespaces
}

// judge answers one request.
type judge struct {
	Request
	Answer
	source spans.Counter
	tenant tenant.ID
	reader *traffic.Reader
	first  rollups.Minute // of the replay
	survey *survey
	// services is the number of those that may have entries.
	services int

	// isPartial is set if some of the newest spans cannot be read.
	isPartial bool

	// absent are the services and jobs that may be absent, and newcomers those that may have taken their place. They are
	// judged last, with environment, which is the sum of all entries.
	absent, newcomers []*Entry
	environment       *Entry
	// These count the checks of new harm, of known harm, and of falls.
	checks, rechecks, hangChecks int
	// hangTime is what the checks of falls have taken.
	hangTime time.Duration
}

// Judge answers a request. It fails only if it cannot tell which entries there are.
func Judge(ctx context.Context, source spans.Counter, id tenant.ID, r Request) (*Answer, error) {
	r.From = min(r.From, r.To)
	r.Settings = r.Settings.withDefaults()
	r.Rules.Exact = true // guessed facts would make a step at an upgrade
	j := &judge{Request: r, source: source, tenant: id, first: r.From - min(r.From, History)}
	j.reader = traffic.NewReader(source, r.Rules, j.first, r.To+1)
	var err error
	if j.survey, err = j.readSurvey(ctx); err != nil {
		return nil, err
	}
	if !j.Completeness.Complete() { // a damaged block must not hold back pages for hours
		a, err := source.Rollups(ctx, id, &rollups.Request{From: r.To + 1 - min(r.To+1, hour), To: r.To + 1, Step: 1})
		j.isPartial = err != nil || !a.Completeness.Complete()
	}
	if len(j.survey.namespaces) == 1 && id != tenant.Single {
		j.Ignored = ""
	}
	j.environment = j.newEntry(Key{Type: Environment})
	j.judgeServices(ctx)
	j.judgeQueues(ctx)
	j.judgeAbsence(ctx)
	j.addPercentiles(ctx)
	var names []string
	for _, c := range j.Conditions {
		if !c.isKnown {
			c.Environment = r.Environment
		}
		if c.Excuse == "" && c.Service != "" {
			names = append(names, c.Service)
		}
		j.addQueries(c)
	}
	j.Services = j.survey.namespaces
	j.Involved = j.survey.calleesOf(names)
	return &j.Answer, nil
}

func (j *judge) read(ctx context.Context, r rollups.Request) ([]rollups.Series, error) {
	a, err := j.reader.Rollups(ctx, j.tenant, traffic.Request(r))
	if err != nil {
		return nil, err
	}
	j.addCompleteness(&a.Completeness)
	return a.Series, nil
}

// addCompleteness notes what an answer lacks. A loss that the survey did not have may be of the newest spans.
func (j *judge) addCompleteness(c *storage.Completeness) {
	isNews := j.survey != nil && j.Completeness.Complete() && !c.Complete()
	j.isPartial = j.isPartial || isNews
	j.Completeness = storage.MergeCompleteness(&j.Completeness, c)
}

// giveUp keeps the known conditions of some entries as they are.
func (j *judge) giveUp(err error, isUnread func(Key) bool) {
	j.Unread = cmp.Or(j.Unread, err)
	for _, c := range j.Known {
		if isUnread(c.Key) && c.IsOpen() {
			c.isKnown = true
			j.Conditions = append(j.Conditions, &c)
		}
	}
}

// judgeServices judges the harm in all services that have entries, a batch at a time.
func (j *judge) judgeServices(ctx context.Context) {
	names := j.survey.withEntries()
	for _, c := range j.Known {
		if c.Service != "" && !slices.Contains(names, c.Service) {
			names = append(names, c.Service)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == j.Ignored })
	j.services = len(names)
	for size := batchServices; len(names) > 0; {
		batch := names[:min(size, len(names))]
		series, err := j.readMinutes(ctx, batch)
		if refused := new(traceql.RequestError); len(batch) > 1 && errors.As(err, &refused) {
			size = len(batch) / 2
			continue
		}
		names = names[len(batch):]
		if err != nil {
			j.giveUp(err, func(k Key) bool { return k.Type != Queue && slices.Contains(batch, k.Service) })
			continue
		}
		j.judgeBatch(ctx, batch, series)
	}
}

func (j *judge) readMinutes(ctx context.Context, services []string) (series []rollups.Series, err error) {
	r := rollups.Request{From: j.first, To: j.To + 1, Step: 1, By: traffic.ByOperation | traffic.ByReason, Durations: true, MaxBytes: batchBytes}
	// A request for all services is shared with other environments.
	if len(services) == 1 || 2*len(services) < len(j.survey.namespaces) || len(j.survey.namespaces) > batchServices {
		r.Services = services
	}
	series, err = j.read(ctx, r)
	if refused := new(traceql.RequestError); len(services) > 1 || !errors.As(err, &refused) {
		return series, err
	}
	err = traffic.EachSlice(ctx, j.reader, j.tenant, traffic.Request(r), rollups.MaxOperations, func(a *rollups.Answer) {
		j.addCompleteness(&a.Completeness)
		series = append(series, slices.DeleteFunc(a.Series, func(s rollups.Series) bool { return s.Role == derived.RoleNone })...)
	})
	return series, err
}

func (j *judge) judgeBatch(ctx context.Context, names []string, series []rollups.Series) {
	byService := map[rollups.Node][]rollups.Series{}
	var nodes []rollups.Node
	for i := range series {
		n := traffic.CallerOf(&series[i].Key)
		byService[n] = append(byService[n], series[i])
		nodes = append(nodes, n)
	}
	for _, c := range j.Known {
		nodes = append(nodes, c.node())
	}
	slices.SortFunc(nodes, rollups.Node.Compare)
	for _, n := range slices.Compact(nodes) {
		if slices.Contains(names, n.Name) {
			j.judgeService(ctx, j.entriesOf(n, byService[n]))
		}
	}
}

// signalsOf has the kinds of harm for each type. The durations of a sum change with the mix of its routes.
var signalsOf = map[Type][]Signal{Operation: {Failed, Refused, Slow}, Service: {Failed, Refused}, Consumer: {Failed}, Job: {Failed}}

// judgeService takes the entries of one service, in the order of their keys. So its sum comes last.
func (j *judge) judgeService(ctx context.Context, entries []*Entry) {
	sum := entries[len(entries)-1]
	j.addHangs(ctx, entries)
	for _, e := range entries {
		e.prepare()
		e.among = j.services * len(entries)
		for _, signal := range signalsOf[e.Type] {
			r := runReplay(e, signal, j.From, j.Known, j.Settings)
			if e.isPart {
				sum.ofParts = append(sum.ofParts, r.found...)
			}
			for _, c := range r.answer() {
				switch e.noteHang(c); {
				case c.Hang != nil: // no span could excuse it
				case c.isKnown:
					j.endIfMadeGood(ctx, e, c)
				case c.Excuse != "":
				case j.isCut(ctx, e, c):
					c.Excuse = Brief
				default:
					c.Excuse = j.excuseOfHarm(ctx, e, c)
				}
				j.Conditions = append(j.Conditions, c)
			}
		}
		j.keepForAbsence(e, sum)
		if e.Type == Consumer && e.pausesAfter(e.index(j.From)) {
			j.survey.service(e.node()).pauses = true
		}
	}
}

func (j *judge) step(e *Entry, signal Signal) []*Condition {
	return Step(e, signal, j.From, j.Known, j.Settings)
}

// keepForAbsence keeps what judgeAbsence needs of an entry.
func (j *judge) keepForAbsence(e, sum *Entry) {
	e.Watched = sum.firstRequest() // later than for the whole environment, so that no candidate is lost
	found := j.step(e, Absent)
	isKnown := slices.ContainsFunc(found, func(c *Condition) bool { return c.isKnown })
	mayBeMissed := e.Type == Job || e.isOutside
	if isKnown || mayBeMissed && len(found) > 0 && len(j.absent) < maxKept {
		j.absent = append(j.absent, e)
	}
	if mayBeMissed && e.minute(e.firstRequest()) > j.survey.begun+minWatched && len(j.newcomers) < maxKept {
		j.newcomers = append(j.newcomers, e)
	}
	if e.Type != Service && !slices.Contains(j.Guests, e.Service) {
		for i := range e.Minutes {
			j.environment.Minutes[i].Add(&e.Minutes[i].Sample, 1)
		}
	}
}

// judgeAbsence judges the services, the jobs and the environment. It comes last, because one can refute another.
func (j *judge) judgeAbsence(ctx context.Context) {
	type candidate struct {
		*Entry
		*Condition
	}
	var all []candidate
	watched := j.environment.firstRequest()
	for _, e := range append(j.absent, j.environment) {
		e.Watched = watched
		e.Partial = j.isPartial || j.Unread != nil && e.Type == Environment
		for _, c := range j.step(e, Absent) {
			if c.isKnown || e.Type != Service || e.isOutside {
				all = append(all, candidate{e, c})
			}
		}
	}
	// The newest are first, in case the time runs out.
	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Compare(b.Onset(), a.Onset()) })
	for _, c := range all {
		j.checkAbsence(ctx, c.Entry, c.Condition, j.newcomers)
	}
}

// addQueries sets Query and Selection.
func (j *judge) addQueries(c *Condition) {
	if c.Type == Environment {
		c.Query = "{ }"
		c.Selection = c.Query
		return
	}
	c.Query = j.requestsOf(c.Key, "")
	c.Selection = j.requestsOf(c.Key, j.harmedBy(c))
	if c.Hang != nil {
		c.Selection = orphansIn(j.survey.calleesOf([]string{c.Service}))
	}
}
