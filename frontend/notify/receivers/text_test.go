package receivers

import (
	"strings"
	"testing"
)

func TestLongImpactLeavesRoomForCauseAndEvidence(t *testing.T) {
	m := &Message{}
	m.Labels = map[string]string{NameLabel: IncidentAlert}
	m.Annotations = map[string]string{
		ImpactAnnotation: "Affected services: " + strings.Repeat("one-of-many, ", 300), CauseAnnotation: "The zone fails", EvidenceAnnotation: "Errors rose",
	}
	m.Annotations["description"] = IncidentDescription(m.Annotations)
	if text := slackText(m.description(), slackTextLimit); !strings.HasSuffix(text, "\nCause: The zone fails\nEvidence: Errors rose") {
		t.Error(text)
	}
}
