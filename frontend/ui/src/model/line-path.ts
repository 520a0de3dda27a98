type Line = readonly (number | null)[];

/** Returns the maximum value of the lines, or 0 if no value is positive. */
export const highest = (...lines: (Line | undefined)[]): number =>
  lines.reduce((most, l) => (l ?? []).reduce<number>((m, v) => Math.max(m, v ?? 0), most), 0);

/** Returns the indexes of the values that have no neighbour to draw a line to. */
export const isolatedPoints = (line: Line): number[] => line.flatMap((v, i) => (v !== null && (line[i - 1] ?? null) === null && (line[i + 1] ?? null) === null ? [i] : []));

/** Returns the SVG path of a line, scaled from 0 to top. A missing value interrupts the line. An isolated value
 * appears as a dot with a round line cap. */
export function linePath(line: Line, top: number, width: number, height: number): string {
  return line.map((v, i) => {
    if (v === null) return '';
    const x = line.length > 1 ? (i * width) / (line.length - 1) : width / 2;
    const point = `${x.toFixed(1)} ${(height - (top > 0 ? (v / top) * height : 0)).toFixed(1)}`;
    return (line[i - 1] ?? null) !== null ? `L${point}` : `M${point}${(line[i + 1] ?? null) === null ? 'h0' : ''}`;
  }).join('');
}
