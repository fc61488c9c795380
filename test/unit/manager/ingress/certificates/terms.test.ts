import test from 'ava';
import { mergedSpec } from '#manager/control/cluster.ts';
import { CLUSTER_DEFAULTS } from '#manager/control/cluster-defaults.ts';
import type { LabelMap } from '#proto/types/specs.ts';

const ACCEPTED = { 'shoal.acme.accept-terms': 'true' };
const PRIVATE = { 'shoal.acme.directory': 'https://ca.test/dir' };

function change(stored: LabelMap, labels: LabelMap): void {
  mergedSpec(CLUSTER_DEFAULTS, { labels }, { ...CLUSTER_DEFAULTS, labels: stored });
}

test('terms: their acceptance does not pass to another directory', (t) => {
  const stored = { ...ACCEPTED, ...PRIVATE };
  t.throws(() => change(stored, ACCEPTED), {
    message: /terms of https:..ca.test.dir are accepted, not those of Let's Encrypt.*--label-rm/,
  });
  t.throws(() => change(ACCEPTED, stored), { message: /not those of https:..ca.test.dir/ });
  t.throws(() => change(stored, { ...ACCEPTED, 'shoal.acme.directory': 'https://other.test/dir' }));
});

test('terms: the directory changes with a first acceptance, or with the end of one', (t) => {
  const accepted = { ...ACCEPTED, ...PRIVATE };
  t.notThrows(() => change({}, accepted));
  t.notThrows(() => change(accepted, {}));
  t.notThrows(() => change(ACCEPTED, { ...PRIVATE, 'shoal.acme.accept-terms': 'false' }));
  t.notThrows(() => change(accepted, { ...accepted, 'shoal.acme.email': 'a@shop.test' }));
});
