import test from 'ava';
import { chooseBuilds, type PullOpts, policiesFor } from '#deploy/cli/stack/build/pulls.ts';
import { placesOf, translated, translatedService } from '../compose/translated.ts';

test('pull_policy: each value of the specification is translated, and --pull wins', (t) => {
  const policyOf = (service: object, opts: PullOpts = {}): string =>
    policiesFor(translatedService(service), opts)
      .map(({ Policy, Seconds }) => Seconds ?? Policy)
      .join();
  const words = 'always missing if_not_present never build daily weekly every_1w1d2h3m4s'.split(' ');
  t.deepEqual(
    words.map((pull_policy) => policyOf({ pull_policy })),
    ['', 'missing', 'missing', 'never', 'never', '86400', '604800', '698584'],
  );
  t.is(policyOf({ pull_policy: 'refresh', pull_refresh_after: '2h' }), '7200');
  t.is(policyOf({ pull_policy: 'never' }, { pull: 'always' }), '');
  t.is(policyOf({}, { pull: 'missing' }), 'missing');
  t.is(policyOf({ build: {} }, { pull: 'never' }), '');
  t.deepEqual(placesOf(translatedService({ pull_policy: 'every_1day' }).problems), ['web pull_policy']);
});

test('pull_policy with build: an image that is found is not built, except on request and for a preview', async (t) => {
  const project = translated({
    services: {
      found: { build: {}, image: 'a', pull_policy: 'always' },
      absent: { build: {}, image: 'b', pull_policy: 'missing' },
      own: { build: {}, image: 'c', pull_policy: 'build' },
    },
  });
  const built = async (opts: PullOpts): Promise<string> => {
    const { builds } = await chooseBuilds(project, opts, async () => ({
      FoundByPolicy: ['shop_found', 'shop_own'],
    }));
    return builds
      .map(({ service }) => service)
      .sort()
      .join();
  };
  t.is(await built({}), 'absent,own');
  t.is(await built({ rebuild: ['found'] }), 'absent,found,own');
  t.is(await built({ preview: 'fix' }), 'absent,found,own');
});
