package dialect

var _ = cases(
	rowCase{
		row:     "Sentry's middleware",
		matches: []string{"Internal trpc/cart.get | sentry.origin=auto.rpc.trpc"},
		misses:  []string{"Internal cart | sentry.origin=manual"},
	},
)
