import type { Clock } from '#proto/base/clock.ts';
import type { VolumeDisk } from './disk.ts';
import { isScratch } from './disk.ts';

/** Turns the volumes of a node that has left its swarm into ordinary ones. They keep their stamps, in case it joins again. */
export async function leaveVolumes(disk: VolumeDisk, clock: Pick<Clock, 'wallMs'>): Promise<void> {
  disk.claim(new Map());
  for (const name of disk.names()) {
    const { staging, standby, removed } = await disk.read(name);
    if (removed !== undefined) disk.forgetRemoval(name);
    if (standby)
      await disk.setStandbyAside(name, { generation: standby.stamp.generation, sinceMs: clock.wallMs() });
    if (staging?.isComplete && !isScratch(staging))
      await disk.setStagingAside(name, { generation: staging.stamp.generation, sinceMs: clock.wallMs() });
    else if (staging !== undefined) await disk.removeStaging(name);
  }
}
