package replay

import (
	"math"
	"net/http"
	"time"
)

// drill is a kind of event in the kiosk. Its times and strength follow from the seed.
type drill struct {
	name, group string
	play        func(*scene)
}

// The groups of drills.
const (
	Faults       = "faults"
	DeadGateways = "dead-gateways"
	Hangs        = "hangs"
	HarmlessOnes = "harmless"
	// AbsenceLimits has harmless events that no spans tell from a fault. No bound applies to them.
	AbsenceLimits = "limits-of-absence"
)

var drills = []drill{
	{"outage", Faults, func(s *scene) { s.outage(s.first(4, 6)) }},
	{"half-fail", Faults, func(s *scene) { s.failures(s.first(5, 7), 0.6) }},
	{"some-fail", Faults, func(s *scene) { s.failures(s.first(7, 9), 0.13) }},
	{"slowdown", Faults, func(s *scene) { s.slowdown(s.first(5, 7)) }},
	{"fifth-outage", Faults, func(s *scene) { s.fiveTimes(s.outage) }},
	{"flapping", Faults, flapping},
	{"fails-from-the-start", Faults, failsFromTheStart},
	{"yesterdays-fault", Faults, yesterdaysFault},
	{"stuck-consumer", Faults, stuckConsumer},
	{"lagging-consumer", Faults, laggingConsumer},

	{"dead-gateway", DeadGateways, func(s *scene) { s.deadGateway(s.first(5.5, 7)) }},
	{"dead-fifth-time", DeadGateways, func(s *scene) { s.fiveTimes(s.deadGateway) }},
	{"dead-after-surge", DeadGateways, deadAfterSurge},

	{"hung-pod", Hangs, hungPod},
	{"silent-pod", Hangs, silentPod},
	{"hung-service", Hangs, hungService},
	{"hung-route", Hangs, hungRoute},
	{"hang-with-timeout", Hangs, hangWithTimeout},
	{"worker-after-quiet", Hangs, workerAfterQuiet},
	{"worker-after-outage", Hangs, workerAfterOutage},
	{"worker-beside-hang", Hangs, workerBesideHang},

	{"blip", HarmlessOnes, func(s *scene) { s.blip(3 * time.Second) }},
	{"short-outage", HarmlessOnes, func(s *scene) { s.blip(longestBlip) }},
	{"warm-up", HarmlessOnes, warmUp},
	{"slow-script", HarmlessOnes, slowScript},
	{"refused-script", HarmlessOnes, refusedScript},
	{"crawler", HarmlessOnes, crawler},
	{"late-service", HarmlessOnes, lateService},
	{"late-collector", HarmlessOnes, lateCollector},
	{"lost-minute", HarmlessOnes, func(s *scene) { s.lose(s.first(1, 1), s.oneOf(gateway, catalog, mailer)) }},
	{"lost-spans", HarmlessOnes, func(s *scene) { s.lose(s.first(4, 6), s.oneOf(gateway, catalog)) }},
	{"lost-pod", HarmlessOnes, lostPod},
	{"full-exporter", HarmlessOnes, fullExporter},
	{"scale-in", HarmlessOnes, scaleIn},
	{"client-finishes", HarmlessOnes, clientFinishes},
	{"tail-sampler", HarmlessOnes, tailSampler},
	{"renamed-service", HarmlessOnes, renamedService},
	{"renamed-route", HarmlessOnes, renamedRoute},
	{"retried-messages", HarmlessOnes, retriedMessages},
	{"countdown", HarmlessOnes, countdown},
	{"surge", HarmlessOnes, surgeAndItsEnd},

	{"lost-consumer", AbsenceLimits, func(s *scene) { s.lose(s.first(6, 8), mailer).AbsenceMayPage = true }},
	{"stalled-collector", AbsenceLimits, func(s *scene) { s.holdAll(s.first(5, 8)).AbsenceMayPage = true }},
}

func (s *scene) fail(p period, share float64) {
	s.during(p, func(r *request) {
		if s.rng.Float64() < share {
			r.status = http.StatusServiceUnavailable
		}
	})
}

func (s *scene) failures(p period, share float64) {
	s.fail(p, share)
	s.event(p, catalog)
}

func (s *scene) outage(p period) { s.failures(p, 1) }

func (s *scene) delay(p period, by time.Duration) { s.during(p, func(r *request) { r.took += by }) }

func (s *scene) slowdown(p period) {
	s.delay(p, 1100*time.Millisecond+s.between(0, 0.03))
	s.event(p, catalog)
}

func (s *scene) deadGateway(p period) {
	s.during(p, func(r *request) { r.unserved = r.entry == gateway })
	s.event(p, gateway)
}

// fiveTimes repeats a fault within two hours. The last pause is often long enough for any alert to end.
func (s *scene) fiveTimes(fault func(period)) {
	from := s.start
	for _, pause := range []time.Duration{s.between(4, 10), s.between(4, 10), s.between(4, 10), s.between(10, 35), 0} {
		p := period{from, from.Add(s.between(5.5, 6.5))}
		fault(p)
		from = p.until.Add(pause)
	}
}

// flapping is one fault with five spells.
func flapping(s *scene) {
	s.spell = s.between(3, 3.5)
	spell := period{s.start, s.start.Add(s.spell)}
	for range 4 {
		s.fail(spell, 1)
		spell.from = spell.until.Add(s.between(5, 8))
		spell.until = spell.from.Add(s.between(1.5, 3))
	}
	s.fail(spell, 1)
	s.event(period{s.start, spell.until}, catalog)
}

// failsFromTheStart adds a route and a service. Their failures are quick, so the repair makes them slower.
func failsFromTheStart(s *scene) {
	const service = "checkout"
	p := s.first(5, 7)
	for _, r := range s.add(period{p.from, p.until.Add(aftermath)}, flow{gateway, "POST /checkout", 0.4, 400 * time.Millisecond, 0}, 1) {
		r.backend = service
		if p.has(r.at) && s.rng.Float64() < 0.7 {
			r.status = http.StatusInternalServerError
			r.took /= 100
		}
	}
	s.event(p, service)
}

// yesterdaysFault repeats a fault that lasted for an hour around this time. The traffic is thin, because a day of it is costly.
func yesterdaysFault(s *scene) {
	const day = 24 * time.Hour
	s.times *= 0.25
	s.ownPast = true
	s.opened = s.opened.Add(-day - time.Hour)
	yesterday := period{s.start.Add(-day - 30*time.Minute), s.start.Add(-day + 30*time.Minute)}
	if s.rng.IntN(2) == 0 {
		s.fail(yesterday, 1)
		s.outage(s.first(6, 8))
		return
	}
	p := s.first(6, 8)
	s.delay(yesterday, 2*time.Second)
	s.delay(p, 2*time.Second)
	s.event(p, catalog)
}

// queue makes messages wait longer, by a time that depends on when they are sent.
func (s *scene) queue(wait func(sent time.Time) time.Duration) {
	s.fromStart(func(r *request) {
		for i := range r.messages {
			r.messages[i].wait += max(wait(r.at), 0)
		}
	})
}

// stuckConsumer takes no message, and then works off its backlog at twenty times the usual rate.
func stuckConsumer(s *scene) {
	p := s.first(7, 9)
	s.queue(func(sent time.Time) time.Duration { return p.until.Sub(sent) + sent.Sub(p.from)/20 })
	s.event(p, mailer)
}

// laggingConsumer works at two thirds of the rate of its queue, and then catches up.
func laggingConsumer(s *scene) {
	p := s.first(8, 10)
	s.queue(func(sent time.Time) time.Duration {
		return min(sent.Sub(p.from)/2, p.until.Sub(p.from)/2-sent.Sub(p.until)*9/10)
	})
	s.event(p, mailer)
}

// surge gives the gateway four to six times its requests.
func (s *scene) surge(p period) {
	times := 3 + 2*s.rng.Float64()
	s.add(p, browsing, times)
	s.add(p, ordering, times)
}

func deadAfterSurge(s *scene) {
	surge := s.first(3, 8)
	s.surge(surge)
	s.event(surge)
	from := surge.until.Add(s.between(0, 3) * time.Duration(s.rng.IntN(2)))
	s.deadGateway(period{from, from.Add(s.between(5.5, 7))})
}

// surgeAndItsEnd includes the minutes in which the usual traffic may look like a drop.
func surgeAndItsEnd(s *scene) {
	p := s.first(3, 6)
	s.surge(p)
	s.event(period{p.from, p.until.Add(2 * time.Minute)})
}

func (s *scene) blip(length time.Duration) {
	p := period{s.start, s.start.Add(length)}
	s.fail(p, 1)
	s.event(p)
}

// warmUp replaces one pod after the other. Each new one is eight times slower at first, and warm after a minute.
func warmUp(s *scene) {
	const step = 40 * time.Second
	s.fromStart(func(r *request) {
		if age := r.at.Sub(s.start) - time.Duration(r.pod)*step; age >= 0 {
			r.version = "2"
			r.took = time.Duration(float64(r.took) * (1 + 7*math.Exp(-age.Seconds()/20)))
		}
	})
	s.event(period{s.start, s.start.Add(kioskPods * step)})
}

// slowScript adds the large requests of one customer, who may be a regular one.
func slowScript(s *scene) {
	p := s.first(4, 5)
	customer := s.oneOf("c1", "exporter")
	size := time.Duration(5 + s.rng.IntN(36))
	for _, r := range s.add(p, browsing, 0.3+s.rng.Float64()) {
		r.customer = customer
		r.took *= size
	}
	s.event(p)
}

// refusedScript adds requests of one customer, which exceed its rate limit.
func refusedScript(s *scene) {
	p := s.first(4, 5)
	customer := s.oneOf("c1", "load-test")
	for _, r := range s.add(p, browsing, 2+4*s.rng.Float64()) {
		*r = request{at: r.at, entry: r.entry, route: r.route, customer: customer, status: http.StatusTooManyRequests}
	}
	s.event(p)
}

// crawler asks for pages that do not exist. Half of them match no route.
func crawler(s *scene) {
	p := s.first(4, 5)
	for _, r := range s.add(p, browsing, 2+4*s.rng.Float64()) {
		r.customer = ""
		r.status = http.StatusNotFound
		r.took /= 10
		if s.rng.IntN(2) == 0 {
			r.route = "GET"
			r.backend = ""
		}
	}
	s.event(p)
}

// hold makes the spans of a period arrive at another time, if their pod is one of some.
func (s *scene) hold(p period, arrival time.Time, isHeld func(pod) bool) *Fault {
	s.arrival = func(from pod, end time.Time) time.Time {
		if isHeld(from) && p.has(end) {
			return arrival
		}
		return end
	}
	return s.event(p)
}

func (s *scene) lose(p period, lost string) *Fault {
	return s.hold(p, time.Time{}, func(from pod) bool { return from.service == lost })
}

func lateService(s *scene) {
	p := s.first(2, 6)
	late := s.oneOf(gateway, catalog)
	s.hold(p, p.until, func(from pod) bool { return from.service == late })
}

func (s *scene) holdAll(p period) *Fault {
	return s.hold(p, p.until, func(pod) bool { return true })
}

// lateCollector holds all spans for less than three minutes. After that, nothing tells it from a dead gateway.
func lateCollector(s *scene) { s.holdAll(s.first(1.5, 2.75)) }

// tailSampler keeps the traces that fail or are slow, and a tenth of the others. It writes no weights.
func tailSampler(s *scene) {
	s.fromStart(func(r *request) { r.unsampled = !r.fails() && r.took < 250*time.Millisecond && s.rng.IntN(10) > 0 })
	s.event(s.first(4, 4)).AbsenceMayPage = true
}

func renamedService(s *scene) {
	old := s.oneOf(gateway, catalog)
	s.fromStart(func(r *request) {
		if r.entry == old {
			r.entry = "storefront"
		}
		if r.backend == old {
			r.backend = "products"
		}
	})
	s.event(s.first(4, 4))
}

func renamedRoute(s *scene) {
	s.fromStart(func(r *request) {
		if r.route == browsing.route {
			r.route = "GET /v2/items"
		}
	})
	s.event(s.first(4, 4))
}

// retriedMessages makes some messages fail once or twice, and then succeed within a second.
func retriedMessages(s *scene) {
	p := s.first(4, 5)
	share := 0.2 + 0.4*s.rng.Float64()
	s.during(p, func(r *request) {
		if len(r.messages) > 0 && s.rng.Float64() < share {
			r.messages[0].attempts = 2 + s.rng.IntN(2)
		}
	})
	s.event(p)
}

// countdown makes each order also schedule a job, which waits in the same queue. No span says that it is scheduled.
func countdown(s *scene) {
	wait := s.between(1.5, 3)
	s.fromStart(func(r *request) {
		if len(r.messages) > 0 {
			r.messages = append(r.messages, delivery{wait: wait + r.messages[0].wait, attempts: 1})
		}
	})
	s.event(s.first(4, 4))
}
