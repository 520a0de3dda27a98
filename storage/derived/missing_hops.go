package derived

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// A platform or a gateway may put a span between a caller and its callee, and never send it. The callee's SERVER span is
// then an orphan in the caller's trace, and the caller's span has no answer. Edges and origins pair the two by this file.

// HopEnd is an orphan, or a span that may have called one. Times are nanoseconds.
type HopEnd struct {
	// Service may have qualifiers, such as a namespace, between slashes.
	Service         string
	Start, Duration int64
	// IsServerError is set for an HTTP code from 500 on, and MayHaveLeft for a span that has failed or was cancelled.
	IsServerError, MayHaveLeft bool
	// Target is the URL, the path or the method of an RPC. It may be empty.
	Target string

	// Peer is the name by which a caller knows its callee. It may be empty.
	Peer string
	// Below is the index of the orphan that a caller is below, or is itself. It is -1 if there is none.
	Below int
}

// HopTargetKeys are the attributes for HopEnd.Target, in order of preference.
var HopTargetKeys = []string{"rpc.method", "url.path", "http.target", "url.full", "http.url"}

const (
	// maxHopPairs limits the product of the orphans and the callers of a trace. Above it, none are paired.
	maxHopPairs = 1 << 20
	// hopRounds limits how often an orphan is tried again after others have taken their callers.
	hopRounds = 3
	// minSkew is by how much the clocks of any two machines may differ. A long span may be off by a tenth of its duration.
	minSkew = int64(5 * time.Millisecond)
	// lateEnd is by how much a server's span may last longer than its call, because it ends after the response.
	lateEnd = int64(2 * time.Millisecond)
)

// PairHops returns for each orphan of a trace the index of its caller, or -1. A caller gets at most one orphan, and the
// pairs form no cycle. Among equal spans, the earlier in its list comes first.
//
// The caller is the tightest span of another service that encloses the orphan, and that agrees with its name, target and
// code. One that names the orphan's service or path is preferred. An orphan stays alone if two services may have called it.
func PairHops(orphans, callers []HopEnd) []int {
	p := hopPairing{orphans: orphans, callers: callers, callerOf: slices.Repeat([]int{-1}, len(orphans))}
	if len(orphans)*len(callers) > maxHopPairs {
		return p.callerOf
	}
	p.isTaken = make([]bool, len(callers))
	for i := range callers {
		p.callerPaths = append(p.callerPaths, pathOfTarget(callers[i].Target))
		p.callerServices = append(p.callerServices, serviceInHost(callers[i].Peer))
	}
	order := make([]int, len(orphans))
	for i := range orphans {
		order[i] = i
		p.orphanPaths = append(p.orphanPaths, pathOfTarget(orphans[i].Target))
	}
	// The longest has the fewest callers to choose from, and in a chain it is above the others.
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(orphans[b].Duration, orphans[a].Duration) })
	for round := range 1 + hopRounds {
		for _, i := range order {
			p.pair(i, round == 0)
		}
		tried := len(order)
		order = slices.DeleteFunc(order, func(i int) bool { return p.callerOf[i] >= 0 })
		if round > 0 && len(order) == tried { // another round would have the same choices
			break
		}
	}
	return p.callerOf
}

type hopPairing struct {
	orphans, callers         []HopEnd
	orphanPaths, callerPaths []string
	callerServices           []string // see serviceInHost
	callerOf                 []int
	isTaken                  []bool
	options                  []hopOption // scratch
}

// hopOption is a caller that only its time may rule out.
type hopOption struct {
	caller int
	// evidence counts how many of the orphan's service and path the caller names.
	evidence int
	isInTime bool
	// slack is the difference of the durations, which no clock distorts.
	slack int64
}

func (p *hopPairing) pair(orphan int, needsEvidence bool) {
	p.findOptions(orphan)
	var best *hopOption
	for i := range p.options {
		if o := &p.options[i]; o.isInTime && (best == nil || o.isBetter(best)) {
			best = o
		}
	}
	if best == nil || needsEvidence && best.evidence == 0 {
		return
	}
	isRival := func(o hopOption) bool {
		isOfOther := p.callers[o.caller].Service != p.callers[best.caller].Service
		return o.evidence > best.evidence || o.evidence == best.evidence && isOfOther && (o.isInTime || o.slack < best.slack)
	}
	if !slices.ContainsFunc(p.options, isRival) {
		p.callerOf[orphan] = best.caller
		p.isTaken[best.caller] = true
	}
}

func (o *hopOption) isBetter(than *hopOption) bool {
	return cmp.Or(cmp.Compare(than.evidence, o.evidence), cmp.Compare(o.slack, than.slack)) < 0
}

func (p *hopPairing) findOptions(orphan int) {
	p.options = p.options[:0]
	s := &p.orphans[orphan]
	for i := range p.callers {
		c := &p.callers[i]
		if p.isTaken[i] || !c.mayHaveCalled(s) || !pathsAgree(p.callerPaths[i], p.orphanPaths[orphan]) || p.isBelow(i, orphan) {
			continue
		}
		if name := p.callerServices[i]; name != "" && !resembles(name, s.Service) {
			continue
		}
		o := hopOption{caller: i, isInTime: c.encloses(s), slack: max(c.Duration-s.Duration, s.Duration-c.Duration)}
		if namesService(c.Peer, s.Service) {
			o.evidence++
		}
		if len(p.callerPaths[i]) > len(rootPath) && len(p.orphanPaths[orphan]) > len(rootPath) {
			o.evidence++
		}
		p.options = append(p.options, o)
	}
}

// isBelow reports whether a caller is below an orphan, with the pairs so far.
func (p *hopPairing) isBelow(caller, orphan int) bool {
	for caller >= 0 {
		above := p.callers[caller].Below
		if above < 0 || above == orphan {
			return above == orphan
		}
		caller = p.callerOf[above]
	}
	return false
}

// mayHaveCalled tests what does not depend on clocks. An error beside a successful call is an attempt that the hop has repeated.
func (c *HopEnd) mayHaveCalled(s *HopEnd) bool {
	if c.Service == s.Service {
		return false
	}
	return c.MayHaveLeft || s.Duration-lateEnd <= c.Duration && (c.IsServerError || !s.IsServerError)
}

func (c *HopEnd) encloses(s *HopEnd) bool {
	const longest = math.MaxInt64 / 4 // absurd times must not overflow
	offset := min(max(s.Start-c.Start, -longest), longest)
	took := min(s.Duration, longest)
	room := min(c.Duration, longest)
	skew := max(min(took, room)/10, minSkew)
	if offset < -skew || offset > room+skew {
		return false
	}
	return offset+took <= room+skew || c.MayHaveLeft && offset <= room/2
}

// rootPath is the result of pathOfTarget for a path without segments.
const rootPath = "/"

// pathOfTarget returns a path without the slashes at its ends, or "" if it is unknown.
func pathOfTarget(target string) string {
	if target == "" {
		return ""
	}
	if end := strings.IndexAny(target, "?#"); end >= 0 {
		target = target[:end]
	}
	if _, rest, isURL := strings.Cut(target, "://"); isURL {
		_, target, _ = strings.Cut(rest, "/")
	}
	return cmp.Or(strings.Trim(target, "/"), rootPath)
}

// pathsAgree allows for a prefix that a gateway adds or removes.
func pathsAgree(called, served string) bool {
	return served == rootPath || strings.HasSuffix(called, served) || strings.HasSuffix(served, called)
}

// serviceInHost returns the service in a name within a cluster, such as cart or cart.shop.svc, unless that is a gateway. Such a
// call ends at that service, whose spans may only be late.
func serviceInHost(peer string) string {
	host, _ := naming.SplitPort(strings.ToLower(dialect.CalleeIn(peer)))
	name, domain, _ := strings.Cut(host, ".")
	isInternal := domain == "" && !naming.IsLocal(host) && !strings.Contains(host, ":") || strings.Contains(domain+".", ".svc.")
	if !isInternal || dialect.NamesGateway(name) {
		return ""
	}
	return name
}

// resembles allows for names such as cart-http and cartservice.
func resembles(host, service string) bool {
	service = strings.ToLower(service)
	return strings.Contains(service, host) || namesService(host, service)
}

// namesService reports whether a host begins with the name of a service, as cart-abc123.example.com does.
func namesService(host, service string) bool {
	for name := range strings.SplitSeq(service, "/") {
		rest, found := strings.CutPrefix(host, name)
		if found && name != "" && (rest == "" || strings.ContainsAny(rest[:1], ".-:")) {
			return true
		}
	}
	return false
}
