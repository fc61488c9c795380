import test from 'ava';
import {
  type BuilderFacts,
  chooseBuilder,
  chooseReceiver,
  type Manager,
} from '#manager/deployments/plan/images/builder.ts';

const MIB = 1024 ** 2;

/** The client talks to m1, the first of `managers`. */
function factsOf(managers: readonly Partial<Manager>[], more: Partial<BuilderFacts> = {}): BuilderFacts {
  const usual = { platform: 'linux/amd64', isBuilder: undefined, isReachable: true, isAvoided: false };
  const [local, ...others] = managers.map(
    (each, at): Manager => ({ id: `m${at + 1}`, name: `m${at + 1}`, ...usual, ...room(1000), ...each }),
  );
  return {
    local: local as Manager,
    others,
    labelledWorkers: [],
    cachedOn: [],
    hasOlderManagers: false,
    ...more,
  };
}

function room(mib: number): Pick<Manager, 'roomBytes'> {
  return { roomBytes: mib * MIB };
}

const [YES, NO, DOWN] = [{ isBuilder: true }, { isBuilder: false }, { isReachable: false }];
const [DRAINED, ARM] = [{ isAvoided: true }, { platform: 'linux/arm64' }];

const CASES: readonly (readonly [title: string, managers: Partial<Manager>[], cachedOn: string[], RegExp])[] =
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
    const { manager, reason, ...rest } = chooseBuilder(factsOf(managers, { cachedOn }));
    t.regex(`${manager.name}: ${reason}`, expected);
    t.deepEqual(rest, { warnings: [] });
  });

test('builder: labels that leave no reachable manager are a problem', (t) => {
  t.regex(chooseBuilder(factsOf([NO, NO])).problem ?? '', /all managers have .*=false.*--build-on/);
  t.regex(chooseBuilder(factsOf([{}, { ...YES, ...DOWN }])).problem ?? '', /allows only m2, which cannot/);
});

test('builder: warns of a labelled worker and of another architecture', (t) => {
  const { warnings } = chooseBuilder(factsOf([{}, { ...YES, ...ARM }], { labelledWorkers: ['w1'] }));
  t.regex(warnings.join('\n'), /^w1 has the label.*\nm2 builds for linux\/arm64, but m1 is linux\/amd64/);
});

test('builder: during an upgrade the connected manager builds, and warns if the label says otherwise', (t) => {
  const facts = factsOf([{}, YES], { hasOlderManagers: true, cachedOn: ['m2'] });
  t.is(chooseBuilder(facts).manager.name, 'm1');
  t.regex(chooseBuilder(facts).warnings.join(), /needs Shoal 0\.6\.0 on all managers/);
  t.is(chooseReceiver(facts).manager.name, 'm1');
});

test('receiver: uploads go to the last build that is reachable, whatever its label and room', (t) => {
  const receiverOf = (other: Partial<Manager>): string =>
    chooseReceiver(factsOf([YES, other], { cachedOn: ['m2'] })).manager.name;
  t.deepEqual([{ ...NO, ...room(1) }, DOWN, ARM].map(receiverOf), ['m2', 'm1', 'm1']);
});
