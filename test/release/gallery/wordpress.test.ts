import test, { type ExecutionContext } from 'ava';
import { WORDPRESS } from '#test/support/gallery/applications/wordpress.ts';
import { drain, meetEvents } from '#test/support/gallery/events.ts';
import type { Stack } from '#test/support/gallery/stack.ts';

async function addReplicas(t: ExecutionContext, { cluster }: Stack): Promise<void> {
  await cluster.shoal('m1', [
    'service',
    'scale',
    'wordpress_wordpress=3',
    '--accept=second-writer:wordpress',
  ]);
  await t.throwsAsync(cluster.ask('m1', 8080), { code: 'ECONNREFUSED' }, 'only loopback has the port');
}

test('WordPress keeps every post and upload through the events, also with more replicas', (t) =>
  meetEvents(t, WORDPRESS, addReplicas, drain));
