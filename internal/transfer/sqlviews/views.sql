-- DuckDB views of Clew's blocks: {{.Header}}.
-- They show the blocks and deletions of that version only. Run clew sql views again for each session.
{{- with .Setup}}
{{.}}
{{- end}}
SET parquet_metadata_cache = true;

CREATE OR REPLACE TABLE clew_blocks (block INTEGER, id VARCHAR, retention_weight BIGINT);
{{- with .Blocks}}
INSERT INTO clew_blocks VALUES
{{- range $i, $b := .}}{{if $i}},{{end}}
  ({{$b.Number}}, '{{$b.ID}}', {{$b.Weight}})
{{- end}};
{{- end}}

-- Bitmaps of rows. Mark 0 has duplicates, differing copies and deleted spans, and each other mark a redacted attribute.
CREATE OR REPLACE TABLE clew_marks (mark INTEGER, block INTEGER, word BIGINT, bits UBIGINT);
{{- with .Marks.Sets}}
INSERT INTO clew_marks
SELECT mark, block, unnest(range(run[1]::BIGINT, run[1]::BIGINT + run[2]::BIGINT)), run[3]::UBIGINT
FROM (SELECT mark, block, string_split(unnest(string_split(runs, ' ')), ':') AS run FROM (VALUES
{{- range $i, $s := .}}{{if $i}},{{end}}
  ({{$s.Mark}}, {{$s.Block}}, '{{$s.Runs}}')
{{- end}}
) sets(mark, block, runs));
{{- end}}

{{with .Merged -}}
-- Each merged span is one of its copies, and a JSON object with the fields in which it differs from that. The object is
-- made of pieces: a text, and the block, the row and the path of a value that follows it.
CREATE OR REPLACE TABLE clew_pieces AS
SELECT own_block::INTEGER AS own_block, own_row::BIGINT AS own_row, place, piece->>0 AS text,
  (piece->>1)::INTEGER AS block, (piece->>2)::BIGINT AS row_number, piece->>3 AS path
FROM (SELECT own_block, own_row, unnest(pieces::JSON::JSON[]) AS piece, generate_subscripts(pieces::JSON::JSON[], 1) AS place FROM (VALUES
{{- range $i, $m := .}}{{if $i}},{{end}}
  ({{$m.Block}}, {{$m.Row}}, {{$m.Pieces}})
{{- end}}
) merged(own_block, own_row, pieces));
CREATE OR REPLACE MACRO clew_merged(patch, path, own) AS
  CASE WHEN json_exists(patch, path) THEN json_extract_string(patch, path) ELSE own::VARCHAR END;

{{end -}}
CREATE OR REPLACE MACRO clew_double(x) AS
  CASE WHEN isnan(x) THEN '"NaN"' WHEN NOT isinf(x) THEN x::VARCHAR WHEN x > 0 THEN '"Infinity"' WHEN x < 0 THEN '"-Infinity"' END;
-- DuckDB 1.5 cuts a time to microseconds when it reads it. DuckDB 2.0 keeps the nanoseconds, and its cast rounds.
-- It takes the last nanosecond in the year 2262 for infinity, which has no epoch.
CREATE OR REPLACE MACRO clew_time(t) AS
  CASE WHEN typeof(t) = 'TIMESTAMPTZ_NS' THEN make_timestamptz(coalesce(epoch_ns(t), 9223372036854775807) // 1000) ELSE t::TIMESTAMPTZ END;
CREATE OR REPLACE MACRO clew_attributes(j) AS coalesce(json_extract(j, '$.attributes'), '{}'::JSON);

-- All rows of the blocks, as they are stored.
CREATE OR REPLACE VIEW clew_rows AS
SELECT block, retention_weight, files.* FROM (
{{- range $i, $g := .Groups}}{{if $i}}
  UNION ALL{{end}}
  SELECT filename[-39:-14] AS id, file_row_number AS row_number, trace_id, span_id, parent_span_id, parent_delta, subtree,
    clew_time(start_unix_nano) AS start_time, duration_ns, service, name, kind, status_code, status_message, weight,
    resource_id, resource_json, scope_id, scope_json, events_json, links_json,
    '{' || concat_ws(',',
{{- range $g.Members}}
      {{.}},
{{- end}}
      nullif(attrs_json[2:-2], '')) || '}' AS attributes
  FROM read_parquet([
{{- range $k, $file := $g.Files}}{{if $k}},{{end}}
    {{$file}}
{{- end}}
  ], union_by_name = {{$g.ByName}}, hive_partitioning = false, filename = true, file_row_number = true)
{{- with $g.Aliases}} file({{.}}){{end}}
{{- else}}
  SELECT '' AS id, 0::BIGINT AS row_number, ''::BLOB AS trace_id, ''::BLOB AS span_id, ''::BLOB AS parent_span_id, 0 AS parent_delta, 0 AS subtree,
    now() AS start_time, 0::BIGINT AS duration_ns, '' AS service, '' AS name, 0 AS kind, 0 AS status_code, '' AS status_message, 1::DOUBLE AS weight,
    0 AS resource_id, '{}' AS resource_json, 0 AS scope_id, '{}' AS scope_json, '[]' AS events_json, '[]' AS links_json, '{}' AS attributes
  WHERE false
{{- end}}
) files JOIN clew_blocks USING (id);

-- The rows that count, with their resources and scopes. A block has each of those only in its first row.
CREATE OR REPLACE VIEW clew_spans AS
WITH marked AS (
  SELECT r.*
{{- range .Marks.InUse}},
    coalesce((m{{.}}.bits >> (r.row_number % 64)::UBIGINT) & 1 = 1, false) AS marked_{{.}}
{{- end}}
  FROM clew_rows r
{{- range .Marks.InUse}}
  LEFT JOIN (FROM clew_marks WHERE mark = {{.}}) m{{.}} ON m{{.}}.block = r.block AND m{{.}}.word = r.row_number // 64
{{- end}}
), resources AS (
  SELECT block, resource_id, any_value(clew_attributes(resource_json)) AS resource
  FROM clew_rows WHERE resource_json IS NOT NULL GROUP BY block, resource_id
), scopes AS (
  SELECT block, scope_id, any_value(scope_json->>'name') AS scope_name, any_value(scope_json->>'version') AS scope_version,
    any_value(clew_attributes(scope_json)) AS scope_attributes
  FROM clew_rows WHERE scope_json IS NOT NULL GROUP BY block, scope_id
), stored AS NOT MATERIALIZED (
  SELECT * EXCLUDE (resource_json, scope_json) REPLACE (
    lower(hex(trace_id)) AS trace_id, lower(hex(span_id)) AS span_id,
    {{.Marks.Redact "span" "attributes::JSON"}} AS attributes,
    {{.Marks.Redact "resource" "resource"}} AS resource,
    {{.Marks.Redact "scope" "scope_attributes"}} AS scope_attributes)
  FROM marked LEFT JOIN resources USING (block, resource_id) LEFT JOIN scopes USING (block, scope_id)
),
{{- if .Merged}} copies AS MATERIALIZED (
  SELECT *, json_object('name', name, 'duration_ns', duration_ns, 'status_code', status_code, 'status_message', status_message,
    'weight', weight, 'attributes', attributes, 'resource', resource, 'scope_name', scope_name, 'scope_version', scope_version,
    'scope_attributes', scope_attributes, 'events', events_json::JSON, 'links', links_json::JSON) AS fields
  FROM stored SEMI JOIN clew_pieces USING (block, row_number)
), patches AS (
  SELECT own_block AS block, own_row AS row_number,
{{- range .Marks.InUse}} bool_or(marked_{{.}}) AS any_marked_{{.}},{{end}}
    string_agg(text || coalesce(json_extract(fields, path)::VARCHAR, ''), '' ORDER BY place) AS patch
  FROM clew_pieces JOIN copies USING (block, row_number) GROUP BY own_block, own_row
), merged AS (
  SELECT copies.* EXCLUDE (fields) REPLACE (
{{- range .Marks.InUse}} any_marked_{{.}} AS marked_{{.}},{{end}}
    coalesce(unhex(patch->>'parent'), parent_span_id) AS parent_span_id,
    clew_merged(patch, '/name', name) AS name,
    clew_merged(patch, '/duration_ns', duration_ns)::BIGINT AS duration_ns,
    clew_merged(patch, '/status_code', status_code)::INTEGER AS status_code,
    clew_merged(patch, '/status_message', status_message) AS status_message,
    clew_merged(patch, '/weight', weight)::DOUBLE AS weight,
    clew_merged(patch, '/attributes', attributes)::JSON AS attributes,
    clew_merged(patch, '/resource', resource)::JSON AS resource,
    clew_merged(patch, '/scope_name', scope_name) AS scope_name,
    clew_merged(patch, '/scope_version', scope_version) AS scope_version,
    clew_merged(patch, '/scope_attributes', scope_attributes)::JSON AS scope_attributes,
    clew_merged(patch, '/events', events_json) AS events_json,
    clew_merged(patch, '/links', links_json) AS links_json)
  FROM copies JOIN patches USING (block, row_number)
),
{{- end}} counted AS (
  FROM (FROM stored{{range .Marks.InUse}}{{if eq . 0}} WHERE NOT marked_0{{end}}{{end}}{{if .Merged}} UNION ALL BY NAME FROM merged{{end}})
  {{- with .Range}} WHERE {{.}}{{end}}
)
{{- if .WeightValue}}
SELECT * REPLACE (retention_weight * coalesce(weight,
  CASE WHEN one_in BETWEEN 1 AND 72057594037927936 THEN round(one_in * 4294967296) / 4294967296
    WHEN coalesce({{.WeightValue}}) IS NOT NULL THEN 1 END, {{.ServiceWeight}}) AS weight)
FROM (SELECT *, {{if .Probability}}1 / {{end}}TRY_CAST(trim(coalesce({{.WeightValue}})) AS DOUBLE) AS one_in FROM counted);
{{- else}}
SELECT * REPLACE (retention_weight * coalesce(weight, {{.ServiceWeight}}) AS weight) FROM counted;
{{- end}}

-- A block stores a parent ID only if the parent is not the row that parent_delta points to.
CREATE OR REPLACE VIEW spans AS
SELECT trace_id, span_id, nullif(lower(hex(coalesce(parent_span_id, parents.id))), '0000000000000000') AS parent_span_id,
  start_time, greatest(duration_ns, 0) AS duration_ns, service, name,
  CASE kind WHEN 0 THEN 'unspecified' WHEN 1 THEN 'internal' WHEN 2 THEN 'server' WHEN 3 THEN 'client'
    WHEN 4 THEN 'producer' WHEN 5 THEN 'consumer' ELSE kind::VARCHAR END AS kind,
  CASE status_code WHEN 0 THEN 'unset' WHEN 1 THEN 'ok' WHEN 2 THEN 'error' ELSE status_code::VARCHAR END AS status,
  status_message, attributes, resource, scope_name, scope_version, scope_attributes, weight, retention_weight
FROM (SELECT *, row_number - nullif(parent_delta, 0) AS parent_row FROM clew_spans) s
LEFT JOIN (SELECT block, row_number, any_value(span_id) AS id FROM clew_rows WHERE subtree > 1 GROUP BY block, row_number) parents
  ON parents.block = s.block AND parents.row_number = s.parent_row;

CREATE OR REPLACE VIEW events AS
SELECT trace_id, span_id, start_time, service, name AS span_name, weight,
  start_time + to_microseconds((event->>'offset_ns')::BIGINT // 1000) AS event_time, (event->>'offset_ns')::BIGINT AS offset_ns,
  coalesce(event->>'name', '') AS name, {{.Marks.Redact "event" "clew_attributes(event)"}} AS attributes
FROM (SELECT *, unnest(json_extract(events_json, '$[*]')) AS event FROM clew_spans WHERE events_json IS NOT NULL);

CREATE OR REPLACE VIEW links AS
SELECT trace_id, span_id, start_time, service, name AS span_name, weight,
  link->>'trace_id' AS linked_trace_id, link->>'span_id' AS linked_span_id, link->>'trace_state' AS trace_state,
  {{.Marks.Redact "link" "clew_attributes(link)"}} AS attributes
FROM (SELECT *, unnest(json_extract(links_json, '$[*]')) AS link FROM clew_spans WHERE links_json IS NOT NULL);
