package importer

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
)

func TestBlockRecordsTheAge(t *testing.T) {
	f := newFixture(t)
	f.run(f.unit("old", ago(1, 10*day)))
	raw, _, err := f.Store.Read(t.Context(), backend.BlockPrefix(acme, f.state().Blocks[0].ID)+block.MetaObject, "")
	if err != nil {
		t.Fatal(err)
	}
	m, err := block.ParseMeta(raw)
	if err != nil || m.Origin == nil || now.Sub(time.Unix(0, m.Origin.Stored)) != 10*day {
		t.Errorf("%v\n%s", err, raw)
	}
}
