import test from 'ava';
import {
  type Builder,
  type BuilderFacts,
  chooseBuilder,
  chooseReceiver,
  chooseWorker,
} from '#manager/deployments/plan/images/builder.ts';

const MIB = 1024 ** 2;

/** The client talks to m1, the first of `managers`. */
function factsOf(managers: readonly Partial<Builder>[], more: Partial<BuilderFacts> = {}): BuilderFacts {
  const usual = { platform: 'linux/amd64', isBuilder: undefined, isReachable: true, isAvoided: false };
  const [local, ...others] = managers.map(
    (each, at): Builder => ({ id: `m${at + 1}`, name: `m${at + 1}`, ...usual, ...room(1000), ...each }),
  );
  return {
    local: local as Builder,
    others,
    cachedOn: [],
    ...more,
  };
}

function room(mib: number): Pick<Builder, 'roomBytes'> {
  return { roomBytes: mib * MIB };
}

const [YES, NO, DOWN] = [{ isBuilder: true }, { isBuilder: false }, { isReachable: false }];
const [DRAINED, ARM] = [{ isAvoided: true }, { platform: 'linux/arm64' }];

const CASES: readonly (readonly [title: string, managers: Partial<Builder>[], cachedOn: string[], RegExp])[] =
  [
    [
      'one manager builds although it is full and drained',
      [{ ...room(-5), ...DRAINED }],
      [],
      /^m1: .*only manager/,
    ],
    ['a new stack stays among similar managers', [{}, room(1400)], [], /^m1: no other manager has much more/],
    [
      'a new stack goes to far more room',
      [room(3000), room(4000), room(8000)],
      [],
      /^m3: .*most free memory/,
    ],
    [
      'the latest cache wins among similar managers',
      [room(1400), {}, {}],
      ['m3', 'm1'],
      /^m3: .*build cache$/,
    ],
    ['the cache with enough room beats any size', [room(64_000), room(2048)], ['m2'], /^m2: .*build cache$/],
    [
      'a full manager loses its builds',
      [room(300), room(700)],
      ['m1'],
      /^m2: .*m1 has the build cache, but only/,
    ],
    ['a few more MiB are not worth the cache', [room(100), room(-20)], ['m2'], /^m2: .*build cache$/],
    ['a lost cache gives way to an older one', [{}, DOWN, {}], ['m2', 'm3'], /^m3: .*build cache$/],
    ['the label beats room and cache', [{}, { ...YES, ...room(1) }], ['m1'], /^m2: .*shoal\.builder=true$/],
    ['false excludes a manager', [NO, {}], ['m1'], /^m2: .*shoal\.builder=false$/],
    ['a drained manager comes last', [{}, DRAINED], ['m2'], /^m1: m2 takes no tasks$/],
    ['a drained manager builds if it alone has the label', [{}, { ...YES, ...DRAINED }], [], /^m2: /],
    ['room does not change the architecture', [room(1), ARM], [], /^m1: m2 is linux\/arm64$/],
  ];

for (const [title, managers, cachedOn, expected] of CASES)
  test(`builder: ${title}`, (t) => {
    const { node, reason, ...rest } = chooseBuilder(factsOf(managers, { cachedOn }));
    t.regex(`${node.name}: ${reason}`, expected);
    t.deepEqual(rest, { warnings: [] });
  });

test('builder: labels that leave no reachable manager are a problem', (t) => {
  t.regex(chooseBuilder(factsOf([NO, NO])).problem ?? '', /all managers have .*=false.*--build-on/);
  t.regex(chooseBuilder(factsOf([{}, { ...YES, ...DOWN }])).problem ?? '', /allows only m2, which cannot/);
});

test('builder: warns of another architecture', (t) => {
  const { warnings } = chooseBuilder(factsOf([{}, { ...YES, ...ARM }]));
  t.regex(warnings.join('\n'), /^m2 builds for linux\/arm64, but m1 is linux\/amd64/);
});

test('worker: labels, cache and room choose among workers, and no manager takes their place', (t) => {
  const choose = (workers: readonly Partial<Builder>[], cachedOn: string[] = []): string => {
    const named = workers.map((each, at) => ({ id: `w${at + 1}`, name: `w${at + 1}`, ...each }));
    const { local, others } = factsOf([{ ...YES, ...room(64_000) }, ...named]);
    const { node, reason, problem, warnings } = chooseWorker({ local, workers: others, cachedOn });
    return problem ?? [`${node.name}: ${reason}`, ...warnings].join('\n');
  };
  t.is(choose([{ ...DRAINED, ...ARM }]), 'w1: it is the only worker');
  t.is(choose([{}, {}], ['m1', 'w2']), 'w2: it has the build cache');
  t.regex(choose([{}, room(4000)]), /^w2: it has the most free memory/);
  t.is(choose([{}, YES], ['w1']), 'w2: it has the label shoal.builder=true');
  t.regex(choose([ARM, {}]), /^w2: .*\nw2 builds for linux\/amd64, but w1 is linux\/arm64/);
  t.regex(choose([DOWN, DOWN]), /^no worker can build: w1, w2 cannot be reached.*exception "managers"/);
  t.regex(choose([{}, { ...YES, ...DOWN }]), /^no worker can build: w2 cannot be reached/);
  t.regex(choose([NO]), /^no worker can build: all workers have the label/);
});

test('receiver: uploads go to the last build that is reachable, whatever its label and room', (t) => {
  const receiverOf = (other: Partial<Builder>): string =>
    chooseReceiver(factsOf([YES, other], { cachedOn: ['m2'] })).node.name;
  t.deepEqual([{ ...NO, ...room(1) }, DOWN, ARM].map(receiverOf), ['m2', 'm1', 'm1']);
});
