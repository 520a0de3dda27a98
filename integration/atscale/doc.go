// Package atscale has no code of the program. Its tests simulate one tenant at a million spans per second
// and more, on a virtual clock.
//
// The manifests, the forwarding of their changes, the bucket client with its retries and pacing, the roster,
// the ring's assignment of traces and jobs, and the planning of merges and queries are the real code. A block
// is a manifest entry without data. Work on data is a model, which sleeps for as long as the work takes
// according to docs/scaling.md and docs/performance.md. The days before the simulation are not simulated: the
// manifest starts with the entries that they would have left.
//
// By default the tests run short versions. With CLEW_EFFORT=soak they run for hours of virtual time, add ten
// million spans per second, and print their figures.
package atscale
