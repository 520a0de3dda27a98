package errorgroups

import (
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/querier/traceql"
)

// setErrorLogs sets the exceptions of a span that has none of OpenTelemetry, from the attributes of a search result.
// Those are paired if every event has them, or if there is one for each event that is named as an error log.
func (s *span) setErrorLogs(attributes []traceql.Attribute) {
	s.Exceptions = nil
	valuesOf := func(name string) (list []string) {
		for i := range attributes {
			if attributes[i].Name == name {
				list = append(list, attributes[i].Value.S)
			}
		}
		return list
	}
	names := valuesOf("event:name")
	if len(names) == 0 {
		return
	}
	logs := make([]errorkind.Log, len(names))
	var all, named []*errorkind.Log
	for i, name := range names {
		logs[i].Name = name
		all = append(all, &logs[i])
		if name == errorkind.ErrorLogName {
			named = append(named, &logs[i])
		}
	}
	unsure := false
	for _, f := range logFields {
		values := valuesOf(f.key)
		owners := all
		if len(values) == len(named) {
			owners = named
		}
		isCertain := len(values) == len(all) || len(values) == len(named) && f.key != errorkind.LogMessageKey // any log may have one
		unsure = unsure || len(values) > 0 && !isCertain
		for i := range min(len(values), len(owners)) {
			*f.in(owners[i]) = values[i]
		}
	}
	s.addErrorLogs(logs)
	s.unpaired = unsure && (len(s.Exceptions) > 0 || len(named) > 0 && !s.Unmarked)
}

// logFields are the attributes of an error log.
var logFields = []struct {
	key string
	in  func(*errorkind.Log) *string
}{
	{errorkind.LogKindKey, func(l *errorkind.Log) *string { return &l.Kind }},
	{errorkind.LogObjectKey, func(l *errorkind.Log) *string { return &l.Object }},
	{errorkind.LogMessageKey, func(l *errorkind.Log) *string { return &l.Message }},
	{errorkind.LogStackKey, func(l *errorkind.Log) *string { return &l.Stack }},
}

func (s *span) addErrorLogs(logs []errorkind.Log) {
	for i := range logs {
		e, ok := logs[i].Exception(!s.Unmarked)
		if ok {
			s.Exceptions = append(s.Exceptions, e)
		}
	}
}
