import { callApi, type Transport } from '#proto/api/client.ts';
import { systemClock } from '#proto/base/clock.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import { releaseOf } from '#proto/types/version.ts';
import type { Server } from '../connection/server.ts';
import type { EngineClient } from '../engine-client.ts';
import { errorText } from '../error-text.ts';
import type { HostFacts } from '../fleet/host-facts.ts';
import {
  aptInstall,
  daemonLog,
  FORMER_PACKAGE,
  installFormer,
  keepInstalled,
  restartDaemon,
} from '../fleet/install.ts';
import { awaitNothingMissing } from '../progress/polling.ts';
import { withProgress } from '../progress/waiting.ts';
import { nodeOf } from './facts.ts';
import { mayReturn, type UpgradeNode } from './plan.ts';

type Step = UpgradeNode & { readonly server: Server; readonly facts: HostFacts };

export interface StepOpts {
  /** Where the package is on the server. */
  readonly path: string;
  readonly target: string;
  readonly managers: readonly Server[];
}

const READY_MS_MAX = 120_000;
/** A daemon that crashes soon after its start must not reach the next node. */
const STEADY_MS = 5_000;
/** A busy cluster always has some entries on their way. */
const LAG_MAX = 100;

/** Upgrades one node, and waits until it has caught up. After a failure, puts the former package back if it can, and throws. */
export async function upgradeNode(step: Step, { path, target, managers }: StepOpts): Promise<void> {
  const { server, name, release, facts } = step;
  const { client } = managers.find((manager) => manager !== server) ?? server;
  // After a client that was killed, the new package may be installed already.
  if (facts.installed === release)
    await withProgress(`${name}: keeping the former package`, keepInstalled(server));
  try {
    await withProgress(`${name}: installing ${target}`, aptInstall(server, [path]));
    await withProgress(`${name}: starting the daemon`, startRelease(server, target));
    await awaitRelease(step, target, client);
  } catch (error) {
    const outcome = await putBack(step, target, client).catch(
      (failure: unknown) =>
        `Putting ${release} back has failed too; its package is ${FORMER_PACKAGE} there: ${errorText(failure)}`,
    );
    throw refused(
      `${name} does not work with ${target}: ${errorText(error)}\n${outcome}\nNo further node was upgraded.`,
      { cause: error },
    );
  }
}

/** The package restarts only a daemon that was running, and none if it is installed already. */
async function startRelease(server: Server, release: string): Promise<void> {
  const isActive = (await server.run('systemctl is-active shoal.service || true')) === 'active';
  if (!isActive || releaseOf((await callApi(server.client, 'GET /info')).ServerVersion) !== release)
    await restartDaemon(server);
}

async function awaitRelease(step: Step, release: string, manager: EngineClient): Promise<void> {
  const { server, name } = step;
  const daemonPid = (): Promise<string> => server.run('systemctl show -P MainPID shoal.service');
  const pid = await daemonPid();
  const steadyAtMs = systemClock.monotonicMs() + STEADY_MS;
  let hasEnded = false;
  await awaitNothingMissing(
    {
      activity: `${name}: waiting until it has caught up`,
      deadlineMs: READY_MS_MAX,
      see: 'shoal upgrade plan',
    },
    async (reader) => {
      hasEnded = (await daemonPid()) !== pid;
      if (hasEnded) return [];
      const missing = await whatIsMissing(step, release, reader(manager));
      return missing
        ? [missing]
        : systemClock.monotonicMs() < steadyAtMs
          ? ['its daemon has only just started']
          : [];
    },
  ).catch(async (error: unknown) => {
    throw refused(`${messageOf(error)}\n${await daemonLog(server)}`, { cause: error });
  });
  if (hasEnded) throw refused(`its daemon has ended after its start:\n${await daemonLog(server)}`);
}

async function whatIsMissing(
  { id = '', role }: Step,
  release: string,
  manager: Transport,
): Promise<string | undefined> {
  const node = nodeOf(await callApi(manager, 'GET /nodes/{id}', { id }));
  if (node.state !== 'ready' || node.release !== release)
    return `the managers know it as ${node.state}, with ${node.release}`;
  if (role === 'worker') return undefined;
  const member = (await callApi(manager, 'GET /shoal/raft')).Members.find(({ NodeID }) => NodeID === id);
  return node.isReachable && member?.Reachable && (member.Lag ?? 0) <= LAG_MAX
    ? undefined
    : 'the manager has not caught up';
}

/** Returns what has become of the node. */
async function putBack(step: Step, target: string, manager: EngineClient): Promise<string> {
  const { server, name, release } = step;
  // Without an answer, the former daemon decides: it refuses a state that it cannot read.
  const nodes = await callApi(manager, 'GET /nodes', { signal: AbortSignal.timeout(STEADY_MS) }).then(
    (all) => all.map(nodeOf),
    () => [step],
  );
  if (!mayReturn(step, nodes, target))
    return `It keeps ${target}: the cluster may have stored what ${release} cannot read. See "journalctl -u shoal" there.`;
  await withProgress(`${name}: putting ${release} back`, installFormer(server));
  await awaitRelease(step, release, manager);
  return `It runs ${release} again.`;
}
