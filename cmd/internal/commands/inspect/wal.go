package inspect

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/portionlog"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
)

func newWALCommand() *cobra.Command {
	var o flags
	cmd := &cobra.Command{
		Use: "wal", Short: "Show the WAL's contents by tenant, and any damage", Args: cobra.NoArgs,
		Long: `Read the write-ahead log in the data directory: its segments, the portions of
each tenant, how many of them are not in a block yet, and damage.

Nothing is changed. A torn tail stays until the next start truncates it.`,
		Example: `  clew inspect wal --data-dir /var/lib/clew
  clew inspect wal --config clew.yaml --verify && echo sound`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := o.load()
			if err != nil {
				return err
			}
			r, err := ReadWAL(cmd.Context(), c, o.verify)
			if err != nil {
				return err
			}
			if err := o.Print(cmd.OutOrStdout(), &status.View{Data: r, Sections: r.sections()}); err != nil {
				return err
			}
			if o.verify && len(r.Damage)+len(r.Unreadable) > 0 {
				return ErrDamage
			}
			return nil
		},
	}
	o.register(cmd, "decompress all portions too, and exit with status 1 if anything is damaged")
	return cmd
}

// WALReport is what clew inspect wal prints.
type WALReport struct {
	Dir         string          `json:"dir"`
	Cluster     string          `json:"cluster"`
	Ingester    string          `json:"ingester"`
	Incarnation string          `json:"incarnation"`
	Bytes       int64           `json:"bytes"`
	SpareBytes  int64           `json:"spare_bytes"` // the size of the file that is kept for reuse
	Next        uint64          `json:"next"`        // position of the next record
	Tenants     []*walTenant    `json:"tenants"`
	Segments    []segmentStatus `json:"segments"`
	Damage      []WALDamage     `json:"damage"`
	Torn        []WALDamage     `json:"torn"`       // partly written during a crash, and never acknowledged
	Unreadable  []string        `json:"unreadable"` // intact records that contain no valid portion
	// Unknown is the error that prevented reading which portions are in blocks.
	Unknown string `json:"unknown_coverage,omitempty"`

	flushed  *flushed.Journal
	byTenant map[tenant.ID]*walTenant
	verify   bool
	scratch  []byte
}

// walTenant summarizes a tenant's portions in the WAL. Waiting portions are not in a block yet.
type walTenant struct {
	Tenant          tenant.ID `json:"tenant"`
	Portions        int       `json:"portions"`
	Spans           int       `json:"spans"`
	Bytes           int64     `json:"bytes"`
	WaitingPortions int       `json:"waiting_portions"`
	WaitingSpans    int       `json:"waiting_spans"`
	WaitingBytes    int64     `json:"waiting_bytes"`
	WaitingSince    time.Time `json:"waiting_since,omitzero"`
	// RecoverableSpans were flushed, and the manifest no longer covers them.
	RecoverableSpans int `json:"recoverable_spans"`

	manifest *manifest.State // nil if the manifest cannot be read
}

type segmentStatus struct {
	Segment string `json:"segment"`
	Bytes   int64  `json:"bytes"`
	Records int    `json:"records"`
	From    uint64 `json:"from"`
	To      uint64 `json:"to"`
	Tail    int64  `json:"tail_bytes"` // bytes after the last record
	Damaged bool   `json:"damaged"`
}

// ReadWAL reads the WAL in the configured data directory. With verify, it also decompresses the portions.
func ReadWAL(ctx context.Context, c *config.Config, verify bool) (_ *WALReport, err error) {
	r := &WALReport{Dir: path.Join(c.IngesterDir(), "log"), verify: verify}
	if r.flushed, err = flushed.OpenOffline(vfs.ReadOnly{}, c.IngesterDir()); err != nil {
		return nil, err
	}
	var manifests *manifest.Manifests
	store, err := stores.OpenReadOnly(&c.Storage, c.DataDir)
	if err == nil {
		defer store.Close()
		manifests, err = manifest.OpenReadOnly(store)
	}
	if err != nil {
		r.Unknown = err.Error()
	}
	look, err := wal.Inspect(ctx, vfs.ReadOnly{}, r.Dir, func() {
		r.Tenants, r.Unreadable, r.byTenant = []*walTenant{}, []string{}, map[tenant.ID]*walTenant{}
	}, func(rec wal.Record) error {
		r.add(ctx, manifests, rec)
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(r.Tenants, func(a, b *walTenant) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Tenant, b.Tenant))
	})
	r.Cluster, r.Ingester, r.Incarnation = look.Header.ClusterID, look.Header.Name, look.Header.Incarnation.String()
	r.Next, r.SpareBytes, r.Segments = uint64(look.Next), look.SpareBytes, []segmentStatus{}
	for _, s := range look.Segments {
		r.Bytes += s.Bytes
		r.Segments = append(r.Segments, segmentStatus{path.Base(s.Name), s.Bytes, s.Records, uint64(s.Base), uint64(s.End), s.Tail, s.Damaged})
	}
	r.Damage, r.Torn = WALDamageOf(look.Report.Damaged), WALDamageOf(look.Report.Torn)
	return r, nil
}

// add counts one record.
func (r *WALReport) add(ctx context.Context, manifests *manifest.Manifests, rec wal.Record) {
	if rec.Kind == portionlog.KindRole {
		return // refers to another record, which is counted itself
	}
	p, err := portion.Parse(rec.Data)
	if err == nil && r.verify {
		r.scratch, err = s2.Decode(r.scratch[:cap(r.scratch)], p.Payload)
		if err == nil && len(r.scratch) != p.RawSize {
			err = fmt.Errorf("%d bytes: want %d", len(r.scratch), p.RawSize)
		}
	}
	if err != nil {
		r.Unreadable = append(r.Unreadable, fmt.Sprintf("entry at %d: %v", rec.Position, err))
		return
	}
	id := p.Stream.Tenant
	t := r.byTenant[id]
	if t == nil {
		t = &walTenant{Tenant: id}
		if manifests != nil {
			if t.manifest, err = manifests.Read(ctx, id, time.Minute); err != nil {
				t.manifest, r.Unknown = nil, err.Error()
			}
		}
		r.byTenant[id] = t
		r.Tenants = append(r.Tenants, t)
	}
	t.Portions++
	t.Spans += p.Spans
	t.Bytes += int64(len(rec.Data))
	s := &p.Stream
	if t.manifest != nil && t.manifest.Covered(&block.Coverage{Boot: s.Boot, Builder: s.Builder.Name, Incarnation: s.Builder.Incarnation}, p.Seq) {
		return
	}
	if r.flushed.Has(p.ID()) {
		if t.manifest != nil {
			t.RecoverableSpans += p.Spans
		}
		return
	}
	t.WaitingPortions++
	t.WaitingSpans += p.Spans
	t.WaitingBytes += int64(len(rec.Data))
	if at := time.Unix(0, int64(p.ReceivedUnixNano)).UTC(); t.WaitingSince.IsZero() || at.Before(t.WaitingSince) {
		t.WaitingSince = at
	}
}

// WALDamage is a part of a WAL that cannot be read.
type WALDamage struct {
	Segment string `json:"segment"`
	Offset  int64  `json:"offset"`
	Bytes   int64  `json:"bytes"`
	From    uint64 `json:"from"`
	To      uint64 `json:"to"`
	Reason  string `json:"reason"`
}

// WALDamageOf converts damage for reports. The result is never nil.
func WALDamageOf(list []wal.Damage) []WALDamage {
	out := []WALDamage{}
	for _, d := range list {
		out = append(out, WALDamage{d.Segment, d.Offset, d.Bytes, uint64(d.From), uint64(d.To), d.Reason})
	}
	return out
}

func (r *WALReport) sections() []status.Section {
	var portions, waiting int
	var bytes int64
	tenants := &status.Table{Columns: []string{"Tenant", "Portions", "Spans", "Size", "Not in a block", "Since"}, Empty: "No portions."}
	for _, t := range r.Tenants {
		portions, waiting, bytes = portions+t.Portions, waiting+t.WaitingPortions, bytes+t.WaitingBytes
		tenants.Rows = append(tenants.Rows, []status.Cell{status.Code(record.Describe(t.Tenant)), status.Count(t.Portions), status.Count(t.Spans), status.Bytes(t.Bytes),
			{Text: status.Count(t.WaitingSpans).Text + " spans", Number: true}, status.Time(t.WaitingSince)})
	}
	facts := []status.Fact{
		{Name: "WAL", Value: status.Text(r.Dir)},
		{Name: "Ingester", Value: status.Text(fmt.Sprintf("%s, incarnation %s", r.Ingester, r.Incarnation))},
		{Name: "Size", Value: status.Text(fmt.Sprintf("%s in %s", status.Bytes(r.Bytes).Text, plural.Of(len(r.Segments), "segment")))},
		{Name: "Needed", Value: status.Text(fmt.Sprintf("%s: %s of %s portions are not in a block yet", status.Bytes(bytes).Text, status.Count(waiting).Text, status.Count(portions).Text))},
	}
	if r.Unknown != "" {
		facts[3].Value = status.Text("not known: " + r.Unknown).BadIf(true)
	}
	for _, t := range r.Tenants {
		if t.RecoverableSpans > 0 {
			facts = append(facts, status.Fact{Name: "Removed", Value: status.Text(fmt.Sprintf("%s flushed spans of %s are no longer in its manifest; they are replayed only with ingester.recover_from_wal",
				status.Count(t.RecoverableSpans).Text, t.Tenant))})
		}
	}
	segments := &status.Table{Columns: []string{"Segment", "Size", "Entries", "From", "To", "State"}, Empty: "No segments."}
	for i, s := range r.Segments {
		state := "sealed"
		switch {
		case s.Damaged:
			state = "damaged"
		case i == len(r.Segments)-1:
			state = "newest"
		}
		if s.Tail > 0 {
			state += fmt.Sprintf(", %s after the last entry", status.Bytes(s.Tail).Text)
		}
		segments.Rows = append(segments.Rows, []status.Cell{status.Code(s.Segment), status.Bytes(s.Bytes), status.Count(s.Records), status.Count(s.From), status.Count(s.To),
			status.Text(state).BadIf(s.Damaged)})
	}
	out := []status.Section{{Facts: facts}, {Table: tenants}, {Table: segments}}
	if len(r.Torn) > 0 {
		out = append(out, status.Section{Title: "Half written at a crash; nothing in it was acknowledged", Table: damageRows(r.Torn)})
	}
	damage := status.Section{Table: damageRows(r.Damage)}
	if len(r.Damage) > 0 {
		damage.Title = "Damage: acknowledged spans may be lost"
	}
	out = append(out, damage)
	if len(r.Unreadable) > 0 {
		out = append(out, status.Section{Table: damageTable(r.Unreadable)})
	}
	return out
}

// damageRows returns a table of the damaged ranges of the WAL.
func damageRows(list []WALDamage) *status.Table {
	t := &status.Table{Columns: []string{"Segment", "Offset", "Bytes", "Positions", "Reason"}, Empty: "No damage."}
	for _, d := range list {
		t.Rows = append(t.Rows, []status.Cell{status.Code(path.Base(d.Segment)), status.Count(d.Offset), status.Bytes(d.Bytes),
			status.Text(fmt.Sprintf("%d to %d", d.From, d.To)), status.Text(d.Reason).BadIf(true)})
	}
	return t
}
