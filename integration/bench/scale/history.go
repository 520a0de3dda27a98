package scale

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// bareMap is the row with which the pages of incidents are compared. It lacks the map's own requests for incidents,
	// whose cost would lower the ratios.
	bareMap = "Map, without its incidents"
	// listedFindings is the most incidents that a page other than their list gets.
	listedFindings = 20
)

// History measures the pages that show stored incidents, and prints their CPU time as a multiple of the map's.
func (b *Billion) History(out io.Writer) error {
	var rows []queryRow
	measure := func(visits ...visit) error {
		t := b.table("page")
		t.rounds = b.l.Rounds
		err := t.run(out, asPages(visits))
		rows = append(rows, t.rows...)
		return err
	}
	graph := pageOf(bareMap, namespacePicker(), timed("/api/clew/graph").checked(b.checkGraph))
	if err := measure(graph, b.startPage(), b.service()[0], b.pastIncidents(), b.storedIncident()); err != nil {
		return err
	}
	if b.other == nil { // another binary may count from the end of the data until now
		if err := errors.Join(b.writeHistory(true), measure(b.ongoingIncident()), b.writeHistory(false)); err != nil {
			return err
		}
	}
	printRatios(out, rows)
	return nil
}

// printRatios compares the last column of some rows with that of bareMap, unless -rows has left that out.
func printRatios(out io.Writer, rows []queryRow) {
	if len(rows) == 0 || rows[0].what != bareMap {
		return
	}
	last := func(r queryRow) *samples { return &r.cells[len(r.cells)-1].ours }
	fmt.Fprint(out, "\n| page, 14 days | CPU time of each round | ratio of the median to the map's (required: at most 2) |\n|---|---|---|\n")
	for _, r := range rows {
		fmt.Fprintf(out, "| %s | %s | %.2f |\n", r.what, last(r).allCPU(), last(r).medianCPU().Seconds()/last(rows[0]).medianCPU().Seconds())
	}
}

// NoHistory measures the start page of a server that must detect the incidents on demand.
func (b *Billion) NoHistory(out io.Writer) error {
	if err := b.storeHistory([]byte("{}")); err != nil {
		return err
	}
	err := b.measurePages(out, []visit{
		visitOf("The services of the start page, without an incident history", b.startPage().stages[0]...),
		visitOf("… its incidents", timed("/api/clew/findings", "causes", "false").checked(b.checkFindings)),
		visitOf("… their causes", timed("/api/clew/findings", "causes", "true").checked(b.checkCauses)),
		b.detectedIncident(),
	})
	return errors.Join(err, b.writeHistory(false))
}

// writeHistory gives the data its incident history. Every run does, because the data may have grown, and a server
// that runs long enough takes the end of the data for an outage.
func (b *Billion) writeHistory(ongoing bool) error {
	history, err := b.data.History(ongoing)
	if err != nil {
		return err
	}
	return b.storeHistory(history)
}

// storeHistory stops the server, and that of -against, and replaces their incident histories.
func (d *Day) storeHistory(history []byte) (err error) {
	if d == nil {
		return nil
	}
	const version = 1
	d.Close()
	store, err := local.Open(vfs.OS{}, filepath.ToSlash(filepath.Join(d.dir, harness.StoreDir)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	state := duty.NewState(store, tenant.Single, "findings")
	if _, _, err := state.Load(d.l.Ctx, version); err != nil {
		return err
	}
	return errors.Join(state.Save(d.l.Ctx, version, history), d.other.storeHistory(history))
}

// checkHistory checks that an answer has the newest stored incidents of its range, and that nothing was detected for it.
func (b *Billion) checkHistory(limit int) func([]byte, Interval) error {
	return func(body []byte, in Interval) error {
		var got struct {
			Findings, Incidents []struct{ ID, IncidentID string }
			Incomplete          string
		}
		if err := json.Unmarshal(body, &got); err != nil {
			return err
		}
		if strings.Contains(got.Incomplete, "screened") {
			return fmt.Errorf("the history was not used: %s", got.Incomplete)
		}
		var listed, want []string
		for _, one := range slices.Concat(got.Findings, got.Incidents) {
			listed = append(listed, cmp.Or(one.IncidentID, one.ID))
		}
		for _, r := range b.data.Incidents() {
			if r.Until.After(in.from()) && len(want) < limit {
				want = append(want, r.ID)
			}
		}
		return sameSet(listed, want)
	}
}
