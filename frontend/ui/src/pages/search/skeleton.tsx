/** Placeholders for the loading results, at their final sizes. */
export function Skeleton({ status }: { status: string | null }) {
  return (
    <section class="results" aria-label="Results" aria-busy="true">
      <div class="progress" />
      <div class="sr-only" role="status">{status ?? 'Searching…'}</div>
      <div class="results-head">{status ? <p class="looking" aria-hidden="true">{status}</p> : <span class="bone bone-title" />}</div>
      <div class="scatter"><span class="bone bone-plot" /></div>
      <div class="trace-columns" />
      <div class="trace-list" aria-hidden="true">
        {[0, 1, 2, 3, 4, 5, 6, 7].map((i) => (
          <div class="trace-row" key={i}>
            <div class="trace-what"><span class={`bone bone-${i % 3}`} /><span class="bone bone-chips" /></div>
          </div>
        ))}
      </div>
    </section>
  );
}
