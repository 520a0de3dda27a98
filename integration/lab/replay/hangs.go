package replay

import (
	"net/http"
	"time"
)

// This file has the drills in which work hangs, and the harmless events that look like that.

// hang makes some requests wait until the end of a period. Then they are answered, or fail because the pod is killed.
func (s *scene) hang(p period, blame string, hangs func(*request) bool) {
	isKilled := s.rng.IntN(2) == 0
	s.during(p, func(r *request) {
		if !hangs(r) {
			return
		}
		r.took += p.until.Sub(r.at)
		if isKilled {
			r.status = http.StatusBadGateway
			r.killed = blame
		}
	})
	s.event(p, blame)
}

// withStep lets each request of a service begin with a span of its own, which is sent even if the request hangs.
func (s *scene) withStep(service string) {
	s.changes = append(s.changes, func(r *request) { r.stepIn = service })
}

// hungPod leaves finished steps in the gateway or in the pod.
func hungPod(s *scene) {
	s.withStep(s.oneOf(gateway, catalog))
	silentPod(s)
}

// silentPod leaves no span at all of a third of the requests.
func silentPod(s *scene) {
	s.hang(s.first(8, 10), catalog, func(r *request) bool { return r.pod == 0 })
}

func hungService(s *scene) {
	s.withStep(s.oneOf(gateway, catalog))
	s.hang(s.first(5.5, 7), catalog, func(*request) bool { return true })
}

// hungRoute deadlocks in the gateway, before its call.
func hungRoute(s *scene) {
	s.withStep(gateway)
	s.hang(s.first(5.5, 7), gateway, func(r *request) bool {
		if r.route == ordering.route {
			r.backend = ""
			r.messages = nil
		}
		return r.route == ordering.route
	})
}

// hangWithTimeout has callers that give up after 10 to 90 seconds.
func hangWithTimeout(s *scene) {
	s.withStep(s.oneOf(gateway, catalog))
	timeout := s.between(1.0/6, 1.5)
	p := s.first(5.5, 7)
	s.during(p, func(r *request) {
		r.took = timeout
		r.status = http.StatusGatewayTimeout
		r.killed = catalog
	})
	s.event(p, catalog)
}

func workerAfterQuiet(s *scene) {
	quiet := s.first(3, 35)
	s.during(quiet, func(r *request) { r.messages = nil })
	s.hangWorker(quiet)
}

func workerAfterOutage(s *scene) {
	quiet := s.first(5.5, 7)
	if s.rng.IntN(2) == 0 {
		s.outage(quiet)
	} else {
		s.deadGateway(quiet)
	}
	s.hangWorker(quiet)
}

// workerBesideHang stops the worker, and within two minutes a service deadlocks that has nothing to do with it.
func workerBesideHang(s *scene) {
	const reports = "reports"
	s.ownPast = true
	for _, r := range s.add(period{s.opened, s.start.Add(time.Hour)}, flow{reports, "GET /report", 0.5, 80 * time.Millisecond, 0}, 1) {
		r.backend = ""
	}
	s.withStep(reports)
	from := s.start.Add(s.between(0, 2))
	s.hang(period{from, from.Add(s.between(7, 9))}, reports, func(r *request) bool { return r.entry == reports })
	s.hangWorker(period{s.start, s.start})
}

// hangWorker begins up to two minutes after a time without messages. The worker's slots take some, and keep them.
func (s *scene) hangWorker(quiet period) {
	const slots = 4
	from := quiet.until.Add(s.between(0, 2) * time.Duration(s.rng.IntN(2)))
	p := period{from, from.Add(s.between(7, 9))}
	taken := 0
	s.during(p, func(r *request) {
		for i := range r.sent() {
			if taken++; taken <= slots {
				r.messages[i].took = p.until.Sub(r.at)
			} else {
				r.messages[i].wait += p.until.Sub(r.at) + r.at.Sub(p.from)/20
			}
		}
	})
	s.event(p, mailer)
}

// scaleIn removes a pod, up to five minutes after a third of the demand has gone.
func scaleIn(s *scene) {
	s.ownPast = true
	s.withStep(gateway)
	removed := s.start.Add(s.between(0, 5))
	s.fromStart(func(r *request) {
		r.unserved = s.rng.IntN(kioskPods) == 0
		if r.at.After(removed) {
			r.pod = 1 + s.rng.IntN(kioskPods-1)
		}
	})
	s.event(s.first(8, 8))
}

// clientFinishes gives one customer a pod to itself, until it has no more requests.
func clientFinishes(s *scene) {
	s.ownPast = true
	s.changes = append(s.changes, func(r *request) {
		if r.pod == 0 {
			r.customer = "importer"
		}
	})
	s.fromStart(func(r *request) { r.unserved = r.pod == 0 })
	s.event(s.first(8, 8))
}

func lostPod(s *scene) {
	s.withStep(catalog)
	p := s.first(4, 6)
	s.hold(p, time.Time{}, func(from pod) bool { return from.service == catalog && from.number == 0 })
}

// fullExporter drops single spans of the gateway, so that many lack their parent.
func fullExporter(s *scene) {
	share := 0.3 + 0.3*s.rng.Float64()
	s.hold(s.first(4, 6), time.Time{}, func(from pod) bool { return from.service == gateway && s.rng.Float64() < share })
}
