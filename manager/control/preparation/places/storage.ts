import { sameValue } from '#proto/types/same-value.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { nodeNameOf } from '../../../orchestrator/slots.ts';
import type { StoreView } from '../../../store/view.ts';
import { volumeMountsOf } from '../mounts.ts';
import { presentSpecsOf, type SpecsDraft } from '../request.ts';
import { type Storage, type Survey, storageOf } from './survey.ts';

/* A node keeps the driver and options with which it has created a volume, so a deployment that changes them is refused. */

interface StorageChange {
  readonly service: string;
  readonly name: string;
  readonly wanted: Storage;
  /** Absent if the stack does not mount the volume yet. */
  readonly present: Storage | undefined;
}

const FOLDER: Storage = { driver: 'local', options: {} };

/** Returns the volumes for which the files name another storage than the stack's services do. */
export function storageChangesOf(
  view: StoreView,
  stack: string,
  specs: readonly ServiceSpec[],
): StorageChange[] {
  const mounts = presentSpecsOf(view, stack, specs).flatMap(volumeMountsOf);
  const changes = specs.flatMap((spec) =>
    volumeMountsOf(spec).flatMap((mount): StorageChange[] => {
      const wanted = storageOf(mount);
      const before = mounts.filter(({ source }) => source === mount.source).map(storageOf);
      // The file says nothing about the storage of an external volume.
      const isExternal = sameValue(wanted, FOLDER) && mount.volume?.labels?.[STACK_LABEL] === undefined;
      const isKnown = (before.length > 0 ? before : [FOLDER]).some((each) => sameValue(each, wanted));
      return isExternal || isKnown
        ? []
        : [{ service: spec.name, name: mount.source, wanted, present: before[0] }];
    }),
  );
  return [...new Map(changes.map((change) => [change.name, change])).values()];
}

export function checkStorage(
  { view, stack, findings }: SpecsDraft,
  specs: readonly ServiceSpec[],
  survey: Survey,
): void {
  for (const { service, name, wanted, present } of storageChangesOf(view, stack, specs)) {
    const found = survey.nodes.flatMap(({ nodeId, volumes }) => {
      const storage = volumes.get(name);
      // A plugin does not tell the options of a volume.
      const known =
        storage?.driver === 'local' ? storage : storage && { ...(present ?? wanted), driver: storage.driver };
      return known === undefined ? [] : { node: nodeNameOf(view.nodes, nodeId), storage: known };
    });
    const others = found.filter(({ storage }) => !sameValue(storage, wanted));
    const old = found.length > 0 ? others[0]?.storage : present;
    if (old === undefined) continue;
    const where = others.length > 0 ? others.map(({ node }) => node).join(', ') : 'its nodes';
    findings.add(
      { service, key: 'volumes' },
      `volume ${name} exists on ${where} with another ${differenceOf(old, wanted)}, which cannot be changed: give the volume a new "name" in the file; or remove its services, run "docker volume rm ${name}" there, and deploy again. Neither copies the files`,
    );
  }
}

/** Names no values, because options may have passwords. */
function differenceOf(old: Storage, wanted: Storage): string {
  if (old.driver !== wanted.driver) return `driver (${old.driver})`;
  const keys = Object.keys({ ...old.options, ...wanted.options });
  return `value of driver_opts (${keys.filter((key) => old.options[key] !== wanted.options[key]).join(', ')})`;
}
