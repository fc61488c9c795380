import { join } from 'node:path';
import { engineGroup } from '#agent/core/defaults.ts';
import { Repositories, type RepositoriesModules } from '#agent/volumes/backup/repositories.ts';
import { findProgram } from '#proto/base/find-program.ts';
import type { DaemonOpts } from '../../config/flags.ts';
import type { Machine } from '../../machine.ts';

interface Modules extends Omit<RepositoriesModules, 'findRestic'> {
  /** Undefined while this node is in no swarm. */
  readonly nodeId: () => string | undefined;
  readonly machine: Pick<Machine, 'engine'>;
}

/** Returns this node's access to repositories, for its volumes and for its manager. */
export function openRepositories(
  { hostname, dataRoot, proxies }: DaemonOpts,
  { clock, random, log, nodeId, machine }: Modules,
): Repositories {
  return new Repositories(
    {
      hostname,
      get lockHost() {
        return nodeId() ?? hostname;
      },
      cacheDir: join(dataRoot, 'backup-cache'),
      proxies,
      cgroup: `${engineGroup(machine.engine.modules.opts)}/backups`,
    },
    { clock, random, log: log.child('backups'), findRestic: () => findProgram('restic') },
  );
}
