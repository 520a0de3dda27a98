import { plural } from '../model/format';

/** Says that the numbers nearby are estimates from sampled spans. It renders nothing if from is absent or 0. */
export function Estimated({ from }: { from?: number }) {
  if (!from) return null;
  return (
    <span class="estimated" title="A sampler has kept only some spans. Each stored span counts for as many as it stands for.">
      Sampled: estimates from {plural(from, 'stored span')}
    </span>
  );
}
