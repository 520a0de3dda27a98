package main

// distantStore is a dataset in a bucket with added latency.
type distantStore struct {
	remote
	bucket *distantBucket
	asked  int
}

// newDistantStore fills the bucket directly, and then routes servers through the delaying proxy.
func (l *lab) newDistantStore() (*distantStore, error) {
	size := int(l.Spans / 2)
	s, err := l.cut(blockPlan{name: "distant", spans: distantBlocks * int64(size), perSecond: float64(size) / 300, least: size, most: size})
	if err != nil {
		return nil, err
	}
	r, err := l.newRemote(s)
	if err != nil {
		return nil, err
	}
	return l.moveAway(r)
}

// moveAway routes the servers of a dataset through a distantBucket.
func (l *lab) moveAway(r *remote) (d *distantStore, err error) {
	d = &distantStore{remote: *r}
	if d.bucket, err = newDistantBucket(l.bucket.value.Endpoint); err != nil {
		return nil, err
	}
	d.place.settings = append(d.place.settings, "storage.s3.endpoint="+d.bucket.endpoint)
	return d, nil
}

func (d *distantStore) close() {
	if d.server != nil {
		d.server.Kill()
	}
	d.bucket.close()
}
