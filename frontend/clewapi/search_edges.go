package clewapi

import (
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
)

// edgeConditions removes the tags that select a service graph edge from tags, and returns them as TraceQL.
// With such tags, error=true means that the span at either end has the error status, and the outcome is that of the call.
func edgeConditions(tags map[string]string, s subject) ([]string, error) {
	f := spanfilter.EdgeFilter{Client: tags[spanfilter.TagClient], Server: tags[spanfilter.TagServer], Connection: tags[spanfilter.TagConnection]}
	if f == (spanfilter.EdgeFilter{}) {
		return nil, nil
	}
	for _, key := range []string{spanfilter.TagClient, spanfilter.TagServer, spanfilter.TagConnection} {
		delete(tags, key)
	}
	if f.Failed = tags["error"] == "true"; f.Failed {
		delete(tags, "error")
	}
	f.Connections = f.Failed || s.outcome == derived.OutcomeFailed // as the metrics count them
	condition, err := f.Condition()
	if err != nil {
		return nil, frontend.BadParam("tags", "%v", err)
	}
	if s.outcome != "" {
		condition = traffic.And(condition, spanfilter.HasCallOutcome(s.outcome))
	}
	return []string{condition}, nil
}
