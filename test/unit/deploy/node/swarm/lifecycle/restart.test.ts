import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import type { DaemonOpts } from '#deploy/node/config/flags.ts';
import { leaveSwarm } from '#deploy/node/swarm/lifecycle/leave.ts';
import { resumeSwarm } from '#deploy/node/swarm/lifecycle/restart.ts';
import { SwarmMembership } from '#deploy/node/swarm/lifecycle/swarm-membership.ts';
import { unlockSwarm } from '#deploy/node/swarm/lifecycle/unlock.ts';
import type { SwarmServicesModules } from '#deploy/node/swarm/swarm-services.ts';
import { SwarmFolder } from '#deploy/node/swarm/swarm-settings.ts';
import { nullLog } from '#proto/base/log.ts';

const settings = {
  ...{ listen: { host: '127.0.0.1', port: 2377 }, raftPort: 2378, peerPort: 7946 },
  ...{ advertiseHost: '127.0.0.1', dataPathAddr: '127.0.0.1' },
};

interface Stored {
  readonly settings?: 'whole' | 'founding' | 'damaged';
  readonly identity?: 'open' | 'locked';
  readonly raft?: true;
}

/** The files of an earlier daemon, and the membership that the next daemon opens on them. */
class Lab implements AsyncDisposable {
  readonly #root: string;
  readonly folder: SwarmFolder;
  readonly membership: SwarmMembership;

  private constructor(root: string, stored: Stored) {
    this.#root = root;
    this.folder = new SwarmFolder(root);
    const identity = {
      joined: stored.identity !== undefined,
      isLocked: stored.identity === 'locked',
      peer: () => ({ nodeId: 'n1', role: 'manager' }),
      forget: async () => undefined,
    };
    const modules = { folder: this.folder, identity, log: nullLog } as unknown as SwarmServicesModules;
    this.membership = new SwarmMembership({} as DaemonOpts, modules);
  }

  static async open(stored: Stored): Promise<Lab> {
    const lab = new Lab(await mkdtemp(join(tmpdir(), 'shoal-test-restart-')), stored);
    const { folder } = lab;
    await mkdir(folder.raft, { recursive: true });
    if (stored.raft) await writeFile(join(folder.raft, 'keys.json'), '{}');
    if (stored.settings === 'damaged') await writeFile(join(folder.path, 'settings.json'), '{');
    else if (stored.settings !== undefined)
      await folder.write({ ...settings, ...(stored.settings === 'founding' && { founding: true }) });
    return lab;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.#root, { recursive: true });
  }
}

test('restart: a node that was in no swarm, or whose init was interrupted, is inactive and keeps no files', async (t) => {
  for (const stored of [{}, { settings: 'founding', identity: 'open', raft: true }] as const) {
    await using lab = await Lab.open(stored);
    await resumeSwarm(lab.membership);
    t.deepEqual(lab.membership.state, { kind: 'inactive' });
    t.false(existsSync(lab.folder.path));
  }
});

test('restart: a locked node waits for its key and does not leave without force', async (t) => {
  await using lab = await Lab.open({ settings: 'whole', identity: 'locked', raft: true });
  await resumeSwarm(lab.membership);
  t.deepEqual(lab.membership.state, { kind: 'locked', settings });
  await t.throwsAsync(leaveSwarm(lab.membership, false), { message: /encrypted and locked/ });
});

test('restart: a missing or damaged file is an error that names it, and the other files are kept', async (t) => {
  const cases = [
    [{ identity: 'open', raft: true }, /settings\.json is missing/],
    [{ settings: 'whole', raft: true }, /identity\.json is missing/],
    [{ settings: 'damaged', identity: 'open', raft: true }, /settings\.json can't be read/],
  ] as const;
  for (const [stored, message] of cases) {
    await using lab = await Lab.open(stored);
    await resumeSwarm(lab.membership);
    const { state } = lab.membership;
    t.regex(state.kind === 'error' ? state.error : state.kind, message);
    const addresses = { listenAddr: '', advertiseAddr: '', dataPathAddr: '' };
    const entered = lab.membership.enter(addresses, {}, async () => undefined);
    await t.throwsAsync(entered, { message }, 'init and join name the file, too');
    t.true(lab.folder.holdsRaft());
    await t.throwsAsync(leaveSwarm(lab.membership, false), { message: /holds the state of a manager/ });
    await t.throwsAsync(unlockSwarm(lab.membership, 'SWMKEY-1-'), { message: 'swarm is not locked' });
  }
});
