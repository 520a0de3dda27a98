// The tabs that a first visit does not load. They share one script, which compresses better than four.
export { JSONView } from './json/json-view';
export { LogsView } from './logs/logs-view';
export { RelatedView } from './related/related-view';
export { TableView } from './table/table-view';
