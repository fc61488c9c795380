import type { ExportView } from '#proto/api/observing.ts';
import { ConditionKind, conditionsOf } from '#proto/types/conditions.ts';
import type { Node } from '#proto/types/objects.ts';
import { EXPORT, type ExportSettings } from '#proto/types/settings/export.ts';
import { isOlderEngine } from '#proto/types/version.ts';

export function exportView(settings: ExportSettings, nodes: Iterable<Node>): ExportView {
  const { url, headers, authority, logsSinceMs, sendsMetrics } = settings;
  const failures = [...nodes].flatMap((node) => {
    const reason = failureOf(node);
    return reason === undefined ? [] : { Node: node.description?.hostname || node.id, Reason: reason };
  });
  return {
    Url: url,
    Signals: [
      ...(logsSinceMs === undefined ? [] : ['logs' as const]),
      ...(sendsMetrics ? ['metrics' as const] : []),
    ],
    HeaderNames: Object.keys(headers).sort(),
    HasAuthority: authority !== undefined,
    Failures: failures.sort((a, b) => a.Node.localeCompare(b.Node)),
  };
}

function failureOf(node: Node): string | undefined {
  if (node.status.state === 'down') return 'it is down';
  if (isOlderEngine(node.description?.engine.version ?? '', EXPORT.release))
    return `it is too old: upgrade it to ${EXPORT.release}`;
  return conditionsOf(node).find(({ kind }) => kind === ConditionKind.ExportFailing)?.message;
}
