// The CodeMirror editor for TraceQL. Load it only with import(), because it is larger than the rest of the page.
import { acceptCompletion, autocompletion, closeBrackets, closeBracketsKeymap, closeCompletion } from '@codemirror/autocomplete';
import { history, historyKeymap, insertNewline, standardKeymap } from '@codemirror/commands';
import { Annotation, EditorState, StateEffect, StateField } from '@codemirror/state';
import { Decoration, EditorView, keymap, placeholder } from '@codemirror/view';
import { pieces } from './pieces';
import { suggest } from './suggest';
import { theme } from './theme';
import type { QuerySyntaxError } from '../../../model/traceql-tokens';

export interface Editor {
  show(text: string, mistake: QuerySyntaxError | null): void;
  focus(): void;
  destroy(): void;
}

interface Options {
  label: string;
  placeholder: string;
  onChange(text: string): void;
  onRun(text: string): void;
  time(): { from: number; to: number };
}

const setMistake = StateEffect.define<QuerySyntaxError | null>();
const fromPage = Annotation.define<true>();

const mistakeField = StateField.define<QuerySyntaxError | null>({
  create: () => null,
  update(had, tr) {
    const set = tr.effects.find((e) => e.is(setMistake));
    return set ? (set.value as QuerySyntaxError | null) : tr.docChanged ? null : had;
  },
});

// The shadow root exposes tokens as CSS parts, so that they get the same colours as in the plain field.
const colors = EditorView.decorations.compute(['doc', mistakeField], (state) => Decoration.set(
  pieces(state.doc.toString(), state.field(mistakeField)).filter((p) => p.classes).map((p) => Decoration.mark({ attributes: { part: p.classes } }).range(p.from, p.to)),
));

/** Creates an editor in host that takes over the plain field's text, selection and focus. */
export function createEditor(host: HTMLElement, plain: HTMLTextAreaElement, o: Options): Editor {
  // In a shadow root, CodeMirror uses adopted style sheets. Elsewhere it writes a <style> element, which the CSP
  // forbids.
  const root = host.attachShadow({ mode: 'open' });
  // Outside the shadow root, key events appear to come from the host, and would trigger shortcuts.
  host.addEventListener('keydown', (e) => e.stopPropagation());
  const run = (v: EditorView): boolean => {
    closeCompletion(v);
    o.onRun(v.state.doc.toString());
    return true;
  };
  const view = new EditorView({
    root, parent: root, doc: plain.value, selection: { anchor: plain.selectionStart, head: plain.selectionEnd },
    extensions: [
      mistakeField, colors, theme, history(), closeBrackets(), placeholder(o.placeholder), EditorView.lineWrapping,
      EditorState.languageData.of(() => [{ closeBrackets: { brackets: ['(', '{', '"', '`'] } }]),
      autocompletion({ override: [suggest(o.time)], icons: false, maxRenderedOptions: 40 }),
      keymap.of([
        { key: 'Enter', run, shift: insertNewline }, { key: 'Mod-Enter', run }, { key: 'Tab', run: acceptCompletion },
        ...closeBracketsKeymap, ...standardKeymap, ...historyKeymap,
      ]),
      EditorView.contentAttributes.compute([mistakeField], (state) => ({
        'aria-label': o.label, 'aria-invalid': String(state.field(mistakeField) !== null), enterkeyhint: 'search', tabindex: '0',
      })),
      EditorView.updateListener.of((u) => {
        if (u.docChanged && !u.transactions.some((tr) => tr.annotation(fromPage))) o.onChange(u.state.doc.toString());
      }),
    ],
  });
  if (document.activeElement === plain) view.focus();
  return {
    show(text, mistake) {
      const same = text === view.state.doc.toString();
      if (same && mistake === view.state.field(mistakeField)) return;
      view.dispatch({
        effects: setMistake.of(mistake), annotations: fromPage.of(true),
        ...(!same && { changes: { from: 0, to: view.state.doc.length, insert: text }, selection: { anchor: text.length } }),
      });
    },
    focus: () => view.focus(),
    destroy: () => view.destroy(),
  };
}
