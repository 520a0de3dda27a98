package main

import (
	"github.com/clewtrace/clew/integration/bench/harness"
)

// lab holds the state that figures share. Each run is performed once, by the first figure that needs it.
type lab struct {
	*harness.Rig

	writes     []writeRun
	writesErr  error
	big        once[*dataset]
	recovery   once[*recovery]
	merged     once[[]*compaction]
	bucket     once[*bucket]
	stamps     once[stamps]
	archive    once[*remote]
	manyBlocks once[*remote]
	listing    once[*listing]
	distant    once[*distantStore]
	three      once[*clusterRun]
	guarded    once[*gatewaySetup]
	one        once[*clusterRun]
}

// once makes a value at its first use.
type once[T any] struct {
	made  bool
	value T
	err   error
}

func (o *once[T]) get(make func() (T, error)) (T, error) {
	if !o.made {
		o.made = true
		o.value, o.err = make()
	}
	return o.value, o.err
}

func (l *lab) close() {
	if b := l.big.value; b != nil && b.server != nil {
		b.server.Kill()
	}
	for _, r := range []*remote{l.archive.value, l.manyBlocks.value} {
		if r != nil && r.server != nil {
			r.server.Kill()
		}
	}
	if d := l.distant.value; d != nil {
		d.close()
	}
	if g := l.guarded.value; g != nil {
		g.server.Kill()
		g.gateway.Kill()
	}
	for _, r := range []*clusterRun{l.three.value, l.one.value} {
		if r != nil {
			r.kill()
		}
	}
	if b := l.bucket.value; b != nil {
		// If this fails, the S3 server still ends with this process.
		_ = b.stop.Close()
	}
}
