import { join } from 'node:path';
import { AuditLog } from '#agent/audit/audit-log.ts';
import { Auditor } from '#agent/audit/auditor.ts';
import { serviceIdOf } from '#agent/core/containers/container-events.ts';
import type { Engine } from '#agent/core/open-engine.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { AuditFacts } from '#proto/types/access/audit.ts';
import { projectOfImage } from '#proto/types/access/image-names.ts';
import { ALL_PROJECTS } from '#proto/types/access/rights.ts';
import type { ClusterObjects } from '../swarm/cluster-api.ts';

interface OpenAuditModules {
  readonly engine: Engine;
  /** Returns undefined unless this node runs a manager. */
  readonly cluster: () => ClusterObjects | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

/** Returns the auditor of this node. Disposing of `stack` writes the last records. */
export function openAudit(dataRoot: string, modules: OpenAuditModules, stack: AsyncDisposableStack): Auditor {
  const records = stack.use(new AuditLog({ folder: join(dataRoot, 'audit') }, modules));
  return stack.use(
    new Auditor({
      records,
      clock: modules.clock,
      describe: (kind, ref) => describe(modules, kind, ref),
      catchUp: async () => await modules.cluster()?.catchUp(),
    }),
  );
}

function describe({ engine, cluster }: OpenAuditModules, kind: string, ref: string): AuditFacts | undefined {
  if (['build', 'folder', 'upload'].includes(kind)) return describeBuild(ref);
  if (kind !== 'container' && kind !== 'exec') return cluster()?.describe(kind, ref);
  const container = kind === 'exec' ? engine.execs.find(ref).container : engine.containers.find(ref);
  const serviceId = serviceIdOf(container);
  return {
    ...(serviceId !== undefined && cluster()?.describe('service', serviceId)),
    object: container.name,
  };
}

/** `names` are those of the image, with commas. The first one tells the project. */
function describeBuild(names: string): AuditFacts {
  const [domain = '', ...path] = names.replace(/,.*/s, '').split('/');
  const project = projectOfImage({ domain, path: path.join('/') });
  return project === undefined || project === ALL_PROJECTS ? {} : { project };
}
