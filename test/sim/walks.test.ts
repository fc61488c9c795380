import { readFileSync } from 'node:fs';
import { Session } from 'node:inspector';
import { join } from 'node:path';
import test from 'ava';
import { ingressStateOf } from '#agent/ingress/plan/assigned-state.ts';
import { planIngress } from '#agent/ingress/plan/plan.ts';
import { SimCluster } from '#test/support/sim/cluster/cluster.ts';
import { REPO } from '#test/support/sim/record-calls.ts';
import { StackLab, service } from '../unit/manager/deployments/api/stack-lab.ts';

const PAGE = readFileSync(join(REPO, 'ARCHITECTURE.md'), 'utf8');
const WORDS_MAX = 2_500;

/** Runs a scenario, and returns the steps of a walk that it has not taken in their order. */
async function missedSteps(subject: string, scenario: () => Promise<unknown>): Promise<string[]> {
  const [, block = ''] =
    new RegExp(`## The way of ${subject}\n[^#]*?\`\`\`\n(.*?)\n\`\`\``, 's').exec(PAGE) ?? [];
  const ahead = block.split('\n').map((line) => line.split(/ +/, 2).join(' '));
  const session = new Session();
  session.connect();
  try {
    session.post('Debugger.enable');
    Object.assign(globalThis, { walked: (step: string) => void (step === ahead[0] && ahead.shift()) });
    for (const step of new Set(ahead)) session.post('Debugger.setBreakpointByUrl', breakpointAt(step));
    await scenario();
  } finally {
    session.disconnect();
  }
  return ahead;
}

/** The condition records the call and is false, so nothing pauses. */
function breakpointAt(step: string) {
  const [file = '', name] = step.split(' ');
  const text = readFileSync(join(REPO, file), 'utf8');
  const head = new RegExp(`^(?:.*function |  (?:async )?)${name}\\(.*?\\{\n`, 'm').exec(text);
  const [start] = head ?? new RegExp(`function ${name}\\(\n[^]*?\n\\).* \\{\n`).exec(text) ?? [];
  if (start === undefined) throw new Error(`${file} has no function ${name}`);
  const lineNumber = text.slice(0, text.indexOf(start) + start.length).split('\n').length - 1;
  return { urlRegex: `/${file}$`, lineNumber, condition: `walked(${JSON.stringify(step)})` };
}

test.serial('walks: a deployment takes the steps that ARCHITECTURE.md lists', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy({ Services: [service('web'), service('old')] });
  const Services = [service('web', { container: { Env: ['VERSION=2'] } })];
  t.deepEqual(await missedSteps('a deployment', () => lab.deploy({ Services })), []);
});

test.serial('walks: a route takes the steps that ARCHITECTURE.md lists', async (t) => {
  const cluster = await SimCluster.create({ managers: 1, agents: 1 });
  const serve = async () => {
    await cluster.service('web', 1, { labels: { 'shoal.http.host': 'shop.test', 'shoal.http.port': '80' } });
    await cluster.converge();
    const { assigned } = cluster.node('w1');
    const state = assigned && ingressStateOf(assigned);
    t.like(state?.routes, [{ route: { hosts: ['shop.test'] } }]);
    return state && planIngress(state, undefined, { addresses: ['0.0.0.0'], memoryBytes: 2 ** 31 });
  };
  t.deepEqual(await missedSteps('a route', serve), []);
});

test.serial('walks: a move takes the steps that ARCHITECTURE.md lists', async (t) => {
  const cluster = await SimCluster.create({ managers: 1, agents: 1 });
  const mounts = [{ type: 'volume', source: 'data', target: '/data' } as const];
  await cluster.service('db', 1, { task: { container: { image: 'db:good', mounts } } });
  await cluster.converge();
  const move = async () => {
    await cluster.during(cluster.command('move', ({ control }) => control.volumes.move('data', {})));
    await cluster.converge();
  };
  t.deepEqual(await missedSteps('a move', move), []);
});

test(`ARCHITECTURE.md has at most ${WORDS_MAX} words`, (t) => {
  t.true(PAGE.split(/\s+/).length <= WORDS_MAX);
});
