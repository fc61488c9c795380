import { lossCauseText, lostWritesText } from '#proto/text/losses.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import type { Problem } from '#proto/types/problem.ts';
import { openLossesOf } from '#proto/types/volumes/losses.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { lossView } from '../../../volumes/losses.ts';
import type { ProblemContext } from './context.ts';

/** Returns a problem for each unacknowledged loss. It outlasts the node's problem, so it is no effect of that. */
export function lossProblems({ view, nowMs }: ProblemContext, volume: Volume): Problem[] {
  const { id: name } = volume;
  return openLossesOf(volume).map((loss, _, all) => {
    const shown = lossView(view, volume, loss, nowMs);
    const which = all.length > 1 ? `${name} --loss ${loss.id}` : name;
    return {
      ...{ key: `loss/${name}/${loss.id}`, kind: 'writes-lost', level: 'warning', sinceMs: loss.atMs },
      subject: { type: 'volume', name, project: projectOfName(view, 'volume', name) },
      summary: `volume ${name} may lack ${lostWritesText(shown)}`,
      cause: `${lossCauseText(shown)}. "shoal volume restore ${which} --from-aside --as ${name}-old" ${shown.Path ? '' : 'then '}opens it as a second volume`,
      next: `shoal volume acknowledge ${which}`,
    };
  });
}
