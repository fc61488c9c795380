import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { chooseSlot } from '#agent/net/plan/attachment/slots.ts';
import type { SandboxRecord } from '#agent/net/plan/sandbox-record.ts';
import { SlotHistory } from '#agent/net/slot-history.ts';
import { nullLog } from '#proto/base/log.ts';
import { MESH_SLOTS_MAX } from '#proto/types/mesh.ts';

class Node {
  readonly history: SlotHistory;
  readonly #sandboxes = new Map<string, SandboxRecord>();

  constructor(slotsFile?: string) {
    this.history = new SlotHistory({ slotsFile }, { log: nullLog });
  }

  start(routedService?: string): number {
    const slot = chooseSlot({ sandboxes: this.#sandboxes, ...this.history.facts }, routedService);
    const record = { slot, ...(routedService && { routedService }) } as SandboxRecord;
    this.#sandboxes.set(String(slot), record);
    this.history.noteAssigned(record);
    return slot;
  }

  /** Starts and ends containers one after the other, and returns their slots. */
  churn(count: number, routedService?: string): number[] {
    return Array.from({ length: count }, () => {
      const slot = this.start(routedService);
      this.history.noteUsed(this.#sandboxes.get(String(slot)) as SandboxRecord);
      this.#sandboxes.delete(String(slot));
      return slot;
    });
  }
}

test('mesh slots: that of an ended task with routes goes to no other service, however often those restart', (t) => {
  const node = new Node();
  const [shop = 0] = node.churn(1, 'shop');
  t.false([...node.churn(600, 'blog'), ...node.churn(600)].includes(shop));
});

test('mesh slots: a task does not get the slot of the task that has just ended', (t) => {
  t.deepEqual(new Node().churn(5, 'shop'), [1, 2, 1, 2, 1]);
});

test('mesh slots: all can be used, and the one that has rested longest changes its service first', (t) => {
  const node = new Node();
  const slots = Array.from({ length: 240 }, (_, service) => node.churn(1, `service${service}`)[0]);
  t.is(slots.at(-1), 1);
  const all = Array.from({ length: MESH_SLOTS_MAX }, () => node.start('other'));
  t.is(new Set(all).size, MESH_SLOTS_MAX);
  t.throws(() => node.start('other'), { message: /addresses for no more/ });
});

test('mesh slots: a new daemon knows their services, and ignores a damaged file', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-slots-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'slots.json');
  const node = new Node(file);
  t.is(node.start('shop'), 1);
  await node.history[Symbol.asyncDispose]();
  t.is(new Node(file).start(), 2);
  for (const text of ['[[1, "sh', '{}', '[[0, "a"], [1.5, "a"], [1], null]']) {
    writeFileSync(file, text);
    t.is(new Node(file).start(), 1);
  }
});
