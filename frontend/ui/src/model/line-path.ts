type Line = readonly (number | null)[];

/** The highest value of some lines; 0 if there is none above it. */
export const highest = (...lines: (Line | undefined)[]): number =>
  lines.reduce((most, l) => (l ?? []).reduce<number>((m, v) => Math.max(m, v ?? 0), most), 0);

/** An SVG path of a line in a box, from 0 at the bottom to top. It goes on over
 * points without a value; a single point is a dot under a round cap. */
export function linePath(line: Line, top: number, width: number, height: number): string {
  const points = line.flatMap((v, i) => {
    if (v === null) return [];
    const x = line.length > 1 ? (i * width) / (line.length - 1) : width / 2;
    return [`${x.toFixed(1)} ${(height - (top > 0 ? (v / top) * height : 0)).toFixed(1)}`];
  });
  return points.length === 0 ? '' : `M${points.join('L')}${points.length === 1 ? 'h0' : ''}`;
}
