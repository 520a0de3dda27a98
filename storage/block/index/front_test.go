package index

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestFrontDecodersAreBounded(t *testing.T) {
	most := int64(cap(frontDecoders) + cap(extraDecoders))
	var inUse atomic.Int64
	var wg sync.WaitGroup
	for range 4 * most {
		wg.Go(func() {
			_, done := takeFrontDecoder()
			defer done()
			if n := inUse.Add(1); n > most {
				t.Errorf("%d decoders are in use, want at most %d", n, most)
			}
			time.Sleep(10 * time.Millisecond) // a slow disk
			inUse.Add(-1)
		})
	}
	wg.Wait()
}
