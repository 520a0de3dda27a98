import { append, type Piece } from './piece';

/** Matches a stack frame of Java, .NET, JavaScript, Python, Go, Ruby, PHP or Rust. */
const frame = /^\s*(?:at |File "|from |#\d+ |\d+: )|^\s+\S|^\S+\(.*\)$|^\S+:\d+:in |^created by /;

/** Matches frames in libraries and runtimes. */
const library = /node_modules|\bnode:|site-packages|dist-packages|\/lib\/python|\/gems\/|\/vendor\/|\/pkg\/mod\/|\/go\/src\/(?:runtime|net)\/|\/rustc\/|^(?:runtime|net\/http)[./]|^\s*at (?:java|javax|jakarta|jdk|sun|kotlin|scala|org\.springframework|org\.apache|io\.netty|io\.opentelemetry|System|Microsoft)\.|^\s*\.\.\. \d+ /;

/** Formats a stack trace: it highlights errors and causes, and dims library frames. */
export function layOutStack(text: string): Piece[] | null {
  // Some senders write the line breaks as a backslash and an n.
  const lines = text.trimEnd().split(text.includes('\n') ? /\r?\n/ : /\\n(?=\\t|\s)(?:\\t)?/);
  if (lines.length < 2) return null;
  const out: Piece[] = [];
  lines.forEach((line, k) => {
    const head = !frame.test(line) || /^\s*(?:Caused by|Suppressed|--->)/.test(line);
    // Python prints the source line below the location, and Go prints the function above it.
    const other = /^\s*File "/.test(lines[k - 1] ?? '') && !/^\s*File "/.test(line) ? lines[k - 1] : /^\t\S+\.go:\d/.test(lines[k + 1] ?? '') ? lines[k + 1] : '';
    append(out, line + (k + 1 < lines.length ? '\n' : ''), head ? 'key' : library.test(line) || library.test(other) ? 'faint' : undefined);
  });
  return out;
}

/** Collapses long runs of library frames, so that the causes are visible. */
export const withoutLibraries = (pieces: Piece[]): Piece[] => pieces.map((p) => {
  const lines = p.kind === 'faint' ? p.text.trimEnd().split('\n') : [];
  return lines.length > 3 ? { ...p, text: `${lines[0]}\n\t… ${lines.length - 1} more lines of library frames${p.text.endsWith('\n') ? '\n' : ''}` } : p;
});
