import type { VolumeDisk } from '#agent/volumes/disk.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Random } from '#proto/base/random.ts';
import type { SimNode } from '../cluster/node.ts';
import { type Owner, whileAlive } from '../time.ts';

const CHANGE_MS_MAX = 50;

/** Returns a machine's volumes as one daemon sees them: changes take time, and none happens after the daemon's end. */
export function diskFor(
  node: SimNode,
  { owner, clock, random }: { owner: Owner; clock: Clock; random: Random },
): VolumeDisk {
  const disk: VolumeDisk = node.disk;
  const later = async <T>(change: () => Promise<T>): Promise<T> => {
    await clock.sleep(random.next() * CHANGE_MS_MAX);
    node.requireDisk();
    return await change();
  };
  return {
    names: () => disk.names(),
    read: (name) => whileAlive(owner, disk.read(name)),
    dataPath: (name) => disk.dataPath(name),
    containers: (name) => disk.containers(name),
    measure: (name) => whileAlive(owner, disk.measure(name)),
    watch: (listener) => disk.watch((name) => owner.gone || listener(name)),
    claim: (claims) => owner.gone || disk.claim(claims),
    forgetRemoval: (name) => owner.gone || disk.forgetRemoval(name),
    stamp: (...args) => later(() => disk.stamp(...args)),
    mark: (...args) => later(() => disk.mark(...args)),
    setAside: (...args) => later(() => disk.setAside(...args)),
    remove: (...args) => later(() => disk.remove(...args)),
    removeAside: (...args) => later(() => disk.removeAside(...args)),
    openStaging: (...args) => later(() => disk.openStaging(...args)),
    completeStaging: (...args) => later(() => disk.completeStaging(...args)),
    promoteStaging: (...args) => later(() => disk.promoteStaging(...args)),
    setStagingAside: (...args) => later(() => disk.setStagingAside(...args)),
    stagingPaths: (name) => disk.stagingPaths(name),
    keepAsStandby: (...args) => later(() => disk.keepAsStandby(...args)),
    promoteStandby: (...args) => later(() => disk.promoteStandby(...args)),
    setStandbyAside: (...args) => later(() => disk.setStandbyAside(...args)),
    removeStandby: (...args) => later(() => disk.removeStandby(...args)),
    removeStaging: (...args) => later(() => disk.removeStaging(...args)),
  };
}
