import test from 'ava';
import { routesOfNode } from '#deploy/package/manual/api-page.ts';
import { prepared } from '#proto/api/client.ts';
import { OWN_ROUTES } from '#proto/api/routes.ts';
import { replyFault } from '#test/support/open-api.mjs';

test('declared API: a manager has exactly the declared routes below /shoal/, with their actions', (t) => {
  const isOwn = (line: string): boolean => line.includes(' /shoal/') || line in OWN_ROUTES;
  const served = routesOfNode().flatMap(({ line, action }) => (isOwn(line) ? `${line} ${action}` : []));
  const declared = Object.entries(OWN_ROUTES).map(([line, { action }]) => `${line} ${action}`);
  t.deepEqual(served.sort(), declared.sort());
});

test('declared API: names stay text in paths and queries, and an empty one is refused', (t) => {
  const query = { name: ['a&b', 'c'], follow: true, text: undefined };
  t.is(prepared('GET /shoal/logs', { query }).path, '/shoal/logs?name=a%26b&name=c&follow=true');
  t.is(
    prepared('GET /services/{id}', { id: '../swarm?x', stale: true }).path,
    '/services/..%2Fswarm%3Fx?stale=1',
  );
  t.throws(() => prepared('GET /nodes/{id}', { id: '' }), { message: /name one of the nodes/ });
});

test('declared API: a reply with a missing, renamed or wrong field differs from the document', (t) => {
  const faultOf = (reply: object) =>
    replyFault('GET', '/v1.51/shoal/stacks/a/images?x', JSON.stringify(reply));
  t.is(faultOf({ Prefix: '' }), undefined);
  for (const reply of [{}, { Prefix: 1 }, { Prefix: '', Start: '' }])
    t.regex(faultOf(reply) ?? '', /not as declared/);
});
