package dialect

var javaScript = []Dialect{
	{
		Library: "Sentry's middleware for tRPC records a procedure as an INTERNAL span",
		Shown:   "https://github.com/getsentry/sentry-javascript/blob/develop/packages/core/src/trpc.ts",
		When:    []Test{has("sentry.origin", "auto.rpc.trpc"), isInternal},
		Means:   append([]Meaning{sets("rpc.system.name", "trpc")}, asServer...),
	},
}
