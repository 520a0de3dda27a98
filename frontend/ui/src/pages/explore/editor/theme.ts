import { EditorView } from '@codemirror/view';

/** The styles inside the shadow root, which inherits the page's CSS variables but not its rules. The dimensions
 * match .query-plain. */
export const theme = EditorView.theme({
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { font: 'inherit', maxHeight: '40vh' },
  '.cm-content': { padding: '5px 10px', caretColor: 'var(--ink) !important' },
  '.cm-line': { padding: '0' },
  '.cm-placeholder': { color: 'var(--ink-3)' },
  '.cm-tooltip': { border: '1px solid var(--line-strong)', borderRadius: 'var(--radius)', background: 'var(--raised)', boxShadow: 'var(--shadow)' },
  '.cm-tooltip.cm-tooltip-autocomplete > ul': { maxHeight: '280px', maxWidth: 'min(640px, 90vw)', padding: '4px', font: 'inherit' },
  '.cm-tooltip.cm-tooltip-autocomplete > ul > li': { padding: '4px 8px', borderRadius: '3px' },
  '.cm-tooltip.cm-tooltip-autocomplete > ul > li[aria-selected]': { background: 'var(--selected)', color: 'var(--ink)' },
  '.cm-completionDetail': { marginLeft: '16px', color: 'var(--ink-2)', font: 'var(--text-s) var(--font)' },
});
