import type { LabelMap } from '../specs.ts';

export const EXPORT_SIGNALS = ['logs', 'metrics'] as const;
export type ExportSignal = (typeof EXPORT_SIGNALS)[number];

/** Where all nodes send logs and metrics by OTLP/HTTP. */
export interface ExportSettings {
  /** Without a slash at its end; `/v1/logs` and `/v1/metrics` are appended. */
  readonly url: string;
  /** The values are secrets: no reply shows them, and nodes keep them in memory only. */
  readonly headers: LabelMap;
  /** PEM. Absent for the public authorities and those of each machine. */
  readonly authority?: string;
  /** When the export of logs was turned on. Absent if logs are not sent. */
  readonly logsSinceMs?: number;
  readonly sendsMetrics: boolean;
}

/** Returns the cluster without the secrets of its export. */
export function withoutExportHeaders<Cluster extends { readonly export?: ExportSettings }>(
  cluster: Cluster,
): Cluster {
  return cluster.export ? { ...cluster, export: { ...cluster.export, headers: {} } } : cluster;
}
