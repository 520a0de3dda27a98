package findings

import "math"

// evidence says how sure it is that x of n is a larger share than x0 of n0: the logarithm of how much likelier the
// counts are with two shares than with one. Chance alone reaches e less than once in exp(e) times.
func evidence(x, n, x0, n0 float64) float64 {
	if n == 0 || n0 == 0 || x*n0 <= x0*n {
		return 0
	}
	return logLikelihood(x, n, x/n) + logLikelihood(x0, n0, x0/n0) - logLikelihood(x+x0, n+n0, (x+x0)/(n+n0))
}

// logLikelihood is that of x of n if each is one with probability p.
func logLikelihood(x, n, p float64) (l float64) {
	if x > 0 {
		l = x * math.Log(p)
	}
	if x < n {
		l += (n - x) * math.Log1p(-p)
	}
	return l
}

// atLeast is a share that x of n very likely has at least: Wilson's bound, two standard deviations away.
func atLeast(x, n float64) float64 {
	const z = 2
	return (x + z*z/2 - z*math.Sqrt(x*(n-x)/n+z*z/4)) / (n + z*z)
}
