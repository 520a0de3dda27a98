import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import test from 'node:test';

/** Words that the pages do not use, each with the one that they use instead. */
const dropped: [RegExp, string][] = [
  [/\bown time\b/i, 'self time'],
  [/\bLatency\b/, 'Duration'],
  [/nav: 'Search'/, 'Traces'],
  [/what differs|have in common|different here|What is different\?/i, 'Compare attributes, or Call paths'],
  [/\b(filter|past|stored|earlier|fewer|more|new|no|a) findings?\b(?![:.,)(]\S)|['">]Findings?[ '"<]/i, 'incident'],
  [/['">]Tags['"<]/, 'Attributes'],
  [/\b(an|are|more) echo|[">]Echo/i, 'propagated error'],
  [/\bAverage\b/, 'Mean'],
  [/\bMedian\b/, 'p50'],
  [/>Failed<\/th>/, 'Errors'],
  [/Service (graph|map)/, 'Map'],
  [/\bnormal (trace|span)/, 'typical trace'],
  [/\b(an|the|no|such|and|or|only|create) objectives?\b|['">]Objectives?[<:]/i, 'SLO'],
  [/['">]Budget['"<]/, 'Error budget'],
  [/no problem/i, 'Dismiss'],
  [/past incidents/i, 'Incidents'],
  [/harmful|the harm/, 'impact'],
];

// Tests run in the directory of package.json. src/api and schema.ts have the server's words.
const sources = readdirSync('src', { recursive: true, encoding: 'utf8' })
  .filter((name) => /(?<!\.test)\.tsx?$/.test(name) && !name.startsWith('api/') && name !== 'model/schema.ts');

/** Blanks out comments, class names and the names of things in the API, none of which a user reads. */
const shown = (source: string): string => source.replace(/\/\*[^]*?\*\/|(^|\s)\/\/.*|class=("[^"]*"|\{`[^`]*`\})|'findings?'/g, '');

test('the pages have one word for each thing', () => {
  assert.ok(sources.length > 100);
  const found = sources.flatMap((name) => {
    const text = shown(readFileSync(`src/${name}`, 'utf8'));
    return dropped.filter(([word]) => word.test(text)).map(([word, instead]) => `${name}: write “${instead}” for “${word.exec(text)?.[0]}”`);
  });
  assert.deepEqual(found, []);
});
