package ruler

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
)

// keepSaved saves the state after changes, and then offers its alerts. It also offers them if the store is down.
func (w *worker) keepSaved(ctx context.Context, saved *duty.State) error {
	failures := loglimit.Streak{Log: w.log, Level: slog.LevelError, Failed: "cannot save the state of the rules; evaluation continues", Recovered: "the state of the rules is saved again"}
	var savedAt time.Time
	for failing, pause := false, time.Duration(0); ; pause = savePause {
		urgent := false
		var changed chan struct{}
		for rested, due := time.After(pause), false; !due; {
			select {
			case <-ctx.Done():
				return nil
			case <-rested:
				changed, due = w.changed, failing
			case <-changed:
				due = true
			case <-w.urgent:
				urgent, due = true, true
			}
		}
		if !wait.Sleep(ctx, saveDelay) {
			return nil
		}
		urgent = drain(w.urgent) || urgent
		drain(w.changed)
		w.dateHistory(ctx)
		s := w.snapshot()
		if urgent || failing || !w.maySkipSave(s, time.Since(savedAt)) {
			err := s.save(ctx, saved, w.recorder.stored())
			if errors.Is(err, duty.ErrTakenOver) || ctx.Err() != nil {
				return err
			}
			failures.Note(err)
			if savedAt, failing = time.Now(), err != nil; failing {
				w.m.unsaved.WithLabelValues(string(w.id)).Inc()
			}
		}
		w.measure(s)
		w.feed.Offer(notify.Offer{Alerts: w.toOffer(s), Quiet: !urgent, Unsaved: failing})
		w.expireHistory(ctx, s)
	}
}

func drain(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (w *worker) measure(s *state) {
	alerts, failing := map[string]float64{"pending": 0, "firing": 0}, 0.0
	for key, rs := range s.Rules {
		for i := range rs.Alerts {
			alerts[rs.Alerts[i].state()]++
		}
		if r := s.Late[key]; rs.Error != "" || r != nil && r.Error != "" {
			failing++
		}
	}
	for state, n := range alerts {
		w.m.alerts.WithLabelValues(string(w.id), state).Set(n)
	}
	w.m.failing.WithLabelValues(string(w.id)).Set(failing)
	w.m.silent.WithLabelValues(string(w.id)).Set(float64(w.rulesOf(w.id).countSilent(s, &w.o.Limits.Of(w.id).Metrics)))
}
