import test from 'ava';
import { Edition } from '#proto/types/edition.ts';
import type { Node, Revision } from '#proto/types/objects.ts';
import { Candidates } from '#scheduler/candidates.ts';
import { demandOf } from '#scheduler/demand.ts';
import { fits } from '#scheduler/filters.ts';
import type { NodeLoad } from '#scheduler/node-load.ts';
import { NodeLoads } from '#scheduler/node-loads.ts';
import fc from '#test/support/fast-check.ts';
import { nodeRow } from '../manager/leader/rows.ts';

const DEMAND = demandOf({
  task: { container: { image: 'web' }, resources: { reservations: { nanoCpus: 2e9 } } },
} as Revision);
const nodes = fc.array(
  fc.record({ tasks: fc.nat(4), availability: fc.constantFrom('active', 'active', 'pause') }),
);
/** A number is the node that gets a task with other requirements. */
const steps = fc.array(fc.oneof(fc.constantFrom('assign', 'aside', 'restore'), fc.nat(9)), { size: 'large' });

test('candidates: after any steps, the first is the fitting node with the fewest tasks that is not set aside', (t) => {
  const property = fc.property(nodes, steps, (given, sequence) => {
    const all = given.map(({ availability }, at) => nodeRow(`${at}`, { availability }) as Node);
    const loads = new NodeLoads();
    loads.begin({ edition: new Edition(), get: () => undefined, all: () => all }, () => undefined);
    for (const [at, { tasks }] of given.entries()) loads.all[at]?.countTask(tasks);
    const candidates = new Candidates(loads.columnsFor('web'), loads.rows, DEMAND);
    const aside = new Set<NodeLoad>();
    for (const step of sequence) {
      const open = loads.all.filter((load) => fits(load, DEMAND) && !aside.has(load));
      const [best] = open.sort((a, b) => a.tasks - b.tasks);
      t.is(candidates.first(), best);
      if (step === 'restore') {
        candidates.restore();
        aside.clear();
      } else if (step === 'aside' && best !== undefined) {
        candidates.setFirstAside();
        aside.add(best);
      } else {
        const chosen = typeof step === 'number' ? loads.all[step] : best;
        chosen?.countTask(1);
        chosen?.reserve(DEMAND);
      }
    }
  });
  fc.assert(property, { seed: 1, numRuns: 300 });
});
