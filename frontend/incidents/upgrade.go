package incidents

import (
	"cmp"
	"strings"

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
		l := &s.Examined.Lacks[i]
		if l.Kind == "" { // 0.4.0
			l.Kind = kindOfOlderLack(l.Text)
		}
		if l.Kind == findings.LackEnvironmentsOmitted && l.Text == olderOmittedEnvironments {
			l.Text = omittedEnvironments.Brief
		}
	}
}

// olderOmittedEnvironments is the text that releases up to 0.6.0 store for omittedEnvironments.
const olderOmittedEnvironments = "only the 16 busiest environments were examined: select one of the others"

// olderLacks has a part of each text that release 0.4.0 stores. The first match counts. Where that release stores one
// text for a fixed limit and for a failure, it is taken for the limit, which a large tenant reaches in every round.
var olderLacks = []struct {
	words string
	kind  findings.LackKind
}{
	{olderOmittedEnvironments, findings.LackEnvironmentsOmitted},
	{"only those that stood out", findings.LackScreened},
	{"there are more than these", findings.LackMoreFindings},
	{"so much is wrong", findings.LackIncidentLimit},
	{"not examined", findings.LackNotExamined},
	{"not measured", findings.LackNotExamined},
	{"screened", findings.LackCoarse},
	{"were looked at", findings.LackIncidentLimit},
	{"status codes were not checked", findings.LackCoarse},
	{"were not judged one by one", findings.LackCoarse},
	{"short surges were not checked", findings.LackCheckFailed},
	{"were not compared with yesterday", findings.LackCheckFailed},
	{"were not looked for", findings.LackCheckFailed},
	{"no traces show where", findings.LackCheckFailed},
	{"causes or examples are missing", findings.LackDetails},
	{"percentiles may be off", findings.LackDetails},
}

func kindOfOlderLack(text string) findings.LackKind {
	for _, older := range olderLacks {
		if strings.Contains(text, older.words) {
			return older.kind
		}
	}
	return findings.LackOther
}
