package jaeger

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/transfer/importer"
	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func TestUnlistedServices(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		// The trace's span of db starts in the next hour.
		f := &fake{starts: []time.Time{noon.Add(time.Hour - time.Microsecond)}, unlisted: true}
		read := func(services ...string) (searched []string, out *it.Output, err error) {
			o := f.options()
			o.Services, out = services, &it.Output{}
			s := it.Must(Open(t.Context(), o))
			units := it.Must(s.Units(importer.Range{From: importer.Nanos(noon), To: importer.Nanos(noon.Add(2 * time.Hour))}))
			for ; len(units) > 0; units = units[1:] {
				it.Must(0, units[0].Read(t.Context(), units[0].Times, out))
				more, _, err := units[0].More()
				it.Must(0, err)
				searched, units = append(searched, strings.Split(units[0].Name, `"`)[1]), append(units, more...)
			}
			return searched, out, s.CheckServices()
		}
		for want, services := range map[string][]string{"shop shop db db": nil, "db db": {"db"}, "shop shop": {"shop"}} {
			searched, out, err := read(services...)
			if got := strings.Join(searched, " "); got != want || err != nil {
				t.Errorf("%q: searched %s, want %s: %v", services, got, want, err)
			}
			it.SameSpans(t, out.OTLP, f.all())
		}
		f.fail = func(http.ResponseWriter, time.Duration) bool { return true } // an empty answer
		if _, _, err := read("shpo"); err == nil || !strings.Contains(err.Error(), `--service shpo: Jaeger has no trace of it in this time, and lists only "shop"`) {
			t.Errorf("a mistyped name: %v", err)
		}
	})
}
