package significance

const (
	// noticeable is the evidence from which a change of a rate is more than chance.
	noticeable = 4
	// Successes have fallen if at most mostLeft of them are left.
	mostLeft = 0.8
	// Requests of one sort have risen if there are leastRise times as many.
	leastRise = 1.5
	// minWitness is the number of successes that another service must be expected to have for its counts to matter.
	minWitness = 30
)

// Counts are the requests of a service in some minutes. The other fields are parts of Requests.
type Counts struct {
	Minutes, Requests, Failed, Slow float64
	// Unserved are refused, redirected or left without an answer. A sampler may take them for successes.
	Unserved float64
}

func (c Counts) harmed() float64 { return min(c.Failed+c.Slow, c.Requests) }

func (c Counts) successes() float64 { return c.Requests - c.harmed() }

// Change has the counts of one service at two times.
type Change struct{ Before, Now Counts }

// SamplingLooksBiased reports whether a service seems worse only because a sampler without weights has begun to keep
// failed and slow requests and to drop others: their share has risen, while their number a minute has not. A sampler
// acts on many services at once, so most of the others that are busy enough must have lost successes too.
func SamplingLooksBiased(own Change, others ...Change) bool {
	before := own.Before
	now := own.Now
	seemsWorse := Evidence(now.harmed(), now.Requests, before.harmed(), before.Requests) >= noticeable
	hasMoreFailed := exceeds(now.Failed, now.Minutes, before.Failed, before.Minutes, leastRise)
	hasMoreSlow := exceeds(now.Slow, now.Minutes, before.Slow, before.Minutes, leastRise)
	hasMoreUnserved := exceeds(now.Unserved, now.Minutes, before.Unserved, before.Minutes, leastRise)
	if !seemsWorse || hasMoreFailed || hasMoreSlow || hasMoreUnserved || !own.hasLostSuccesses() {
		return false
	}
	var witnesses, agreeing int
	for _, o := range others {
		if o.Before.Minutes <= 0 || o.Before.successes()/o.Before.Minutes*o.Now.Minutes < minWitness {
			continue
		}
		witnesses++
		if o.hasLostSuccesses() {
			agreeing++
		}
	}
	return witnesses == 0 || 2*agreeing > witnesses
}

func (c Change) hasLostSuccesses() bool {
	return exceeds(c.Before.successes(), c.Before.Minutes, c.Now.successes(), c.Now.Minutes, 1/mostLeft)
}

// exceeds reports whether x events in some minutes are a rate that is higher than another beyond chance, and by a factor.
func exceeds(x, minutes, x0, minutes0, factor float64) bool {
	if x <= 0 || minutes <= 0 || minutes0 <= 0 || x*minutes0 < factor*x0*minutes {
		return false
	}
	n := x + x0
	return LogLikelihood(x, n, x/n)-LogLikelihood(x, n, minutes/(minutes+minutes0)) >= noticeable
}
