import assert from 'node:assert/strict';
import test from 'node:test';
import { csvOf } from './csv';

/** Returns the text of a file's only field, by RFC 4180. */
const fieldOf = (file: string): string | undefined => /^\ufeff"((?:[^"]|"")*)"\r\n$/.exec(file)?.[1].replaceAll('""', '"');

test('what a spreadsheet would run or convert is a formula that has only that text', () => {
  for (const name of [
    '=1+1', '+49 30 1234', '-5', '@SUM(A1)', '_1', '=A_1', ' =1', '=cmd|"/c calc"!A1', '"&A1&"', '＝1', '007', '12345678901234567890', '1e5', '1,5', '50%', '$5', '(5)',
    '2027-01-09', '1/2', '12:30', 'MAR-1', 'Sep 2', 'März 3', 'true', 'FALSE', '#N/A', "'quoted", '',
  ]) {
    assert.equal(/^="((?:[^"]|"")*)"$/.exec(fieldOf(csvOf([[name]])) ?? '')?.[1].replaceAll('""', '"'), name);
  }
});

test('words stay as they are', () => {
  for (const name of ['acme', 'p95_seconds', 'cus_4711', 'ann7@example.com', 'Müller, Söhne; "AG"', '北京', 'خدمة', 'two\nlines', 'line 1\r\n2', `a${'1'.repeat(300)}`]) assert.equal(fieldOf(csvOf([[name]])), name);
});

test('what no formula can hold begins with an apostrophe', () => {
  for (const name of ['=1+\n1', '\t1', '\r1', '1'.repeat(256)]) assert.equal(fieldOf(csvOf([[name]])), `'${name}`);
});

test('no formula begins where a spreadsheet with another separator begins a cell', () => {
  for (const name of ['a_;=2+2;b', 'a;=ROW();b', 'a\n=1+1\nb', 'a\r\n+1', 'a\t@SUM(A1)', '1; -2', 'a;"=1"', ';;=1', '\t=1']) {
    for (const cell of csvOf([[name]]).split(/[;\t\r\n]/).slice(1)) assert.doesNotMatch(cell, /^[ "]*[-+=@]/, name);
  }
  assert.equal(fieldOf(csvOf([['a_;=2+2;b']])), "a_;'=2+2;b");
});

test('numbers stay numbers', () => {
  assert.equal(csvOf([['name', 'requests'], ['acme', 1200, undefined, 0.25]]), '\ufeff"name","requests"\r\n"acme",1200,,0.25\r\n');
});
