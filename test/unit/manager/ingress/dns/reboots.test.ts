import test from 'ava';
import { DnsProviderError } from '#manager/ingress/dns/providers/provider.ts';
import { nextRebootPhase, rebootQueue, whyRebootWaits } from '#manager/orchestrator/nodes/reboot.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import { A, B, C, DnsLab, SHOP } from './lab.ts';

const STEP_SECONDS = 5;

/** Runs reboots for a time. Returns the nodes that went off while a resolver could have their address, and what still waits. */
async function reboot(lab: DnsLab, ids: string[], seconds: number, isForced = false) {
  const [cachedUntilMs, visited] = [new Map<string | undefined, number>(), [] as string[]];
  await lab.api.control.nodes.reboot(ids as NodeId[], isForced, lab.nowMs);
  for (let passed = 0; passed < seconds; passed += STEP_SECONDS) {
    for (const address of lab.records()) cachedUntilMs.set(address, lab.nowMs + (60 + STEP_SECONDS) * 1_000);
    const update = nextRebootPhase(lab.view, lab.nowMs);
    if (update) await lab.api.opened.store.update(update);
    const [node] = rebootQueue(lab.view);
    if (node === undefined) break;
    if (node.reboot.step === 'restarting') {
      if (lab.nowMs < (cachedUntilMs.get(node.status.addr) ?? 0)) visited.push(node.id);
      await lab.changeNode(node.id, {
        description: { ...(node.description as NodeDescription), bootId: `${lab.nowMs}` },
      });
    }
    if (node.reboot.step === 'leaving') await lab.failOver();
    await lab.pass(STEP_SECONDS);
  }
  const [node] = rebootQueue(lab.view);
  return { visited, waits: node ? `${node.reboot.step}: ${whyRebootWaits(lab.view, node, lab.nowMs)}` : '' };
}

test('reboot: no node goes off while a resolver may have its address, and all are in DNS at the end', async (t) => {
  await using lab = await DnsLab.enabled();
  t.deepEqual(await reboot(lab, ['a', 'b', 'c'], 600), { visited: [], waits: '' });
  t.deepEqual(lab.records(), [A, B, C]);
});

test('reboot: an earlier, long TTL is waited for in the queue, without a deadline', async (t) => {
  await using lab = await DnsLab.open();
  lab.provider.set(SHOP, 'A', [A, B, C], 1_500);
  await lab.enable();
  t.regex((await reboot(lab, ['a'], 1_400)).waits, /^queued: .*203.0.113.1 until .* TTL of 1500 s.*--force/);
  t.regex((await reboot(lab, ['a'], 100)).waits, /^leaving: /);
  t.deepEqual(await reboot(lab, ['a'], 200), { visited: [], waits: '' });
});

test('reboot: a failing provider holds it, unless it is forced', async (t) => {
  await using lab = await DnsLab.enabled();
  lab.provider.failure = new DnsProviderError('login', 'the token has expired');
  t.regex(
    (await reboot(lab, ['a'], 200)).waits,
    /^leaving: .*from shop.test: the token has expired.*--force/,
  );
  t.deepEqual(await reboot(lab, ['a'], 200, true), { visited: ['a'], waits: '' });
});

test('reboot: the only ingress node keeps its address, and waits for no TTL', async (t) => {
  await using lab = await DnsLab.enabled();
  for (const id of ['b', 'c']) await lab.power('off', id);
  t.deepEqual(await reboot(lab, ['a'], 40), { visited: ['a'], waits: '' });
  t.deepEqual(lab.records(), [A]);
});
