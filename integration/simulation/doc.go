// Package simulation has no code of the program. Its tests run a whole cluster of real
// parts in one process, over disks, a network and a store in memory which fail in every
// way that a seed thinks of, in a time that passes at once. After each step the invariants
// of replication are checked (invariants_test.go).
//
// A seed reproduces a run exactly for about 150 steps, and usually to its end. That takes the
// same binary on Linux, with ptrace and without the race detector. Otherwise a seed reproduces
// only the schedule of faults.
package simulation
