import test from 'ava';
import type { DaemonOpts } from '#deploy/node/config/flags.ts';
import { watchForOriginal } from '#deploy/node/swarm/lifecycle/copied-node.ts';
import { followAddresses } from '#deploy/node/swarm/lifecycle/follow-addresses.ts';
import { SwarmMembership } from '#deploy/node/swarm/lifecycle/swarm-membership.ts';
import type { SwarmServices, SwarmServicesModules } from '#deploy/node/swarm/swarm-services.ts';
import type { SwarmSettings } from '#deploy/node/swarm/swarm-settings.ts';
import { nullLog } from '#proto/base/log.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const CHECKS_MS = 60_000;

const SETTINGS: SwarmSettings = {
  ...{ listen: { host: '0.0.0.0', port: 2377 }, raftPort: 2378, peerPort: 7946 },
  ...{ advertiseHost: '10.0.0.1', advertiseDevice: 'eth0', dataPathAddr: '10.0.0.1', dataPathDevice: 'eth0' },
};

/** A membership whose services only record at which address they were started. */
class RecordedMembership extends SwarmMembership {
  readonly startedAt: string[] = [];
  /** Number of starts that fail. */
  failures = 0;
  /** Called when the services stop. */
  onStop: () => void = () => undefined;

  /** Whether a node with the same identity answers at the former address. */
  isAtFormerHost: () => boolean = () => false;

  constructor() {
    const folder = { write: async () => undefined };
    super(
      {} as DaemonOpts,
      { folder, identity: { joined: false }, log: nullLog } as unknown as SwarmServicesModules,
    );
  }

  override async isThisNodeAt(): Promise<boolean> {
    return this.isAtFormerHost();
  }

  override async start(settings: SwarmSettings): Promise<SwarmServices> {
    this.startedAt.push(settings.advertiseHost);
    if (this.failures-- > 0) throw new Error('the port is in use');
    const services = { [Symbol.asyncDispose]: async () => this.onStop() } as unknown as SwarmServices;
    this.apply({ kind: 'started', settings, services });
    return services;
  }
}

/** A node that runs at 10.0.0.1, and whose interface has this address from then on. */
async function runningNode(address: string) {
  const [clock, membership] = [new VirtualClock(), new RecordedMembership()];
  membership.apply({ kind: 'starting', settings: SETTINGS });
  await membership.start(SETTINGS);
  const following = Promise.all([
    followAddresses(membership, { clock, addresses: () => new Map([['eth0', [address]]]) }),
    watchForOriginal(membership, clock),
  ]);
  return { clock, membership, following };
}

test('follow addresses: the services start anew once when the address has changed', async (t) => {
  for (const [address, expected] of [
    ['10.0.0.1', ['10.0.0.1']],
    ['10.0.0.7', ['10.0.0.1', '10.0.0.7']],
  ] as const) {
    const { clock, membership, following } = await runningNode(address);
    await clock.advance(CHECKS_MS);
    t.deepEqual(membership.startedAt, expected);
    await membership[Symbol.asyncDispose]();
    await following;
  }
});

test('follow addresses: a failed start is repeated', async (t) => {
  const { clock, membership, following } = await runningNode('10.0.0.7');
  membership.failures = 2;
  await clock.advance(CHECKS_MS);
  t.deepEqual(membership.startedAt, ['10.0.0.1', '10.0.0.7', '10.0.0.7', '10.0.0.7']);
  t.is(membership.state.kind, 'active');
  await membership[Symbol.asyncDispose]();
  await following;
});

test('follow addresses: the error of another change is not followed by a start', async (t) => {
  const { clock, membership, following } = await runningNode('10.0.0.7');
  const failing = membership.change(async () => {
    await membership.stop();
    throw new Error('cannot continue alone');
  });
  await t.throwsAsync(failing, { message: 'cannot continue alone' });
  await clock.advance(CHECKS_MS);
  t.deepEqual(membership.startedAt, ['10.0.0.1']);
  await membership[Symbol.asyncDispose]();
  await following;
});

test('follow addresses: a daemon that stops during the move does not start the services again', async (t) => {
  const { clock, membership, following } = await runningNode('10.0.0.7');
  let stopped: Promise<void> | undefined;
  membership.onStop = () => {
    stopped ??= membership[Symbol.asyncDispose]();
  };
  await clock.advance(CHECKS_MS);
  await stopped;
  await following;
  t.deepEqual(membership.startedAt, ['10.0.0.1']);
});

test('copied node: does not start while its original answers, nor when the original stops later', async (t) => {
  const { clock, membership, following } = await runningNode('10.0.0.7');
  membership.isAtFormerHost = () => true;
  await clock.advance(CHECKS_MS);
  membership.isAtFormerHost = () => false;
  await clock.advance(CHECKS_MS);
  t.deepEqual(membership.startedAt, ['10.0.0.1']);
  t.regex(JSON.stringify(membership.state), /"error":"this machine is a copy of node .* runs at 10\.0\.0\.1/);
  await membership[Symbol.asyncDispose]();
  await following;
});

test('copied node: stops when its original returns', async (t) => {
  const { clock, membership, following } = await runningNode('10.0.0.7');
  await clock.advance(CHECKS_MS);
  t.is(membership.state.kind, 'active');
  membership.isAtFormerHost = () => true;
  await clock.advance(CHECKS_MS);
  t.is(membership.state.kind, 'error');
  await membership[Symbol.asyncDispose]();
  await following;
});

test('copied node: a node to which its former address is forwarded continues, and forgets that address', async (t) => {
  const { clock, membership, following } = await runningNode('10.0.0.7');
  membership.isAtFormerHost = () => membership.state.kind === 'active';
  await clock.advance(CHECKS_MS);
  t.is(membership.state.kind, 'active');
  t.deepEqual(membership.startedAt, ['10.0.0.1', '10.0.0.7', '10.0.0.7']);
  await membership[Symbol.asyncDispose]();
  await following;
});
