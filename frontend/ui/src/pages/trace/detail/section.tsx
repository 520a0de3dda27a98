import type { ComponentChildren } from 'preact';

/** A collapsible section of the details. An empty section shows only its heading. `of` is the count before
 * filtering. */
export function Section({ title, note, count, of = 0, children }: { title: string; note?: string; count: number; of?: number; children: ComponentChildren }) {
  const head = <>{title} <span class="count">{count < of ? `${count} of ${of}` : count}</span>{note && <span class="note">{note}</span>}</>;
  if (count === 0) return <div class="section empty"><h3>{head}</h3></div>;
  return (
    <details class="section" open>
      <summary><h3>{head}</h3></summary>
      {children}
    </details>
  );
}
