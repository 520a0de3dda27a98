const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];

/** Formats bytes with three significant digits, in the decimal units that storage is priced in. */
export function formatSize(bytes: number): string {
  const rounded = Number(bytes.toPrecision(3));
  const unit = Math.min(Math.max(Math.floor(Math.log10(rounded) / 3), 0), units.length - 1);
  return `${unit === 0 ? Math.round(rounded) : Number((rounded / 1000 ** unit).toPrecision(3))} ${units[unit]}`;
}
