import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { createConfig, lintFromString } from '@redocly/openapi-core';

const source = readFileSync(new URL('../../apispec/openapi.json', import.meta.url), 'utf8');

/** Returns what Redocly's validator finds against the specification of OpenAPI. */
async function problemsOf(text) {
  const rules = ['struct', 'no-unresolved-refs', 'no-unused-components', 'no-enum-type-mismatch', 'no-identical-paths', 'operation-operationId-unique',
    'operation-parameters-unique', 'path-parameters-defined', 'parameter-description', 'security-defined', 'no-required-schema-properties-undefined'];
  const config = await createConfig({ rules: Object.fromEntries(rules.map((rule) => [rule, 'error'])) });
  return (await lintFromString({ source: text, config })).map((p) => `${p.ruleId}: ${p.message} at ${p.location[0].pointer}`);
}

test('the OpenAPI document is valid', async () => {
  assert.deepEqual(await problemsOf(source), []);
});

test('the validator finds faults', async () => {
  const faulty = JSON.parse(source);
  faulty.paths['/archive/{id}'].get.parameters = [];
  faulty.components.schemas.Error.type = 'struct';
  const problems = (await problemsOf(JSON.stringify(faulty))).join('\n');
  assert.match(problems, /path-parameters-defined/);
  assert.match(problems, /struct: .*Error/);
});
