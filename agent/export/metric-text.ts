import type { Labels } from '#proto/base/metrics.ts';

/* Reads Prometheus' text format as the daemon writes it: https://prometheus.io/docs/instrumenting/exposition_formats/ */

export interface Sample {
  readonly name: string;
  readonly labels: Labels;
  /** NaN unless it is finite. */
  readonly value: number;
}

export interface MetricFamily {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  readonly samples: readonly Sample[];
}

const LABEL = /(\w+)="((?:[^"\\]|\\.)*)"/gs;

export function parseMetrics(text: string): MetricFamily[] {
  return text
    .split(/(?:^|\n)# HELP /)
    .slice(1)
    .map((part) => {
      const [head = '', typeLine = '', ...lines] = part.split('\n');
      const [name = '', ...help] = head.split(' ');
      const samples = lines.flatMap((line) => parseSample(line) ?? []);
      return { name, help: unescaped(help.join(' ')), type: typeLine.split(' ')[3] ?? '', samples };
    });
}

/** Returns undefined for a comment or an empty line. */
export function parseSample(line: string): Sample | undefined {
  const [name] = /^[\w:]+/.exec(line) ?? [];
  if (name === undefined) return undefined;
  const labels: Record<string, string> = {};
  for (const [, key = '', value = ''] of line.matchAll(LABEL)) labels[key] = unescaped(value);
  return { name, labels, value: Number(line.slice(line.lastIndexOf(' ') + 1)) };
}

function unescaped(text: string): string {
  return text.replace(/\\(.)/g, (_escape, character: string) => (character === 'n' ? '\n' : character));
}
