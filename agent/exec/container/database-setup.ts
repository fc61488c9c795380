import type { Clock } from '#proto/base/clock.ts';
import { DATABASE_PORTS } from '#proto/types/database-ports.ts';
import type { Containers } from '../../core/engine.ts';

const POLL_MS = 250;
/** A script is not visible before its interpreter has started, nor while it starts itself again as another user. */
const CHECKS_WITHOUT_SCRIPT = 5;
/** A start without an import is usually over by then, and costs the managers no write. */
const SILENT_CHECKS = 8;

interface DatabaseSetupModules {
  readonly clock: Pick<Clock, 'sleep'>;
  readonly containers: Pick<Containers, 'summary' | 'imagePorts' | 'hasListener' | 'isInEntrypoint'>;
}

/**
 * Resolves when the entrypoint script of a database's image has finished its imports: the container listens, has gone on to its
 * command, or has exited. A health check does not prove that, because the script runs a temporary server without a port.
 * Other images are not awaited: a worker may have its web server's image, and a script that never ends.
 */
export async function awaitDatabaseSetup(
  id: string,
  { clock, containers }: DatabaseSetupModules,
  explain: (reason: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const port = (await containers.imagePorts(id)).find((each) => DATABASE_PORTS.has(each));
  if (port === undefined) return;
  for (let checks = 1, missed = 0; containers.summary(id).state.Running; checks++) {
    missed = containers.isInEntrypoint(id) ? 0 : missed + 1;
    if (missed === CHECKS_WITHOUT_SCRIPT || (await containers.hasListener(id))) return;
    if (checks === SILENT_CHECKS)
      explain(
        `its entrypoint script still runs, and may be importing data: nothing listens on port ${port}/tcp`,
      );
    await clock.sleep(POLL_MS, signal);
  }
}
