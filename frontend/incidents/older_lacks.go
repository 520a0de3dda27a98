package incidents

import (
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/findings"
)

// olderOmittedEnvironments is the text by which release 0.4.0 recognises findings.LackEnvironmentsOmitted in a record.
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

// kind returns the kind of a stored lack. Release 0.4.0 stores none, and drops those of a record that it rewrites, so
// this is the one place that derives a kind from a stored text.
func (l *lack) kind() findings.LackKind {
	if l.Kind != "" {
		return l.Kind
	}
	for _, older := range olderLacks {
		if strings.Contains(l.Text, older.words) {
			return older.kind
		}
	}
	return findings.LackOther
}
