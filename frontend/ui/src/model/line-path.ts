type Line = readonly (number | null)[];

/** Returns the maximum value of the lines, or 0 if no value is positive. */
export const highest = (...lines: (Line | undefined)[]): number =>
  lines.reduce((most, l) => (l ?? []).reduce<number>((m, v) => Math.max(m, v ?? 0), most), 0);

/** Returns the SVG path of a line, scaled from 0 to top. It connects across missing points. A single point appears
 * as a dot with a round line cap. */
export function linePath(line: Line, top: number, width: number, height: number): string {
  const points = line.flatMap((v, i) => {
    if (v === null) return [];
    const x = line.length > 1 ? (i * width) / (line.length - 1) : width / 2;
    return [`${x.toFixed(1)} ${(height - (top > 0 ? (v / top) * height : 0)).toFixed(1)}`];
  });
  return points.length === 0 ? '' : `M${points.join('L')}${points.length === 1 ? 'h0' : ''}`;
}
