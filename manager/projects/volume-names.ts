import { projectOfName } from '#proto/types/access/owners.ts';
import { ownerKey } from '#proto/types/access/project.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import { replicasMaxOf } from '#proto/types/dangers.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { stackOf } from '../orchestrator/stacks.ts';
import { isDerivedVolume } from '../orchestrator/volumes/derived.ts';
import type { StoreView } from '../store/view.ts';
import { type OwnedSpec, ownedNames } from './names.ts';

/** The names that a mount can have: `text` itself, or with a template all that begin with `text`. */
export interface VolumeNames {
  /** As the user wrote it. */
  readonly source: string;
  readonly text: string;
  readonly isPrefix: boolean;
}

/** Docker's rule for names, without those that nodes give to anonymous volumes and to data that they set aside. */
export const VOLUME_NAME = /^(?![0-9a-f]{64}$|.*\.aside-\d+$)[a-zA-Z0-9][a-zA-Z0-9_.-]{1,199}$/;

/** Text up to the service's name or a literal, as one-off tasks write that name. */
const KNOWN_START = /^([^{\s]*)\{\{\s*(?:\.Service\.Name|"([\w.-]*)")\s*\}\}/;

/** Each of these replicas takes an owner's row for each volume. */
const NAMED_SLOTS_MAX = 100;

export function volumeNamesOf(spec: ServiceSpec): VolumeNames[] {
  const slots = Math.max(replicasMaxOf(spec), 1);
  return (spec.task.container.mounts ?? []).flatMap((mount) => {
    const { type, source } = mount;
    if (type !== 'volume' || !source) return [];
    // No stack reserves the names that the managers give to the anonymous volumes of this service.
    if (stackOf({ spec }) === undefined && isDerivedVolume(spec, mount) && slots <= NAMED_SLOTS_MAX)
      return Array.from({ length: slots }, (_, at) => ({
        source,
        text: source.replace('{{.Task.Slot}}', `${at + 1}`),
        isPrefix: false,
      }));
    const filled = withKnownStart(source, spec.name);
    // Any other action can give any text, and `{{-` trims the spaces before it.
    const [text = ''] = filled.split('{{', 1);
    return { source, text: text === filled ? text : text.trimEnd(), isPrefix: text !== filled };
  });
}

function withKnownStart(source: string, service: string): string {
  let text = source;
  for (let match = KNOWN_START.exec(text); match !== null; match = KNOWN_START.exec(text))
    text = `${match[1]}${match[2] ?? service}${text.slice(match[0].length)}`;
  return text;
}

/** Whether no other project has these names yet: by an owner, on a node, or in a service. */
export function areFreeFor(
  view: StoreView,
  specs: readonly OwnedSpec[],
  names: Pick<VolumeNames, 'text' | 'isPrefix'>,
  project: string,
): boolean {
  const { text, isPrefix } = names;
  const known = [
    ...view.volumes.byIdPrefix(text).map(({ id }) => id),
    ...ownedNames(view, 'volume', text).map(([name]) => name),
  ];
  if (known.some((name) => (isPrefix || name === text) && projectOfName(view, 'volume', name) !== project))
    return false;
  // A name that is a template from its start tells nothing. Its volumes count as soon as a node reports them.
  const overlaps = (other: VolumeNames): boolean =>
    other.text === text ||
    (isPrefix && other.text.startsWith(text)) ||
    (other.isPrefix && other.text !== '' && text.startsWith(other.text));
  return !specs.some((each) => each.project !== project && volumeNamesOf(each.spec).some(overlaps));
}

/** Whether a name belongs to the default project only because no project has claimed it. */
export function isUnclaimed(view: StoreView, name: string): boolean {
  return (
    projectOfName(view, 'volume', name) === DEFAULT_PROJECT &&
    view.owners.get(ownerKey('volume', name)) === undefined
  );
}
