package clewapi

import (
	"net/url"
	"time"

	"github.com/clewtrace/clew/frontend"
)

// defaultRange is how far back from its end a request looks that names no start.
const defaultRange = time.Hour

// timeRange reads start and end, in every spelling that Tempo's API takes. Without them it is the last hour.
func (a *api) timeRange(v url.Values) (start, end time.Time, err error) {
	read := func(name string, otherwise time.Time) (time.Time, error) {
		n, set, err := frontend.TimeParam(v, name)
		if !set {
			return otherwise, err
		}
		return time.Unix(0, int64(n)), err
	}
	if end, err = read("end", a.now()); err != nil {
		return start, end, err
	}
	if start, err = read("start", time.Unix(0, max(end.Add(-defaultRange).UnixNano(), 0))); err == nil && !start.Before(end) {
		err = frontend.BadParam("end", "must be after start")
	}
	return start, end, err
}
