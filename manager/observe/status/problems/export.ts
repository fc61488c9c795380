import type { Problem } from '#proto/types/problem.ts';
import { EXPORT } from '#proto/types/settings/export.ts';
import { isOlderEngine } from '#proto/types/version.ts';
import type { ProblemContext } from './context.ts';

/** Returns a problem for each node that is too old to export. It has joined or returned after the export was turned on. */
export function exportProblems({ view }: ProblemContext): Problem[] {
  if (view.cluster?.export === undefined) return [];
  return [...view.nodes.all()].flatMap(({ id, status, description }): Problem[] => {
    if (!description || status.state === 'down' || !isOlderEngine(description.engine.version, EXPORT.release))
      return [];
    const { hostname: name } = description;
    return [
      {
        ...{ key: `export/${id}`, kind: 'node-condition', level: 'warning', subject: { type: 'node', name } },
        summary: `node ${name} exports no logs or metrics`,
        cause: `it needs Shoal ${EXPORT.release} for that`,
        next: 'shoal upgrade plan',
      },
    ];
  });
}
