/** The time of one test file. */
export interface FileTime {
  /** Path from the root of the repository. */
  readonly file: string;
  readonly wallMs: number;
  /** Processor time of the file's process and of the child processes that have ended before it. */
  readonly cpuMs: number;
}

/** Returns a line for each file, the slowest last, and a line with the sums. */
export function timesTable(times: readonly FileTime[]): string[] {
  const sum = (field: 'wallMs' | 'cpuMs'): number => times.reduce((total, time) => total + time[field], 0);
  const all = { file: `${times.length} files`, wallMs: sum('wallMs'), cpuMs: sum('cpuMs') };
  const rows = [...times.toSorted((a, b) => a.wallMs - b.wallMs), all];
  return [
    '    time  processor',
    ...rows.map(({ file, wallMs, cpuMs }) => `${seconds(wallMs)}   ${seconds(cpuMs)}  ${file}`),
  ];
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`.padStart(8);
}
