import { ShoalError } from '#proto/base/errors.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import { deriveId } from '#proto/types/ids.ts';
import { checkStackName, shortName } from '#proto/types/stacks.ts';
import { objectsOfStack } from '../../deployments/removal/objects.ts';
import { isEmpty } from '../../orchestrator/volumes/records.ts';
import { ROW_KINDS, stacksIn } from '../../projects/names.ts';
import { wholeOf } from '../../store/view.ts';
import type { Original, Test } from './services.ts';

/* The names of the temporary stack's objects. */

const NAME_CHARS_MAX = 63;
const HASH_CHARS = 8;

/** Throws unless a copy can have this name. After a failure, all that begins with it is removed. */
export function checkFreeName({ view: seen, stack }: Original, copy: string): void {
  checkStackName(copy);
  const view = wholeOf(seen);
  const [project, prefix] = [projectOfName(view, 'stack', stack), `${copy}_`];
  const others = [...stacksIn(view)].filter(([name, owner]) => name !== copy || owner !== project);
  const names = [
    ...ROW_KINDS.flatMap((kind) => [...view[`${kind}s`].all()].map(({ spec }) => spec.name)),
    ...view.volumes.byIdPrefix(prefix).flatMap((row) => (isEmpty(row) ? [] : row.id)),
  ];
  const isTaken =
    others.some(([name]) => prefix.startsWith(`${name}_`) || name.startsWith(prefix)) ||
    names.some((name) => name.startsWith(prefix)) ||
    hasObjects(view, copy);
  if (isTaken)
    throw new ShoalError(
      'CONFLICT',
      `the name ${copy} is not available for a copy, because a stack or its volumes use it: choose another one`,
    );
}

function hasObjects(view: Original['view'], stack: string): boolean {
  return (
    view.stacks.get(stack) !== undefined ||
    Object.values(objectsOfStack(view, stack)).some((rows) => rows.length > 0)
  );
}

export function copyOfService({ stack, run }: Test, service: string): string {
  const name = `${run.copy}_${shortName(stack, service)}`;
  if (name.length <= NAME_CHARS_MAX) return name;
  return name.slice(0, NAME_CHARS_MAX - HASH_CHARS) + deriveId(name).slice(-HASH_CHARS);
}

/** Keeps the whole name, so that this also works for templates, and for an external `data` beside `shop_data`. */
export function copyOfVolume({ run }: Test, volume: string): string {
  return `${run.copy}_${volume}`;
}

export function networkNameOf({ run }: Test): string {
  return `${run.copy}_default`;
}
