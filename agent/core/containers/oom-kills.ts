import type { CoreModules } from '../core-modules.ts';
import { cgroupOf } from '../execs/usage.ts';
import type { Cgroup } from '../linux/cgroups/cgroup.ts';
import type { Container } from './container.ts';
import { emitContainer } from './container-events.ts';

const CHECK_EVERY_MS = 5_000;

/**
 * Records the kills that the kernel has counted for a container since the last record. Notifications do not suffice: with
 * cgroup v1, all containers get one when a cgroup above them is full, and none does when the machine is.
 */
export function noteOomKills(
  container: Container,
  group: Pick<Cgroup, 'oomKills' | 'memoryLimitHits'>,
  atMs: number,
): void {
  const count = group.oomKills();
  if (count <= (container.run.oomKill?.count ?? 0)) return;
  const { Memory: limitBytes } = container.spec.hostConfig;
  const hits = group.memoryLimitHits();
  const ownLimit = limitBytes && hits > container.limitHits.earlier ? { limitBytes } : {};
  container.limitHits = { earlier: hits, last: hits };
  container.noteRun({ oomKilled: true, oomKill: { count, atMs: Math.floor(atMs), ...ownLimit } });
}

/** Checks the running containers for kills at regular intervals. */
export function pollOomKills(core: CoreModules): Disposable {
  const again = (): void => {
    cancel = core.clock.timer(CHECK_EVERY_MS, again);
    for (const container of core.containers.all()) if (container.hasProcess) check(container, core);
  };
  let cancel = core.clock.timer(CHECK_EVERY_MS, again);
  return { [Symbol.dispose]: () => cancel() };
}

function check(container: Container, core: CoreModules): void {
  const group = cgroupOf(core, container);
  const { oomKilled: wasKnown } = container.run;
  noteOomKills(container, group, core.clock.wallMs());
  if (container.spec.hostConfig.Memory)
    container.limitHits = { earlier: container.limitHits.last, last: group.memoryLimitHits() };
  if (container.run.oomKilled && !wasKnown) emitContainer(core.events, container, 'oom');
}
