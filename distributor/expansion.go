package distributor

import (
	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/storage/spanlimit"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// expansionFactor is the memory to which one request may expand, as a multiple of Config.MaxInFlightBytes. That is
// half of the memory limit by default, and more than real spans take at any size of a request.
const expansionFactor = 8

func (d *Distributor) newBudget() spanlimit.Budget {
	return spanlimit.NewBudget(expansionFactor * min(int64(d.cfg.MaxInFlightBytes), 1<<50))
}

// limitExpansion removes the spans or log records of an OTLP request that would take too much memory.
func (d *Distributor) limitExpansion(id tenant.ID, in otlpjson.Request) otlpjson.Request {
	request := spanlimit.Traces
	if id.IsLogs() {
		request = spanlimit.Logs
	}
	budget := d.newBudget()
	in.OTLP = request.Limit(in.OTLP, &budget)
	in.Dropped = addCounts(budget.Dropped, in.Dropped)
	if n := in.Dropped[reasons.InvalidTraceID]; n > 0 && id.IsLogs() { // a record needs no trace ID to be valid
		delete(in.Dropped, reasons.InvalidTraceID)
		in.Dropped[reasons.NoTrace] += n
	}
	return in
}

// limiter is limitExpansion for a request in another format, whose translation would take the memory. An error means
// that no span can be kept.
type limiter func(body []byte, budget *spanlimit.Budget) ([]byte, error)

func protobufLimiter(request *spanlimit.Message) limiter {
	return func(body []byte, budget *spanlimit.Budget) ([]byte, error) { return request.Limit(body, budget), nil }
}

// limited returns a translation that applies a limiter first.
func (d *Distributor) limited(limit limiter, t translation) translation {
	return func(body []byte) (otlpjson.Request, error) {
		budget := d.newBudget()
		body, err := limit(body, &budget)
		if err != nil {
			return otlpjson.Request{}, err
		}
		req, err := t(body)
		req.Dropped = addCounts(req.Dropped, budget.Dropped)
		return req, err
	}
}
