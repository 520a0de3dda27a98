package incidents

import (
	"cmp"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/mask"
)

// upgrade fills in what an earlier release has not stored.
func (s *state) upgrade() {
	for _, r := range s.Incidents {
		if !r.Masked { // up to 0.6.0
			r.Finding.Mask(nil)
			r.OngoingTitle = mask.Text(r.OngoingTitle)
		}
		if r.AlertSince == 0 { // 0.4.0 stores the first guess as Since, and corrects it in answers
			r.AlertSince = r.Since
			if elapsed(r.Since, r.Finding.Since).Abs() <= settlesAfter {
				r.Since = r.Finding.Since
			}
		}
		if r.Standing == nil { // 0.3.0 has the environment only in the labels of the alert
			r.Finding.Standing = findings.Standing{}.Ended()
			r.Finding.Environment = cmp.Or(r.Finding.Environment, r.Labels["environment"])
		}
	}
	for i := range s.Examined.Lacks {
		s.Examined.Lacks[i].Kind = cmp.Or(s.Examined.Lacks[i].Kind, findings.LackOther) // 0.4.0 stores only a text
	}
}
