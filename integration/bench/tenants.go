package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/integration/bench/host"
)

const (
	// With -spans, the large tenant has that many, and there is one small tenant per spansPerTenant of them.
	largeTenantSpans, spansPerTenant = 3_000_000, 600
	fewTenants, someTenants          = 3, 50
	// longIdle is the age of the spans of a tenant that has been idle for long.
	longIdle = 5 * 24 * time.Hour
	// The first computation of findings comes 5 minutes after a start, and visits every tenant. The series that
	// this leaves expire within another 14 minutes.
	startWindow, startSettles = 9 * time.Minute, 12 * time.Minute
	// idleWindow covers one run of each job that runs every 5 minutes.
	idleWindow = 5 * time.Minute
	// The tenants that were active are measured from againAfter to againAfter+againWindow after their last span.
	againAfter, againWindow = 15 * time.Minute, 24 * time.Minute
	againSamples            = 6
)

// tenantsRow is what a server has used in one situation.
type tenantsRow struct {
	what string
	tenantsCost
}

// tenantsPart runs three servers side by side, each with a prefix of its own on the same S3 server: one with few
// tenants, one whose tenants have been idle for days, and one whose tenants are all active and then stop.
func tenantsPart(l *lab, out io.Writer) error {
	many := l.smallTenants()
	var servers [3]*tenantsServer
	for i := range servers {
		s, err := l.newTenantsServer()
		if err != nil {
			return err
		}
		defer s.close()
		servers[i] = s
	}
	few, idle, active := servers[0], servers[1], servers[2]
	var g errgroup.Group
	g.Go(func() error { return few.whileIdle(fewTenants) })
	g.Go(func() error { return idle.whileIdleAndSomeActive(many) })
	g.Go(func() error { return active.whileActiveAndAfter(many) })
	err := g.Wait()
	l.printTenantRows(out, slices.Concat(few.rows, idle.rows, active.rows))
	if err != nil {
		return err
	}
	few.close()
	active.close()
	fmt.Fprintln(out)
	return idle.latency(out, cmp.Or(l.DataSize, largeTenantSpans))
}

func (l *lab) printTenantRows(out io.Writer, rows []tenantsRow) {
	fmt.Fprintf(out, "Machine: %s. An active tenant sends %d spans a minute.\n\n", host.Describe(l.Dir), spansPerPush)
	fmt.Fprint(out, "| Tenants | Live heap | Resident | Goroutines | Metric series | CPU-s per minute | Bucket requests per minute |\n|---|---|---|---|---|---|---|\n")
	for _, r := range rows {
		fmt.Fprintf(out, "| %s | %d MiB | %d MiB | %d | %d | %.2f | %.0f |\n", r.what, r.heap>>20, r.resident>>20, r.goroutines, r.series, r.cpu.Seconds(), r.requests)
	}
}

// smallTenants returns the number of small tenants.
func (l *lab) smallTenants() int {
	return max(someTenants, int(cmp.Or(l.DataSize, largeTenantSpans)/spansPerTenant))
}

// tenantsRowsPart returns a part that measures only one of the servers of tenantsPart.
func tenantsRowsPart(measure func(s *tenantsServer, tenants int) error) func(*lab, io.Writer) error {
	return func(l *lab, out io.Writer) error {
		s, err := l.newTenantsServer()
		if err != nil {
			return err
		}
		defer s.close()
		err = measure(s, l.smallTenants())
		l.printTenantRows(out, s.rows)
		return err
	}
}

// tenantsLatencyPart is the last table of tenantsPart, without the idle tenants.
func tenantsLatencyPart(l *lab, out io.Writer) error {
	s, err := l.newTenantsServer()
	if err != nil {
		return err
	}
	defer s.close()
	return s.latency(out, cmp.Or(l.DataSize, largeTenantSpans))
}

// whileIdle gives some tenants old spans, restarts the server, and measures the start and the time after it.
func (s *tenantsServer) whileIdle(tenants int) error {
	if _, err := s.Stop(); err != nil {
		return err
	}
	if err := s.store(tenants, time.Now().Add(-longIdle)); err != nil {
		return err
	}
	if err := s.start(); err != nil {
		return err
	}
	s.l.Progress("%d tenants are stored, and the server has restarted", tenants)
	if err := s.wait(startWindow); err != nil {
		return err
	}
	if err := s.record(fmt.Sprintf("%d idle tenants, the first %.0f minutes after a restart", tenants, startWindow.Minutes()), tenantsTotals{at: s.Started}, nil); err != nil {
		return err
	}
	if err := s.wait(startSettles); err != nil {
		return err
	}
	return s.measure(fmt.Sprintf("%d idle tenants", tenants), idleWindow)
}

// whileActive has some tenants send spans every minute, for the time of one block. It measures until the blocks are
// in the bucket. Memory is measured after the last push.
func (s *tenantsServer) whileActive(tenants int, what string) error {
	before, err := s.totals()
	for minute := 0; minute < 5 && err == nil; minute++ {
		err = s.push(tenants, time.Now(), time.Minute-2*time.Second)
	}
	if err != nil {
		return err
	}
	held, err := s.holds()
	if err == nil {
		s.l.Progress("%s: %+v", what, held)
		err = s.flushAll()
	}
	if err != nil {
		return err
	}
	return s.record(what, before, &held)
}

// whileIdleAndSomeActive is whileIdle, and then has some of the tenants send spans.
func (s *tenantsServer) whileIdleAndSomeActive(tenants int) error {
	if err := s.whileIdle(tenants); err != nil {
		return err
	}
	return s.whileActive(someTenants, fmt.Sprintf("%d active tenants among them", someTenants))
}

// whileActiveAndAfter is whileActive, and then measures the same tenants once they are idle.
func (s *tenantsServer) whileActiveAndAfter(tenants int) error {
	if err := s.whileActive(tenants, fmt.Sprintf("%d active tenants", tenants)); err != nil {
		return err
	}
	if err := s.wait(time.Until(s.lastPush.Add(againAfter))); err != nil {
		return err
	}
	from := time.Since(s.lastPush)
	before, err := s.totals()
	if err != nil {
		return err
	}
	// Their findings are computed at growing intervals, and all at about the same time. Memory is therefore a mean.
	var mean tenantsHeld
	for range againSamples {
		if err := s.wait(againWindow / againSamples); err != nil {
			return err
		}
		h, err := s.holds()
		if err != nil {
			return err
		}
		s.l.Progress("%.0f minutes after their last span: %+v", time.Since(s.lastPush).Minutes(), h)
		mean = tenantsHeld{mean.heap + h.heap/againSamples, mean.resident + h.resident/againSamples, mean.goroutines + h.goroutines/againSamples, mean.series + h.series/againSamples}
	}
	return s.record(fmt.Sprintf("… %.0f to %.0f minutes after their last span", from.Minutes(), (from+againWindow).Minutes()), before, &mean)
}

// measure records what the server uses during some time.
func (s *tenantsServer) measure(what string, d time.Duration) error {
	before, err := s.totals()
	if err == nil {
		err = s.wait(d)
	}
	if err != nil {
		return err
	}
	return s.record(what, before, nil)
}

// record adds a row with the cost since before. If held is nil, it measures the memory now.
func (s *tenantsServer) record(what string, before tenantsTotals, held *tenantsHeld) error {
	after, err := s.totals()
	if err != nil {
		return err
	}
	if held == nil {
		now, err := s.holds()
		if err != nil {
			return err
		}
		held = &now
	}
	minutes := after.at.Sub(before.at).Minutes()
	r := tenantsRow{what, tenantsCost{*held, time.Duration(float64(after.cpu-before.cpu) / minutes), (after.requests - before.requests) / minutes}}
	s.rows = append(s.rows, r)
	s.l.Progress("%s: %+v", strings.TrimPrefix(what, "… "), r.tenantsCost)
	return nil
}
