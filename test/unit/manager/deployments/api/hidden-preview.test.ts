import test from 'ava';
import { ANN, BOB, ProjectLab } from '../../projects/lab.ts';
import { service } from './stack-lab.ts';

test('preview: a caller without a role in its project is refused, instead of being told that there is none', async (t) => {
  await using lab = await ProjectLab.open();
  const path = '/shoal/stacks/shop-x/preview';
  await lab.must(BOB, 'GET', path);
  const request = { Services: [service('shop-x_web')], Preview: { Name: 'x', Of: 'shop' } };
  await lab.must(ANN, 'POST', '/shoal/stacks/shop-x/deployments', request);
  await lab.settle();
  t.regex(
    await lab.refusal(BOB, 'GET', path),
    /^403 preview shop-x belongs to a project in which you have no role/,
  );
  await lab.must(ANN, 'GET', path);
});
