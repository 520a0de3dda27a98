package incidents

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/tenant"
)

// TeamAnswer has the findings that the services of a team cause or suffer from.
type TeamAnswer struct {
	findings.Answer
	// Sidecars has Incident.Sidecars by the IDs of ongoing incidents.
	Sidecars map[string]map[string]string
	// Hidden counts the other findings. Those that a detection has cut are not among them.
	Hidden int
	// Elsewhere has the ongoing ones among those, the most urgent first.
	Elsewhere []*findings.Finding
	// crowded is set if a detection may have cut findings.
	crowded bool
}

// FindingsOf is Findings for a team, which may be nil. Those of other teams do not count towards findings.MaxFindings.
func (k *Keeper) FindingsOf(ctx context.Context, source frontend.Counter, id tenant.ID, r findings.Request, team *servicemap.Team) (*TeamAnswer, error) {
	out, err := k.findings(ctx, source, id, r, team, true)
	if err != nil {
		return nil, err
	}
	out.Cut()
	if !out.crowded || out.Hidden == 0 || r.Service != "" {
		return out, nil
	}
	out.Lacks = slices.DeleteFunc(out.Lacks, func(l findings.Lack) bool { return l.Kind == findings.LackMoreFindings })
	r.AnyOf, _ = team.Names()
	if len(r.AnyOf) == 0 {
		return out, nil
	}
	own, err := k.findings(ctx, source, id, r, team, true)
	if err != nil {
		return nil, err
	}
	out.add(&own.Answer)
	maps.Copy(out.Sidecars, own.Sidecars)
	slices.SortStableFunc(out.Findings, findings.ByUrgency)
	out.Cut()
	return out, nil
}

// hide counts a finding of another team.
func (a *TeamAnswer) hide(f *findings.Finding) {
	a.Hidden++
	if f.Until != 0 {
		return
	}
	a.Elsewhere = append(a.Elsewhere, f)
	slices.SortStableFunc(a.Elsewhere, findings.ByUrgency)
	a.Elsewhere = a.Elsewhere[:min(len(a.Elsewhere), findings.MaxFindings)]
}

// add adds the findings that an answer does not have yet. Its own stay, because they have the IDs of stored incidents.
func (a *TeamAnswer) add(more *findings.Answer) {
	known := a.Findings
	for _, f := range more.Findings {
		isSame := func(o *findings.Finding) bool {
			return o.Incident == f.Incident && o.Environment == f.Environment && coincide(o, f)
		}
		if !slices.ContainsFunc(known, isSame) {
			a.Findings = append(a.Findings, f)
		}
	}
	a.Lacks.Add(more.Lacks...)
	a.Completeness.AddFailed(more.Completeness.Failed)
}

// ofAllServices is the Finding.Incident that blames nobody: all services are silent.
const ofAllServices = "e3b0c44298fc1c14"

// affects reports whether a service of a team causes an incident or suffers from it.
func (r *incident) affects(team *servicemap.Team) bool {
	f := r.Finding
	if team == nil || f.Incident == ofAllServices {
		return true
	}
	return slices.ContainsFunc(slices.AppendSeq(f.Services(), maps.Keys(r.Namespaces)), func(name string) bool {
		if name == f.Service && f.ServiceNamespace != nil { // the stored namespaces are those of all its namesakes
			return team.Has(name, f.ServiceNamespace)
		}
		// The stored namespaces outlive the spans, but are only those of Kubernetes.
		stored := r.Namespaces[name]
		isUnsure := len(stored) == 0 || slices.Contains(stored, "")
		return slices.ContainsFunc(stored, team.Owns) || isUnsure && team.Has(name, nil)
	})
}
