package main

import (
	"os"
	"runtime"
	"sync"

	"github.com/clewtrace/clew/storage"
)

// heavyProcessors returns how many processors heavy queries may keep busy, and gives Go's scheduler one more.
// While all of its processors are busy, Go notices a new request only every 10 ms, which is several times what a
// light query takes. With a spare one the operating system starts that query at once. An operator's GOMAXPROCS is
// left as it is.
var heavyProcessors = sync.OnceValue(func() int {
	n := runtime.GOMAXPROCS(0)
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(n + 1)
	}
	return n
})

// computePool returns the pool that isolates tenants from each other's heavy queries, or nil with one tenant.
func (p *process) computePool() *storage.ComputePool {
	if !p.c.Multitenancy {
		return nil
	}
	return storage.NewComputePool(heavyProcessors())
}
