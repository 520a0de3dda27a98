package access

import (
	"math"
	"regexp"
	"time"

	"golang.org/x/time/rate"

	"github.com/clewtrace/clew/gateway/tenants"
)

// rateLimits are those of a tenant in tenants.yaml, each for the paths that match a pattern.
type rateLimits []rateLimit

type rateLimit struct {
	path                         *regexp.Regexp
	limiter                      *rate.Limiter
	minRetryAfter, maxRetryAfter time.Duration // bounds of Retry-After
}

func newRateLimits(of []tenants.RateLimit) (out rateLimits) {
	for _, l := range of {
		out = append(out, rateLimit{regexp.MustCompile(l.Endpoint), rate.NewLimiter(rate.Limit(float64(l.Limit)/l.Window.Seconds()), l.Limit), l.RetryAfterMin, l.RetryAfterMax})
	}
	return out
}

// take counts a request. It returns the Retry-After value in seconds if the request exceeds a limit, and 0
// otherwise.
func (all rateLimits) take(path string) (wait int) {
	for _, l := range all {
		if !l.path.MatchString(path) {
			continue
		}
		r := l.limiter.Reserve()
		delay := r.Delay()
		if delay == 0 {
			continue
		}
		r.Cancel()
		if delay = max(delay, l.minRetryAfter); l.maxRetryAfter > 0 {
			delay = min(delay, l.maxRetryAfter)
		}
		wait = max(wait, int(math.Ceil(delay.Seconds())))
	}
	return wait
}
