// Package significance tells differences between counts from chance.
package significance

import "math"

// Evidence measures how significantly x/n exceeds x0/n0. It is the log-likelihood ratio of a model with
// two proportions to a model with one. Chance alone reaches a value e with a probability below exp(-e).
func Evidence(x, n, x0, n0 float64) float64 {
	x, x0 = min(max(x, 0), n), min(max(x0, 0), n0) // sums of weights are rounded
	if n <= 0 || n0 <= 0 || x*n0 <= x0*n {
		return 0
	}
	return LogLikelihood(x, n, x/n) + LogLikelihood(x0, n0, x0/n0) - LogLikelihood(x+x0, n+n0, (x+x0)/(n+n0))
}

// LogLikelihood returns the log-likelihood of x successes in n trials with success probability p. p may
// be 0 or 1 only if x agrees with it, up to rounding.
func LogLikelihood(x, n, p float64) (l float64) {
	if x > 0 && p > 0 {
		l = x * math.Log(p)
	}
	if x < n && p < 1 {
		l += (n - x) * math.Log1p(-p)
	}
	return l
}

// AtLeast returns the lower Wilson score bound for the proportion x/n, at two standard deviations.
func AtLeast(x, n float64) float64 {
	const z = 2
	return (x + z*z/2 - z*math.Sqrt(x*max(n-x, 0)/n+z*z/4)) / (n + z*z)
}
