import { readFileSync } from 'node:fs';
import type { E2eCluster } from '../e2e-cluster.ts';

const LINES_SHOWN = 20;

/** Returns what helps to explain a failed request: the failures in the access log, and each node's starts and reloads of HAProxy. */
export async function proxyEvidence(cluster: E2eCluster): Promise<string> {
  const { out, err } = await cluster.tryShoal('m1', ['route', 'logs']);
  const ofNodes = cluster.nodes.flatMap(({ name, logFile }) =>
    lastLinesWith('haproxy', readFileSync(logFile, 'utf8')).map((line) => `${name}: ${line}`),
  );
  return [...lastLinesWith('"cause":', out), err, ...ofNodes].join('\n');
}

function lastLinesWith(word: string, text: string): string[] {
  const lines = text.split('\n').filter((line) => line.includes(word));
  return lines.slice(-LINES_SHOWN);
}
