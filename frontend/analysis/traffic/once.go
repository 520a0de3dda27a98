package traffic

import (
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// One request can have a span in each of several layers:
//
//	proxies ─► HTTP server ─► framework ─► GraphQL operation ─► resolver
//	delivery of a message ─► its processing
//
// These spans arrive apart, so rollups cannot pair them. One layer stands for the requests instead, and another counts
// only as far as it has more spans in the same step. Those are the requests that the first one has not seen. Likewise,
// a failure that only an outer layer records, such as a proxy's timeout, counts in place of a success.

// maxFailedResolvers is how many resolvers may fail for each operation with the error status. With more, operations record none.
const maxFailedResolvers = 20

// countOnce turns the requests of one service into repeats where other spans stand for them.
func (h *habits) countOnce(service []*part, attributes []storage.Field) []*part {
	const layered = layerFacts | derived.Proxy | derived.Receive | derived.GraphQLOperation
	if !slices.ContainsFunc(service, func(p *part) bool { return p.Facts.Has(layered) || p.class == derived.ClassDelivery }) {
		return service
	}
	markRejected(service, attributes)
	shareEnvironment(service, attributes)
	placeOf, atProxy := useRevisions(service, attributes)
	resourceOf := func(p *part) string { return resourceValues(p, attributes) }
	return eachGroup(service, placeOf, func(place []*part) []*part {
		place = eachGroup(place, resourceOf, h.countServersOnce)
		if atProxy {
			for _, p := range selectParts(place, isApplicationCall) {
				p.Role = derived.RoleRepeat
			}
		}
		received := amountsOf(selectParts(place, func(p *part) bool { return isApplicationCall(p) && !isCarried(p) }))
		received.addAll(unmarkedStreams(place), 1)
		return countProxiesOnce(eachGroup(place, resourceOf, countWorkOnce), received)
	})
}

func eachGroup(parts []*part, key func(*part) string, count func([]*part) []*part) (out []*part) {
	for _, group := range groupBy(parts, key) {
		out = append(out, count(group)...)
	}
	return out
}

// unmarkedStreams returns the streams of an application that its proxies take for requests.
func unmarkedStreams(parts []*part) amounts {
	streams := selectParts(parts, func(p *part) bool { return p.class == derived.ClassStream && isServer(p.kind) })
	isProxy := func(p *part) bool { return p.Facts.Has(derived.Proxy) }
	own := selectParts(streams, func(p *part) bool { return !isProxy(p) && p.stored.class != derived.ClassNested })
	return excess(amountsOf(own), amountsOf(selectParts(streams, isProxy)))
}

// countProxiesOnce lets the calls that an application has received stand for its proxies, and a proxy for those of other
// layers.
func countProxiesOnce(parts []*part, received amounts) []*part {
	standing := selectParts(parts, isApplicationCall)
	replies := requestsOf(parts, derived.ClassProxyReply)
	layers := groupBy(requestsOf(parts, derived.ClassProxy), func(p *part) derived.Facts { return p.layer })
	slices.SortFunc(layers, func(a, b []*part) int { return int(a[0].layer) - int(b[0].layer) })
	for _, layer := range layers {
		seen := amountsOf(selectParts(replies, func(p *part) bool { return p.layer != layer[0].layer }))
		seen.addAll(received, 1)
		for _, p := range repeat(layer, seen, standing) {
			parts = append(parts, p)
			if p.Role == derived.RoleRequest {
				standing = append(standing, p)
				received.addAll(amountsOf([]*part{p}), 1)
			} else {
				received.addAll(amountsOf([]*part{p}), -1)
			}
		}
	}
	return parts
}

// countWorkOnce lets the processing of a message stand for its delivery, and a GraphQL operation for its HTTP request.
func countWorkOnce(parts []*part) []*part {
	parts = countMessagesOnce(parts)
	operations := requestsOf(parts, derived.ClassGraphQL)
	strays := selectParts(parts, func(p *part) bool { return p.class == derived.ClassResolver && !p.Facts.Has(derived.Step) })
	parts = append(parts, countFailedResolvers(strays, operations)...)
	carriers := selectParts(parts, func(p *part) bool {
		isCarrier := p.class == derived.ClassGraphQLHTTP || p.class != derived.ClassGraphQL && p.Facts.Has(derived.GraphQLPath)
		return isCarrier && isApplicationCall(p)
	})
	carried := append(selectParts(operations, isCarried), requestsOf(parts, derived.ClassResolver)...)
	return append(parts, repeat(carriers, amountsOf(carried), carried)...)
}

// countFailedResolvers is for failures that no operation has taken over: it lies in another block, or 0.6.0 has counted
// and removed the spans. The failed resolver then stands for the request, in place of an operation that seems to have succeeded.
func countFailedResolvers(resolvers, operations []*part) []*part {
	all := amountsOf(operations)
	marked := amountsOf(selectParts(operations, func(p *part) bool { return p.Status == storage.StatusError }))
	failed := amounts{}
	replaced := amounts{}
	for step, a := range amountsOf(resolvers) {
		if a[failedSlot] > maxFailedResolvers*marked[step][failedSlot] {
			n := min(a[failedSlot]-marked[step][failedSlot], all[step][okSlot])
			failed[step] = only(failedSlot, n)
			replaced[step] = only(okSlot, n)
		}
	}
	return append(take(resolvers, failed, derived.RoleRequest), replace(operations, replaced)...)
}

func isApplicationCall(p *part) bool {
	return p.Role == derived.RoleRequest && !p.Facts.Has(derived.Proxy) && (isServer(p.kind) || p.class == derived.ClassGraphQL)
}

// isInner reports whether the parents of some spans may be in their own process.
func isInner(p *part) bool {
	return p.State&rollups.NoParent == 0 && !p.Facts.Has(derived.RemoteParent)
}

// isCarried reports whether some spans are GraphQL operations within another span of their request.
func isCarried(p *part) bool {
	return p.class == derived.ClassGraphQL && isInner(p) && !p.Facts.Has(derived.GraphQLPath)
}

func selectParts(parts []*part, wanted func(*part) bool) (selected []*part) {
	for _, p := range parts {
		if wanted(p) {
			selected = append(selected, p)
		}
	}
	return selected
}

func requestsOf(parts []*part, class derived.Class) []*part {
	return selectParts(parts, func(p *part) bool { return p.class == class && p.Role == derived.RoleRequest })
}

func markRejected(parts []*part, attributes []storage.Field) {
	for _, p := range parts {
		for i, value := range p.AttributeValues() {
			p.rejected = p.rejected || slices.Contains(StatusKeys, attributes[i].Key) && IsNotableStatus(value)
		}
	}
}

// resourceValues returns those attributes of a part that all spans of one process share.
func resourceValues(p *part, attributes []storage.Field) string {
	var values []string
	for i, value := range p.AttributeValues() {
		if attributes[i].Of == storage.OfResource {
			values = append(values, value)
		}
	}
	return rollups.JoinAttributes(values...)
}

// shareEnvironment gives proxies that name no environment the home of their application. With attributes it allows no
// strays, which may be all spans of one version.
func shareEnvironment(service []*part, attributes []storage.Field) {
	application := Spread{}
	for _, p := range selectParts(service, func(p *part) bool { return !p.Facts.Has(derived.Proxy) }) {
		var spans float64
		for i := range p.Points { // Total would also add up the histograms
			spans += p.Points[i].Calls
		}
		application[p.Environment] += spans
	}
	home, ok := application.Home()
	if !ok || len(application) > 1 && len(attributes) > 0 {
		return
	}
	for _, p := range service {
		if p.Environment == "" && p.Facts.Has(derived.Proxy) {
			p.Environment = home
		}
	}
}

// useRevisions gives proxies without a version their revision, unless the application names its versions differently.
// placeOf returns what the layers of one request have in common. atProxy is set if only the proxies have versions.
func useRevisions(service []*part, attributes []storage.Field) (placeOf func(*part) string, atProxy bool) {
	placeOf = func(p *part) string { return p.Environment }
	at := slices.Index(attributes, storage.Field{Of: storage.OfResource, Key: semconv.ServiceVersion})
	if at < 0 {
		return placeOf, false
	}
	versions := map[string]bool{}
	for _, p := range service {
		if version := p.AttributeValues()[at]; version != "" && !p.Facts.Has(derived.Proxy) {
			versions[version] = true
		}
	}
	revised := selectParts(service, func(p *part) bool { return p.Revision != "" })
	if len(versions) > 0 && !slices.ContainsFunc(revised, func(p *part) bool { return versions[p.Revision] }) {
		return placeOf, false
	}
	for _, p := range revised {
		if values := p.AttributeValues(); values[at] == "" {
			values[at] = p.Revision
			p.Attributes = rollups.JoinAttributes(values...)
		}
	}
	versionOf := func(p *part) string { return p.AttributeValues()[at] }
	proxied := map[string]bool{}
	for _, p := range requestsOf(service, derived.ClassProxy) {
		proxied[versionOf(p)] = true
	}
	if !proxied[""] && !slices.ContainsFunc(service, func(p *part) bool { return isApplicationCall(p) && !proxied[versionOf(p)] }) {
		placeOf = func(p *part) string { return rollups.JoinAttributes(p.Environment, versionOf(p)) }
	}
	return placeOf, len(versions) == 0 && slices.ContainsFunc(revised, func(p *part) bool { return isServer(p.kind) })
}
