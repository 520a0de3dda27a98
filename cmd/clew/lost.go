package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/storeclock"
)

// giveUp removes the lost or dead incarnations of an ingester from the roster. A live incarnation stays,
// because it is the same name with a new disk. forgotten is the result of removing the name from the ring.
func (o *ops) giveUp(w http.ResponseWriter, r *http.Request, name string, forgotten error) {
	if o.cluster.roster == nil {
		http.Error(w, "this process does not read the roster: ask an ingester, a querier or a compactor", http.StatusNotFound)
		return
	}
	alive := func(id portion.Identity) bool {
		return slices.ContainsFunc(o.cluster.peers.Members(), func(m peer.Member) bool { return m.Alive && m.Identity == id })
	}
	gone, err := o.cluster.roster.GiveUp(r.Context(), name, alive, o.c.Ring.ReplicationFactor/2+1)
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case len(gone) > 0:
		o.log.Warn("ingester given up: queries no longer report its spans as missing", "name", name, "incarnations", gone, "client", r.RemoteAddr)
		fmt.Fprintf(w, "%s is given up: query results no longer report its spans as missing\n", name)
	case forgotten != nil:
		http.Error(w, forgotten.Error(), ringStatusCode(forgotten))
	default:
		fmt.Fprintf(w, "%s is no longer in the ring, and nothing was missing without it\n", name)
	}
}

// expireEvery is how often a compactor looks for lost ingesters whose spans are past retention. It is also
// the allowance for clock skew.
const expireEvery = time.Hour

// expireLost removes ingesters from the roster once they have been lost for longer than the retention,
// because their spans would have been deleted by then. It returns when ctx ends.
func (c *cluster) expireLost(ctx context.Context, clock *storeclock.Clock, longest func(context.Context) (time.Duration, error)) {
	for {
		retention, err := longest(ctx)
		if err == nil && retention > 0 {
			_, err = c.roster.Expire(ctx, clock, retention+expireEvery)
		}
		if err != nil && ctx.Err() == nil {
			c.log.Warn("cannot remove lost ingesters from the roster, so queries may still report them; will retry", "again_in", expireEvery, "err", err)
		}
		if !wait.Sleep(ctx, expireEvery) {
			return
		}
	}
}
