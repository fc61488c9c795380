import test from 'ava';
import { addressShortages } from '#manager/allocator/shortages.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { Answer } from '../../api/lab.ts';
import { publishing, StackLab, service } from './stack-lab.ts';

/** Five addresses, apart from the gateway. */
const IPAM = { Config: [{ Subnet: '10.77.0.0/29' }] };
const ON_SMALL = { task: { Networks: [{ Target: 'small' }] } };
const DNSRR = { EndpointSpec: { Mode: 'dnsrr' } };
const PUBLISHERS = [1, 2, 3, 4, 5].map((number) => service(`p${number}`, publishing(8000 + number)));

const replicas = (Replicas: number) => ({ Mode: { Replicated: { Replicas } } });

async function labWith(Name: string, Services: ReturnType<typeof service>[]): Promise<StackLab> {
  const lab = await StackLab.open();
  await lab.api.call('DELETE', '/networks/ingress');
  await lab.settle();
  await lab.api.call('POST', '/networks/create', {
    Name,
    Driver: 'overlay',
    Ingress: Name === 'ingress',
    IPAM,
  });
  await lab.deploy({ Services });
  return lab;
}

function update(lab: StackLab, spec: ReturnType<typeof service>): Promise<Answer> {
  const version = lab.view.services.byName(spec.Name)?.version;
  return lab.api.call('POST', `/services/${spec.Name}/update?version=${version}`, spec);
}

test('full ingress network: a first port is refused until another service gives up its own', async (t) => {
  await using lab = await labWith('ingress', [...PUBLISHERS, service('web')]);
  const before = lab.view.services.byName('shop_web')?.spec;
  t.deepEqual((await update(lab, service('web', publishing(80)))).body, {
    message:
      'network ingress has no free address for service shop_web: it has 5, and would need 6; stop publishing the ports of another service, or publish in host mode',
  });
  t.deepEqual(lab.view.services.byName('shop_web')?.spec, before);
  const created = await lab.api.call('POST', '/services/create', service('new', publishing(81)));
  t.regex(JSON.stringify(created.body), /no free address for service shop_new/);

  t.is((await update(lab, service('p1', publishing(9001)))).status, 200);
  await update(lab, service('p2'));
  await update(lab, service('web', publishing(80)));
  await lab.settle();
  t.like(lab.view.services.byName('shop_web')?.endpoint?.ports, [{ publishedPort: 80 }]);
});

test('full ingress network: a deployment may rename a service, but not move a port to an additional one', async (t) => {
  await using lab = await labWith('ingress', PUBLISHERS);
  const renamed = [service('new', publishing(8001)), ...PUBLISHERS.slice(1)];
  const problems = await lab.problems({ Services: [...renamed, service('p1', publishing(9001))] });
  t.regex(problems.join(), /no free address for service shop_new/);

  await lab.submit({ Services: renamed });
  const other = await lab.submit({ Services: [service('blog_web', publishing(80))] }, 'blog');
  t.regex(JSON.stringify(other.body), /no free address for service blog_web/);
  await lab.settle();
  t.like(lab.view.services.byName('shop_new')?.endpoint?.ports, [{ publishedPort: 8001 }]);
});

test('full ingress network: the rollback of a stack is refused if another has taken its address', async (t) => {
  await using lab = await labWith('ingress', PUBLISHERS);
  await lab.deploy({ Services: PUBLISHERS.slice(1) });
  await lab.deploy({ Services: [service('blog_web', publishing(80))] }, 'blog');
  const { body } = await lab.api.call('POST', '/shoal/stacks/shop/rollback');
  t.regex(JSON.stringify(body), /no free address for service shop_p1.* Nothing was changed/);
});

test('full ingress network: a deployment keeps the address that it is about to take', async (t) => {
  await using lab = await labWith('ingress', PUBLISHERS.slice(1));
  await lab.submit({ Services: PUBLISHERS });
  const other = await lab.api.call('POST', '/services/create', service('blog_web', publishing(80)));
  t.regex(JSON.stringify(other.body), /no free address for service blog_web/);
});

test('full ingress network: a deployment keeps the address that its rollback would need, until it ends', async (t) => {
  await using lab = await labWith('ingress', PUBLISHERS);
  const spec = { ...lab.view.services.byName('shop_p1')?.spec, name: 'other', labels: {} } as ServiceSpec;
  const whileFreed = new Set<number>();
  lab.store.subscribe(() => {
    const isFreed = lab.view.services.byName('shop_p1')?.endpoint?.vips.length === 0;
    if (isFreed && lab.view.deployments.unfinished.size > 0)
      whileFreed.add(addressShortages(lab.view, [spec]).length);
  });
  await lab.deploy({ Services: [service('p1'), ...PUBLISHERS.slice(1)] });
  t.deepEqual([...whileFreed], [1]);
  t.deepEqual(addressShortages(lab.view, [spec]), []);
});

test('full network: a service joins only if its virtual IP and all its tasks fit', async (t) => {
  await using lab = await labWith('small', [service('db', ON_SMALL), service('web', replicas(3))]);
  const refusal = await update(lab, service('web', { ...ON_SMALL, ...replicas(3) }));
  t.regex(JSON.stringify(refusal.body), /it has 5, and would need 6; scale its services down/);
  t.is((await update(lab, service('web', { ...ON_SMALL, ...replicas(3), ...DNSRR }))).status, 200);
  await lab.settle();
  t.deepEqual((await update(lab, service('web', { ...ON_SMALL, ...replicas(3) }))).body, refusal.body);
  t.is((await update(lab, service('web', { ...ON_SMALL, ...replicas(2) }))).status, 200);
  await lab.settle();
  t.is(lab.view.services.byName('shop_web')?.endpoint?.vips.length, 1);
});

test('full network: its services can still be updated and scaled', async (t) => {
  await using lab = await labWith('small', [service('web', { ...ON_SMALL, ...replicas(4) })]);
  const changed = service('web', { ...ON_SMALL, ...replicas(9), container: { Env: ['VERSION=2'] } });
  t.is((await update(lab, changed)).status, 200);
});

test('new network: a deployment is refused if it overflows the subnet that the network will get', async (t) => {
  await using lab = await StackLab.open();
  const Networks = [{ Name: 'shop_default', Driver: 'overlay' }];
  const parts = { ...replicas(0), task: { Networks: [{ Target: 'shop_default' }] } };
  const Services = Array.from({ length: 254 }, (_, at) => service(`s${at}`, parts));
  t.regex(
    (await lab.problems({ Networks, Services })).join(),
    /shop_default has no free address.* it has 253, and would need 254/,
  );
});
