/* Holds a restore of the project postgres-dump at each of its steps, and causes a fault there. */
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  constants as flags,
  mkdtempDisposableSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { findProgram } from '#proto/base/find-program.ts';
import { waitFor } from '../wait-for.ts';
import { pathIn, withDumps } from './dumps.ts';
import type { Container, Stack } from './stack.ts';

type Open = () => void;
/** Closes a gate. The result resolves when a restore waits there. */
type Gate = (stack: Stack, old: Container) => Promise<Open>;

export interface Fault {
  readonly name: string;
  readonly step: keyof typeof GATES;
  cause(stack: Stack, open: Open): Promise<void>;
}

/** See take_long in common.sh, and the project's fill.sql. */
const [START_HELD, LOAD_HELD, LOADING] = ['/tmp/held', '/tmp/load-held', '/tmp/loading'];

/** Holds a download when its files are in the staging folder. The repository is the only folder that it shares with the test. */
const HELD_RESTIC = `#!/bin/sh
case " $* " in *" restore "*) ;; *) exec ${findProgram('restic')} "$@";; esac
${findProgram('restic')} "$@" || exit
[ ! -p /repository/held ] || read -r _ </repository/held || true
`;

const GATES = {
  async download(stack) {
    const pipe = join(stack.repository, 'volumes/held');
    execFileSync('mkfifo', [pipe]);
    const writer = await waitFor('restic waits', () => openSync(pipe, flags.O_WRONLY | flags.O_NONBLOCK));
    return () => {
      rmSync(pipe);
      closeSync(writer);
    };
  },
  async stop(_stack, { pid }) {
    process.kill(pid, 'SIGSTOP');
    await waitFor('the server is asked to stop', () => isPending(pid, constants.signals.SIGINT));
    return () => process.kill(pid, 'SIGCONT');
  },
  async start(stack) {
    const container = await containerWith(stack, START_HELD);
    return () => rmSync(pathIn(container, START_HELD), { force: true });
  },
  async load(stack) {
    const container = await containerWith(stack, START_HELD);
    writeFileSync(pathIn(container, LOAD_HELD), '');
    rmSync(pathIn(container, START_HELD));
    await containerWith(stack, LOADING);
    return () => rmSync(pathIn(container, LOAD_HELD), { force: true });
  },
} satisfies Record<string, Gate>;

/** Kills a daemon at each step. The step goes on when the daemon is back; in one more restore, the load goes on without it. */
export function killsOf(node: 'm1' | 'w1'): Fault[] {
  return (Object.keys(GATES) as Fault['step'][]).flatMap((step) =>
    (step === 'load' ? ['away', 'back'] : ['back']).map((when) => ({
      step,
      name: `it goes on when ${node} is ${when}`,
      async cause({ cluster }, open) {
        await cluster.kill(node);
        if (when === 'away') open();
        await cluster.start(node);
        await waitFor('all nodes are ready', () => cluster.allReady('m1'));
        if (when === 'back') open();
      },
    })),
  );
}

/** Restores the dump once for each fault. The database runs on w1, and m1 leads. */
export async function restoreThrough(t: ExecutionContext, faults: readonly Fault[]): Promise<void> {
  using programs = mkdtempDisposableSync(join(tmpdir(), 'shoal-restic-'));
  writeFileSync(join(programs.path, 'restic'), HELD_RESTIC, { mode: 0o755 });
  process.env['PATH'] = `${programs.path}:${process.env['PATH']}`;
  await withDumps(t, { server: 'postgres', workers: 1 }, async (database) => {
    const { stack } = database;
    const db = {
      environment: { SLOW_FIRST_START: '1' },
      healthcheck: database.recipe.service.healthcheck,
      deploy: { placement: { constraints: ['node.hostname==w1'] } },
    };
    await Promise.all([database.start(db), passFirstStarts(stack)]);
    await database.fillAndBackUp();
    // A restore fails if its node is down, which must not depend on how fast this machine starts a daemon.
    await stack.cluster.docker('m1', 'swarm', 'update', '--dispatcher-heartbeat', '30s');
    for (const { name, step, cause } of faults) {
      t.log(`${Math.round(process.uptime())} s: ${step}: ${name}`);
      const old = await stack.container('db');
      await database.assertRestores(async () => {
        await cause(stack, await GATES[step](stack, old));
        await passFirstStarts(stack, old);
      });
    }
  });
}

/** Lets each first start go on, until a new task runs. */
async function passFirstStarts(stack: Stack, old?: Container): Promise<void> {
  await waitFor('a new task runs', async () => {
    const containers = await serversOf(stack);
    for (const container of containers) rmSync(pathIn(container, START_HELD), { force: true });
    return containers.some(({ id, state }) => state === 'running' && id !== old?.id);
  });
}

function containerWith(stack: Stack, file: string): Promise<Container> {
  return waitFor(`a starting task has ${file}`, async () =>
    (await serversOf(stack)).find((each) => each.state === 'starting' && existsSync(pathIn(each, file))),
  );
}

/** The status of a starting task has no process id, so this asks the node. */
export async function serversOf(stack: Stack): Promise<Container[]> {
  const withPid = async (container: Container): Promise<Container> => {
    const { State } = await stack.cluster.get<{ State: { Pid: number } }>(
      container.node,
      `/containers/${container.id}/json`,
    );
    return { ...container, pid: State.Pid };
  };
  return await Promise.all((await stack.containers('db')).map(withPid));
}

function isPending(pid: number, signal: number): boolean {
  const [, mask] = /^ShdPnd:\s*(\w+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
  return ((BigInt(`0x${mask}`) >> BigInt(signal - 1)) & 1n) === 1n;
}
