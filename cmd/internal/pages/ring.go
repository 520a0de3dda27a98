package pages

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/ingester/upgrade"
	"github.com/clewtrace/clew/internal/cluster/ring"
)

// ErrNoRing reports a request that only a member of a ring can serve.
var ErrNoRing = errors.New("this process is not in a ring: ring.enabled is false")

// RingStatus is the ring as /status/ring shows it. Without a ring, only Enabled is present.
type RingStatus struct {
	Enabled bool `json:"enabled"`
	*ring.Status
	Versions *upgrade.Status `json:"versions,omitempty"`
}

func (p *Process) ringPage(*http.Request) (*status.View, error) {
	if p.Ring == nil {
		return &status.View{Data: RingStatus{}, Sections: []status.Section{{Note: "This process is not in a ring: ring.enabled is false."}}}, nil
	}
	st := p.Ring.Status()
	problem := status.Text("none").BadIf(false)
	if st.Problem != "" {
		problem = status.Text(st.Problem).BadIf(true)
	}
	writes := p.Writes.Status()
	older := status.Text("none")
	if len(writes.Older) > 0 {
		older = status.Text(strings.Join(writes.Older, ", "))
	}
	table := &status.Table{Columns: []string{"Name", "Roles", "Zone", "State", "Traces", "Tokens", "Address", "Last heard", "Registered", "Incarnation"}, Empty: "The ring is empty."}
	for _, m := range st.Members {
		state := m.Condition
		if m.Unreachable != "" {
			state += ", does not reach " + m.Unreachable
		}
		if len(m.Withdrawn) > 0 {
			state += ", withdrawn as " + strings.Join(m.Withdrawn, " and ")
		}
		table.Rows = append(table.Rows, []status.Cell{
			status.Code(m.Name), status.Text(strings.Join(m.Roles, ", ")), status.Code(m.Zone), status.Text(state).BadIf(m.Condition == "dead" || state != m.Condition), {Text: fmt.Sprintf("%.1f %%", 100*m.Share), Number: true}, status.Count(m.Tokens),
			status.Code(m.Address), status.Text(seconds(m.Heard).Round(time.Second).String() + " ago"), status.Time(m.Registered), status.Code(m.Incarnation),
		})
	}
	return &status.View{Data: RingStatus{true, &st, &writes}, Sections: []status.Section{
		{Facts: []status.Fact{
			{Name: "Problem", Value: problem},
			{Name: "This process", Value: status.Code(st.Name)},
			{Name: "Cluster", Value: status.Code(st.Cluster)},
			{Name: "Gossip", Value: status.Code(st.Address)},
			{Name: "Replicas (ring.replication_factor)", Value: status.Count(st.ReplicationFactor)},
			{Name: "Versions written", Value: status.Text(writes.Writes.String())},
			{Name: "Versions read here", Value: status.Text(writes.Reads.String())},
			{Name: "Processes that read only older versions", Value: older},
		}},
		{Title: "Members", Note: "Traces is the share of traces for which an ingester builds the blocks.", Table: table},
	}}, nil
}
