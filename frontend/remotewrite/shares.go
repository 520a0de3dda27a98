package remotewrite

import (
	"cmp"
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage/rollups"
)

// While there is room, every call gets its own series. After that, a service takes room from a noisier one.
// Noise is what IDs in labels look like: many series with few calls each.
//
// Equal rights for any number of services would let a flood of service names push out everything else. So the
// small services that are rarely called, or came last, are a pool, which counts as one service.
//
// Sizes are in units: the room of one operation with labels of normal length.

const (
	// maxValueBytes is the longest label value that Mimir accepts by default.
	maxValueBytes = 2048
	// maxIDBytes bounds the labels of all entries, so that they fit into the state object.
	maxIDBytes = 2 << 20
	// Weights and native histograms make entries larger, and let them grow. Then the stored size counts instead
	// of the labels: entries are added up to maxAdmittedBytes, and evicted above maxStoredBytes.
	maxAdmittedBytes, maxStoredBytes = 3 << 20, 4<<20 + 3<<18
	// maxParkedBytes bounds the stored size of the parked entries.
	maxParkedBytes = 1 << 20

	// smallService is the size up to which a service is not taken for a noisy one.
	smallService = 8
	// clearly is the factor by which numbers of calls, or sizes, must differ to count as different.
	clearly = 4
	// One service for each unitsPerShare of max_series stays outside the pool, and at least minShares.
	unitsPerShare, minShares = 4, 8
)

// owner is the service that an entry belongs to. Its operations and its edges have separate owners, so that
// its span names cannot push it out of the service graph.
type owner struct {
	subject rollups.Subject
	name    string
}

// ownerOf depends only on labels, because the saved state has nothing else. An edge belongs to its client,
// unless that is the virtual node that calls all services.
func ownerOf(s rollups.Subject, labels []label) owner {
	if s == rollups.Operations {
		return owner{s, valueOf(labels, "service")}
	}
	client := valueOf(labels, "client")
	if client == userNode && valueOf(labels, "connection_type") == string(rollups.VirtualNode) {
		return owner{s, valueOf(labels, "server")}
	}
	return owner{s, client}
}

// userNode is the client of calls that come from outside.
const userNode = "user"

// claim asks for an entry for some calls.
type claim struct {
	subject rollups.Subject
	labels  []label
	calls   float64
	bytes   int // what the entry would count in ledger.bytes besides its ID
}

// share is what a service, or the pool, has and wants.
type share struct {
	size, wanted float64
	// noise adds up the sizes of its entries, each divided by its calls. unmetNoise is the same for the series
	// that it lacks.
	noise, unmetNoise float64
	overflowed        float64  // calls in its overflows
	pool              *share   // nil if it is not in the pool
	spare             []*entry // that it may lose, the next one last
}

func (s *share) allNoise() float64 { return s.noise + s.unmetNoise + min(s.overflowed, s.size) }

// victim returns the entry that a share would lose next, or nil.
func (s *share) victim() *entry {
	for ; s != nil && len(s.spare) > 0; s.spare = s.spare[:len(s.spare)-1] {
		if e := s.spare[len(s.spare)-1]; e.successor == nil {
			return e
		}
	}
	return nil
}

// knownCalls returns the number of calls that an entry is known to have had.
func (e *entry) knownCalls() float64 {
	return max(e.total.calls(), e.sent.calls(), e.tier[hours].calls()+e.tier[days].calls(), e.claimed, 1)
}

// admission adds the entries for one answer of the source.
type admission struct {
	*ledger
	claims []claim // that are still open

	// The rest is set when room first runs out.
	shares map[owner]*share
	donors []*share // the pool, and the shares outside it
	// noisiest, rarest and largest are the donors that are asked. They are nil after a change.
	noisiest, rarest, largest *share
}

// admit adds an entry for each claim that can get room, or else the overflow of its service.
func (l *ledger) admit(claims []claim) {
	// Operations without an ID in their name have more calls, and should get the room.
	slices.SortStableFunc(claims, func(a, b claim) int { return cmp.Compare(b.calls, a.calls) })
	a := admission{ledger: l, claims: claims}
	for ; len(a.claims) > 0; a.claims = a.claims[1:] {
		c := a.claims[0]
		tooLong := slices.ContainsFunc(c.labels, func(l label) bool { return len(l.value) > maxValueBytes })
		if !tooLong && a.try(c) {
			a.want(c, -1)
			continue
		}
		if c.labels = serviceOverflowLabels(c.subject, c.labels); c.labels != nil {
			a.try(c)
		}
	}
	a.removeEvicted()
}

func (l *ledger) removeEvicted() {
	l.entries = slices.DeleteFunc(l.entries, func(e *entry) bool { return e.successor != nil })
}

// countsStoredBytes reports whether ledger.bytes has the stored size of the entries, and not only their IDs.
func (l *ledger) countsStoredBytes() bool { return l.options.has(withWeights | withNative) }

func (l *ledger) maxBytes() int {
	if l.countsStoredBytes() {
		return maxAdmittedBytes
	}
	return maxIDBytes
}

// sizeOf returns the size of an entry in the resource of which it takes the larger part.
func (l *ledger) sizeOf(s rollups.Subject, bytes int) float64 {
	unit := float64(l.kinds.seriesOf(rollups.Operations))
	return max(float64(l.kinds.seriesOf(s))/unit, float64(bytes)*l.units()/float64(l.maxBytes()))
}

// units returns the size of all room. Few series per entry do not make it larger than the state can be.
func (l *ledger) units() float64 {
	const smallestEntry = 200 // bytes
	return float64(min(l.maxSeries/l.kinds.seriesOf(rollups.Operations), l.maxBytes()/smallestEntry))
}

// try reports whether a claim has an entry, after evicting others if it may.
func (a *admission) try(c claim) bool {
	id := idOf(c.subject, c.labels)
	// After max_series was lowered, series are still exchanged one for one.
	maxSeries, maxBytes := max(a.maxSeries, a.series), max(a.maxBytes(), a.bytes)
	for evicted := false; a.byID[id] == nil; evicted = true {
		series, bytes := a.series+a.kinds.seriesOf(c.subject), a.bytes+len(id)+c.bytes
		if series <= a.maxSeries && bytes <= a.maxBytes() || evicted && series <= maxSeries && bytes <= maxBytes {
			a.insert(c)
			break
		}
		a.countShares()
		from := a.donor(c, a.sizeOf(c.subject, len(id)+c.bytes))
		if from == nil {
			return false
		}
		a.takeFrom(from)
	}
	return true
}

func (a *admission) insert(c claim) {
	e := newEntry(c.subject, c.labels)
	e.bytes, e.claimed = e.bytes+c.bytes, c.calls
	if a.addHeir(e); a.shares != nil {
		a.account(e, 1)
	}
}

// takeFrom evicts the next entry of a share. A large service first gets an overflow in its place, so that its
// totals stay correct.
func (a *admission) takeFrom(from *share) {
	e := from.victim()
	a.release(e)
	a.account(e, -1)
	if labels := serviceOverflowLabels(e.subject, e.labels); labels != nil && a.shareOf(e.subject, e.labels).size >= smallService-1 && a.byID[idOf(e.subject, labels)] == nil {
		a.insert(claim{subject: e.subject, labels: labels})
	}
	a.evict(e)
}

// donor returns the share that has to give an entry for a claim of some size, or nil.
func (a *admission) donor(c claim, size float64) *share {
	mine := a.shareOf(c.subject, c.labels)
	group := cmp.Or(mine.pool, mine)
	if a.rankDonors(); levelOf(c.labels) == serviceOverflow {
		return a.donorOfOverflow(mine, c)
	}
	typicalCalls := c.calls
	if mine.noise > 0 {
		typicalCalls = max(c.calls, mine.size/mine.noise)
	}
	for _, from := range [...]*share{a.noisiest, a.rarest, a.largest} {
		e := from.victim()
		if e == nil || from == group {
			continue
		}
		taker, large := group, from.size > min(smallService, a.units()/2)
		if large && from.overflowed+from.wanted > 0 {
			taker = mine // the pool does not have to be smaller than a service that wants ever more
		}
		larger := from.size >= taker.size+2*size
		noisier := e.knownCalls() <= clearly*typicalCalls && from.allNoise() > taker.allNoise()+2*size
		// A series with many calls is probably a real operation. Only a small service may take those.
		small := taker.size+taker.wanted <= smallService && from.size+from.wanted >= clearly*(taker.size+taker.wanted)
		if noisier && (large || larger) || small && large && larger {
			return from
		}
	}
	if e := group.victim(); e != nil && c.calls >= clearly*e.knownCalls() && group.size > smallService {
		return group // for a real operation of a noisy service, or a real service in a flood
	}
	return nil
}

// donorOfOverflow returns the share that has to give a rarely called entry for a service's overflow, or nil.
func (a *admission) donorOfOverflow(mine *share, c claim) *share {
	if mine.pool != nil {
		return nil // for one of many small services, an overflow would cost as much as its series
	}
	for _, from := range [...]*share{mine, a.rarest} {
		e := from.victim()
		if e != nil && (from == mine && e.sent.calls() == 0 && mine.size >= 2 || from.size > smallService && e.knownCalls() <= clearly*c.calls) {
			return from
		}
	}
	return nil
}

func (a *admission) rankDonors() {
	if a.largest != nil {
		return
	}
	for _, s := range a.donors {
		if s.victim() == nil {
			continue
		}
		if a.largest == nil {
			a.noisiest, a.rarest, a.largest = s, s, s
		}
		if s.allNoise() > a.noisiest.allNoise() {
			a.noisiest = s
		}
		if s.noise > a.rarest.noise {
			a.rarest = s
		}
		if s.size > a.largest.size {
			a.largest = s
		}
	}
}

// shareOf returns the share of a call's service. countShares has made it.
func (a *admission) shareOf(s rollups.Subject, labels []label) *share {
	return a.shares[ownerOf(s, labels)]
}

// countShares derives the shares from the entries, which are in the order of their age, and the open claims.
func (a *admission) countShares() {
	if a.shares != nil {
		return
	}
	a.shares = map[owner]*share{}
	var order []owner
	called := map[string]bool{} // the services that have a series with many calls
	of := func(s rollups.Subject, labels []label) *share {
		who := ownerOf(s, labels)
		if a.shares[who] == nil {
			a.shares[who] = &share{}
			order = append(order, who)
		}
		return a.shares[who]
	}
	for _, e := range a.entries {
		if e.level == sharedOverflow {
			continue
		}
		s := of(e.subject, e.labels)
		a.account(e, 1)
		if e.knownCalls() >= clearly {
			called[ownerOf(e.subject, e.labels).name] = true
		}
		undelivered := e.active && e.idleSamples == 0 // its last value would be lost
		if e.level == ownSeries && !undelivered {
			s.spare = append(s.spare, e)
		}
	}
	for _, c := range a.claims {
		of(c.subject, c.labels)
		a.want(c, 1)
	}
	pool := &share{}
	a.donors = []*share{pool}
	for _, who := range order {
		s := a.shares[who]
		if called[who.name] && len(a.donors) <= max(int(a.units())/unitsPerShare, minShares) || s.size+s.wanted > smallService {
			a.donors = append(a.donors, s)
			continue
		}
		s.pool, pool.spare = pool, append(pool.spare, s.spare...)
		pool.size, pool.wanted = pool.size+s.size, pool.wanted+s.wanted
		pool.noise, pool.unmetNoise = pool.noise+s.noise, pool.unmetNoise+s.unmetNoise
	}
	for _, s := range a.donors { // among equals, the newest is evicted first
		slices.SortStableFunc(s.spare, func(x, y *entry) int { return cmp.Compare(y.knownCalls(), x.knownCalls()) })
	}
}

// want adds a claim to the share of its service, or subtracts it.
func (a *admission) want(c claim, sign float64) {
	size := sign * a.sizeOf(c.subject, c.bytes)
	for s := a.shareOf(c.subject, c.labels); s != nil; s = s.pool {
		s.wanted, s.unmetNoise = s.wanted+size, s.unmetNoise+size/max(c.calls, 1)
	}
}

// account adds an entry to the share of its service, or subtracts it.
func (a *admission) account(e *entry, sign float64) {
	size := sign * a.sizeOf(e.subject, e.bytes)
	for s := a.shareOf(e.subject, e.labels); s != nil; s = s.pool {
		if s.size += size; e.level == ownSeries {
			s.noise += size / e.knownCalls()
		} else if e.active || e.sent.calls() == 0 {
			s.overflowed += sign * e.knownCalls()
		}
	}
	a.noisiest, a.rarest, a.largest = nil, nil, nil
}

// fitState measures the entries, and drops what would make the state object too large: first parked entries
// with few calls, and then series of the largest services.
func (l *ledger) fitState() {
	var scratch []byte
	storedSize := func(e *entry) int {
		scratch = e.appendTo(scratch[:0])
		return len(scratch)
	}
	parkedRoom := maxParkedBytes
	for _, e := range l.entries {
		l.charge(e, -1)
		if e.bytes = len(e.id); l.countsStoredBytes() {
			e.bytes = storedSize(e)
		}
		l.charge(e, 1)
	}
	if l.countsStoredBytes() {
		for a := (admission{ledger: l}); l.bytes > maxStoredBytes; a.takeFrom(a.largest) {
			a.countShares()
			if a.rankDonors(); a.largest == nil {
				break
			}
		}
		l.removeEvicted()
		parkedRoom = min(parkedRoom, maxStoredBytes-l.bytes)
	}
	for _, e := range slices.SortedFunc(maps.Values(l.parked), func(x, y *entry) int {
		return cmp.Or(cmp.Compare(y.sent.calls(), x.sent.calls()), cmp.Compare(x.id, y.id))
	}) {
		if parkedRoom -= storedSize(e); parkedRoom < 0 {
			delete(l.parked, e.id)
		}
	}
}
