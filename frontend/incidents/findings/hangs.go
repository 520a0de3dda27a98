package findings

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/storage/rollups"
)

// Requests that hang have no spans, so no condition measures them. Their condition has the place, and gets a provisional
// finding. Once they end, their spans explain it like any other harm.

// maxNamedPods limits those that a cause names.
const maxNamedPods = 5

// earlierHangs returns the conditions of the hangs that have ended before the newest judgement, each once.
func (f *finder) earlierHangs() (hangs []*paging.Condition) {
	for _, c := range f.allPaging() {
		overlaps := func(o *paging.Condition) bool {
			return o.Key == c.Key && o.Hang != nil && o.Since <= c.Last && c.Since <= o.Last
		}
		if c.Hang != nil && !c.IsFiring() && !slices.ContainsFunc(slices.Concat(f.judged.Conditions, hangs), overlaps) {
			hangs = append(hangs, c)
		}
	}
	return hangs
}

// blameHang moves the finding for a condition from its entry to the place in which its requests hang.
func (f *finder) blameHang(p *Finding, hang *paging.Hang) {
	blamed, dependency := cmp.Or(hang.Callee, hang.Service), rollups.Node{}
	p.Origin = Own
	if hang.Callee.Kind != rollups.Service {
		blamed, dependency = hang.Service, hang.Callee
		p.Origin = Dependency
	}
	p.named = append(p.named, hang.Service.Name)
	p.moveTo(f.judged.Services.Service(blamed.Name, blamed.Namespace), blamed.Namespace, dependency)
	if hang.HasOrphans() {
		p.Example = &Example{TraceID: hang.Trace.String(), SpanID: hang.Orphan.String()}
	}
	if len(hang.Pods) > 0 && len(hang.Pods) <= maxNamedPods {
		p.Causes = []Cause{causeOfPods(hang)}
	}
}

func causeOfPods(hang *paging.Hang) Cause {
	var terms []string
	for _, name := range hang.Pods {
		terms = append(terms, parts.Part{Key: hang.PodKey, Value: name}.Condition())
	}
	c := Cause{Attribute: "resource." + hang.PodKey, Value: strings.Join(hang.Pods, ", "), Condition: terms[0], Affected: 1}
	if len(terms) > 1 {
		c.Values = hang.Pods
		c.Condition = "(" + strings.Join(terms, " || ") + ")"
	}
	return c
}

// hangFacts says what shows a hang.
func hangFacts(hang *paging.Hang) (facts []Fact) {
	service := words.DependencyLabel(hang.Service)
	switch {
	case hang.AreSilent:
		facts = append(facts, fact("podsSilent", service))
	case hang.Callee.Name != "":
		facts = append(facts, fact("calleeSilent", service, words.DependencyLabel(hang.Callee)))
	}
	if hang.HasOrphans() {
		facts = append(facts, fact("stepsArrive"))
	}
	return facts
}

// joinHangs lets the finding for a hang absorb those that only show it from elsewhere: calls are missing behind it, and
// the clients of a proxy before it give up. The drill worker-beside-hang needs it to absorb no others.
func (f *finder) joinHangs() {
	for _, p := range slices.Clone(f.Findings) {
		if !p.Provisional || len(p.Conditions) == 0 || p.Conditions[0].Hang == nil || !slices.Contains(f.Findings, p) {
			continue
		}
		c := p.Conditions[0]
		f.Findings = slices.DeleteFunc(f.Findings, func(o *Finding) bool {
			outlasts := o.Until == 0 && p.Until != 0
			isAlike := o != p && !outlasts && paging.IsNear(rollups.Of(time.UnixMilli(o.Since)), c.Fall.From)
			isFall := o.Kind == Silent || o.Kind == Traffic && o.Now < o.Before
			blamed := cmp.Or(o.Dependency, o.Service)
			isOnTheWay := o.Incident == p.Incident || o.Origin == Wait && blamed == c.Service || o.Origin == "" && slices.Contains(c.Hang.Callers, blamed)
			isBehind := isFall && slices.Contains(c.Hang.Stalled, o.Service)
			if !isAlike || (!isOnTheWay && !isBehind) {
				return false
			}
			o.named = o.Services()
			p.absorb(o)
			return true
		})
	}
}
