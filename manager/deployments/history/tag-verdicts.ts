import type { ImageTagView } from '#proto/api/releases.ts';
import type { Service } from '#proto/types/objects.ts';
import { serviceOfHook } from '#proto/types/pre-start.ts';
import { shortName } from '#proto/types/stacks.ts';
import { isOfShoalDeploy, stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { declarationsOf } from './declarations.ts';
import type { TagUse } from './tag-uses.ts';

/* What a check has found out about tags, and the commands that follow from it. Pure. */

export interface TagVerdict {
  readonly state: ImageTagView['State'];
  /** Why the state is unknown. */
  readonly reason?: string;
  /** The lookup has failed, and the next one may succeed. */
  readonly mayPass?: boolean;
  /** Where the tag has moved. A failed lookup keeps what an earlier one has found. */
  readonly movedIn?: 'registry' | 'cluster' | undefined;
  readonly checkedAtMs: number;
}

export interface TagVerdicts {
  /** Returns undefined if no check has covered this use. */
  of(use: TagUse): TagVerdict | undefined;
  /** Whether a tag had moved at the last check of the service, which may have been updated since. */
  hasMovedTags(service: Service): boolean;
}

/** Returns the uses whose tags have moved, by the command that updates them. */
export function updatesOf(
  view: StoreView,
  uses: readonly TagUse[],
  verdicts: TagVerdicts,
): Map<TagUse, string> {
  const moved = uses.filter((use) => verdicts.of(use)?.movedIn);
  const byStack = Map.groupBy(moved, ({ service }) => isOfShoalDeploy(view, service) && stackOf(service));
  const entries = [...byStack].flatMap(([stack, own]) => {
    if (!stack) return own.map((use) => [use, serviceCommand(use)] as const);
    const declared = declarationsOf(view, stack);
    const bySource = Map.groupBy(
      own,
      ({ service }) => declared.get(service.spec.name)?.at(-1)?.deployment.spec.imagesFrom,
    );
    return [...bySource].flatMap(([source, same]) => {
      const command = source === undefined ? deployCommand(stack, same, verdicts) : promoteCommand(source);
      return same.map((use) => [use, command] as const);
    });
  });
  return new Map(entries);
}

/** A stored login may have expired. */
function serviceCommand({ service: { spec }, tag, kind }: TagUse): string {
  const login = spec.task.container.registryAuth ? ' --with-registry-auth' : '';
  return kind === 'image'
    ? `shoal service update --image ${tag}${login} ${spec.name}`
    : 'shoal deploy --pull-bases';
}

/** A deployer has chosen the text, and users paste the command into a shell. */
function promoteCommand(source: string): string {
  const shown = /^[\w.+/-]+$/.test(source) ? source : 'STACK';
  return `shoal deploy --images-from ${shown}  # after you have updated ${shown}`;
}

function deployCommand(stack: string, uses: readonly TagUse[], verdicts: TagVerdicts): string {
  const names = new Set(uses.map(({ service }) => nameInFiles(stack, service)));
  const pulls = (wanted: TagUse['kind']): boolean =>
    uses.some((use) => use.kind === wanted && verdicts.of(use)?.movedIn === 'registry');
  const options = [pulls('image') && '--pull always', pulls('base') && '--pull-bases'].filter(Boolean);
  return ['shoal deploy --only', [...names].sort().join(), ...options].join(' ');
}

/** `--only` takes a service with its hooks. */
function nameInFiles(stack: string, { spec }: Service): string {
  return shortName(stack, serviceOfHook(spec.name) ?? spec.name);
}
