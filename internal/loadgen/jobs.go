package loadgen

// scheduleJobs finds the first run of each job that has not ended at the origin. Runs are aligned to the Unix
// epoch, as a crontab's are, so a sequel continues the schedule.
func (g *Generator) scheduleJobs() {
	for _, j := range g.top.jobs {
		from, every := uint64(g.cfg.Origin.UnixNano())-j.lead-uint64(j.offset), uint64(j.every)
		g.nextRuns = append(g.nextRuns, (from/every+1)*every+uint64(j.offset))
	}
}

// runJob makes the trace of one job whose run is complete by now, if there is one.
func (g *Generator) runJob(now uint64) bool {
	for i, j := range g.top.jobs {
		if g.nextRuns[i]+j.lead > now {
			continue
		}
		start := g.nextRuns[i] + uint64(g.rnd.below(1<<30))
		g.nextRuns[i] += uint64(j.every)
		g.beginTrace()
		g.flow.disturbed = true // a job does not advance the clock
		if pod := g.podOn(j.op.service, int32(g.rnd.below(podsPerService)), start); g.arrives(j.op, pod, start) {
			g.visitRoot(j.op, pod, start)
		}
		return true
	}
	return false
}
