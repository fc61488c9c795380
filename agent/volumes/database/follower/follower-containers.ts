import { hash } from 'node:crypto';
import { chown } from 'node:fs/promises';
import type { Reach } from '#proto/types/reach.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { Container } from '../../../core/containers/container.ts';
import type { CreateRequest } from '../../../core/containers/container-types.ts';
import { readAttempts } from '../../../core/linux/net/net-stats.ts';
import { hasAnsweredSocket } from '../../../core/linux/net/procnet.ts';
import type { Engine } from '../../../core/open-engine.ts';
import { accountOf, type HelperModules, helpersOf, requestOf } from '../helper-containers.ts';
import type { LogDriver, Program } from '../log-driver.ts';
import { wordsOf } from '../source/task-programs.ts';
import type { ChainFolders } from './chain-folders.ts';
import type { FollowerProcesses } from './chain-keeper.ts';
import type { ChainKey } from './plan/chain.ts';
import type { ContactSample } from './plan/contact.ts';
import type { FollowerSpec } from './plan/duties.ts';

export interface FollowerContainersModules extends HelperModules {
  readonly folders: Pick<ChainFolders, 'logPathOf'>;
  readonly driver: Pick<LogDriver, 'follower' | 'catchUp' | 'lastCompleted'>;
  readonly engine: HelperModules['engine'] & Pick<Engine, 'execs'>;
}

const CHAIN_LABEL = 'chain';
/** Has a hash of all that cannot change in a container. */
const SPEC_LABEL = 'spec';
const NOBODY = { uid: 65_534, gid: 65_534 };
/** Longer than an attempt to connect takes. */
const RECENT_MS = 6_000;
const QUESTIONS_MS_MAX = 20_000;
const POSITIONS_BYTES_MAX = 4_096;

/** Runs each follower as a container on a network of its server. The password is only in its memory. */
export class FollowerContainers implements FollowerProcesses {
  readonly #modules: FollowerContainersModules;

  constructor(modules: FollowerContainersModules) {
    this.#modules = modules;
  }

  keys(): ChainKey[] {
    return helpersOf(this.#modules.engine, 'follower').map(keyOf);
  }

  async run(key: ChainKey, { setup, image, task }: FollowerSpec, signal: AbortSignal): Promise<void> {
    const { engine, images, folders, driver } = this.#modules;
    const { logPath: destination, secrets, ...command } = driver.follower(setup, task.address);
    const source = folders.logPathOf(key);
    const program = { ...command, image, user: NOBODY, folders: [{ source, destination, isWritable: true }] };
    // The program is left out, so that an upgrade of Shoal interrupts no follower.
    const identity = hash(
      'sha256',
      JSON.stringify([image.image, task.networkId, task.address, setup.port, secrets]),
    );
    let container = this.#find(key).find(({ spec }) => spec.config.Labels?.[SPEC_LABEL] === identity);
    if (container === undefined) {
      await this.stop(key);
      await images.ensure(image.image, image.registryAuth, signal);
      await chown(source, NOBODY.uid, NOBODY.gid);
      const request = followerRequest(key, program, task.networkId, identity);
      container = engine.containers.find((await engine.containers.create(undefined, request)).id);
    }
    const reach = reachOf(task);
    if (!sameValue(container.spec.reach, reach)) await engine.containers.setReach(container.id, reach);
    signal.throwIfAborted();
    if (!container.isRunning)
      await engine.containers.start(container.id, { files: [accountOf(program)], variables: secrets });
  }

  async stop(key: ChainKey): Promise<void> {
    for (const { id } of this.#find(key)) await this.#modules.engine.containers.remove(id, { force: true });
  }

  contact(key: ChainKey): ContactSample | undefined {
    const pid = this.#find(key).find(({ hasProcess }) => hasProcess)?.run.init?.pid;
    if (pid === undefined) return undefined;
    const [hasContact, attempts] = [hasAnsweredSocket(pid), readAttempts(pid)];
    return attempts === undefined ? undefined : { hasContact, attempts };
  }

  async recentError(key: ChainKey): Promise<string | undefined> {
    const { containers, modules } = this.#modules.engine;
    const [container] = this.#find(key);
    if (container === undefined) return undefined;
    const sinceNs = BigInt(Math.floor(modules.clock.wallMs() - RECENT_MS)) * 1_000_000n;
    const opts = { stdout: false, stderr: true, follow: false, sinceNs, tail: 20 };
    const lines = (await Array.fromAsync(containers.logs(container.id, opts)))
      .flat()
      .map(({ data }) => `${data}`);
    return lines.length === 0 ? undefined : wordsOf([...new Set(lines)].join(' '));
  }

  async catchUp(key: ChainKey, { setup, task }: FollowerSpec, signal: AbortSignal): Promise<boolean> {
    return await this.#modules.driver
      .catchUp(setup, task.address, this.#beside(key, signal))
      .catch(() => false);
  }

  async lastCompleted(
    key: ChainKey,
    { setup, task }: FollowerSpec,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const run = this.#beside(key, signal);
    return await this.#modules.driver.lastCompleted(setup, task.address, run).catch(() => undefined);
  }

  /** Returns a function that runs a program in the follower's container. Without one, there is no output. */
  #beside(key: ChainKey, signal: AbortSignal): (argv: readonly string[]) => Promise<string> {
    const { execs } = this.#modules.engine;
    const container = this.#find(key).find(({ isRunning }) => isRunning);
    const limited = AbortSignal.any([signal, AbortSignal.timeout(QUESTIONS_MS_MAX)]);
    return async (argv) =>
      container ? (await execs.runToEnd(container, argv, POSITIONS_BYTES_MAX, limited)).output : '';
  }

  #find(key: ChainKey): Container[] {
    return helpersOf(this.#modules.engine, 'follower').filter((container) => {
      const { volume, chainId } = keyOf(container);
      return volume === key.volume && chainId === key.chainId;
    });
  }
}

/** Network rules admit the follower as one of the server's own tasks. It reaches no other project, no node and nothing outside. */
function reachOf({ networkName, zone, service }: FollowerSpec['task']): Reach {
  return {
    ...(zone && { zone, apartOn: [networkName] }),
    ...(service && { service }),
    nodePorts: [],
    isClosed: true,
  };
}

function keyOf({ spec }: Container): ChainKey {
  return { volume: spec.helper?.followedVolume ?? '', chainId: spec.config.Labels?.[CHAIN_LABEL] ?? '' };
}

function followerRequest(
  key: ChainKey,
  program: Program,
  networkId: string,
  identity: string,
): CreateRequest {
  const { config, hostConfig, ...rest } = requestOf(program, {
    role: 'follower',
    followedVolume: key.volume,
  });
  return {
    ...rest,
    config: { ...config, Labels: { [CHAIN_LABEL]: key.chainId, [SPEC_LABEL]: identity } },
    hostConfig: {
      ...hostConfig,
      NetworkMode: networkId,
      LogConfig: { Type: 'json-file', Config: { 'max-size': '256k', 'max-file': '2' } },
    },
  };
}
