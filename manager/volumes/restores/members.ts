import type { RestoreDanger } from '#proto/api/restores.ts';
import { refused } from '#proto/base/errors.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { memberNames, rebuildText, witnessesOf } from '../../orchestrator/volumes/members.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns a danger for each of these volumes whose member would return from a backup, while other members keep running. */
export function loneMemberDangers(view: StoreView, restored: readonly string[]): RestoreDanger[] {
  return restored.flatMap((name) => {
    const volume = view.volumes.get(name);
    if (volume === undefined) return [];
    const staying = witnessesOf(view, volume).filter(
      ({ volumes }) => !volumes.some(({ id }) => restored.includes(id)),
    );
    if (staying.length === 0) return [];
    const effect = `volume ${name} would get older data beside the running ${memberNames(staying)}, and a member of a replicated database may then be unable to rejoin`;
    return {
      Accept: acceptanceOf('lone-member', name),
      Message: `${effect}. Restore all members together; or ${rebuildText(view, volume)}`,
    };
  });
}

/** Throws FAILED_PRECONDITION for a danger that is not accepted. */
export function refuseLoneMembers(
  view: StoreView,
  restored: readonly string[],
  accepted: readonly string[],
): void {
  const dangers = loneMemberDangers(view, restored).filter(({ Accept }) => !accepted.includes(Accept));
  if (dangers.length === 0) return;
  const options = dangers.map(({ Accept }) => `--accept ${Accept}`).join(' ');
  const lines = dangers.map(({ Accept, Message }) => `DANGER (${Accept}): ${Message}`);
  throw refused(
    [
      `Nothing was restored, because of a danger. If you mean it, repeat the command with ${options}`,
      ...lines,
    ].join('\n'),
  );
}
