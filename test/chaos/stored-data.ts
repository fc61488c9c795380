import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { VolumeView } from '#proto/api/volumes.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { nextCopy, standbyFoldersOf } from '../support/databases/standby-copies.ts';
import { waitFor } from '../support/wait-for.ts';
import { MANAGERS, NODES } from './plan.ts';

const PORT = 8081;
const PAUSE_MS = 200;
const CALL_MS_MAX = 2_000;
/** So short that each fault meets a round. */
const STANDBY = 'volume-label=shoal.volume.standby=2s';

/** Appends the query to a file in the volume, and answers once it is synced. A full disk may leave half a record. */
const ADD = `#!/bin/sh
echo " $QUERY_STRING " | dd conv=fsync >> /data/records 2> /dev/null && printf "\\r\\nstored"`;
const SERVE = `mkdir -p /www/cgi-bin; printf %s "$ADD" > /www/cgi-bin/add; chmod +x /www/cgi-bin/add
ln -sf /data/records /www/records; exec /bin/sh /serve.sh`;

/** The service `store`, whose volume lasts through all rounds, and a client that remembers the records that it has stored. */
export class StoredData implements AsyncDisposable {
  readonly #cluster: E2eCluster;
  readonly #acknowledged: string[] = [];
  readonly #writing: Promise<void>;
  #isStopping = false;

  constructor(cluster: E2eCluster) {
    this.#cluster = cluster;
    this.#writing = this.#write();
  }

  get records(): number {
    return this.#acknowledged.length;
  }

  /** The data stays on the managers, because one fault erases the disk of a worker. */
  async create(): Promise<void> {
    await this.#cluster.docker(
      'm1',
      ...['service', 'create', '-q', '-d', '--name', 'store', '-p', `${PORT}:80`, '-e', `ADD=${ADD}`],
      ...['--constraint', 'node.role==manager', '--mount', `src=records,dst=/data,${STANDBY}`],
      ...['web:1', '/bin/sh', '-c', SERVE],
    );
  }

  async remove(): Promise<void> {
    await this.#cluster.docker('m1', 'service', 'rm', 'store');
  }

  /** Returns the function that asks to move the volume to the next manager. The fault may refuse the move, or make it fail. */
  async prepareMove(operator: string): Promise<() => Promise<unknown>> {
    const { NodeID } = await this.#inspect();
    const ids = await this.#cluster.lines('m1', 'node', 'ls', '-q', '--filter', 'role=manager');
    const target = ids[(ids.indexOf(NodeID ?? '') + 1) % MANAGERS.length] ?? '';
    return () =>
      this.#cluster.shoal(operator, ['volume', 'move', '--detach', 'records', target]).catch(String);
  }

  /** Throws while the volume has an operation, or lacks an acknowledged record. */
  async check(): Promise<true> {
    const { State, Message } = await this.#inspect();
    if (State !== 'ready') throw new Error(`the volume is ${State}: ${Message}`);
    const expected = [...this.#acknowledged];
    if (expected.length === 0) throw new Error('no record was stored');
    const stored = new Set((await this.#ask('m1', 'records')).match(/r\d+(?= )/g));
    const lost = expected.filter((record) => !stored.has(record));
    if (lost.length > 0) throw new Error(`${lost.length} records are lost: ${lost.slice(0, 5).join(', ')}`);
    return true;
  }

  /** Throws unless the standby copy has every acknowledged record. A frozen task would acknowledge no new one. */
  async checkCopy(): Promise<void> {
    const expected = [...this.#acknowledged];
    await waitFor('the task stores a record', () => this.#acknowledged.length > expected.length);
    const { Node } = await nextCopy(this.#cluster, 'records');
    await waitFor('the standby copy has every acknowledged record', () => {
      const [folder] = standbyFoldersOf(this.#cluster, Node);
      const copied = new Set(readFileSync(`${folder}/records`, 'latin1').match(/r\d+(?= )/g));
      return expected.every((record) => copied.has(record));
    });
  }

  async generation(): Promise<number | undefined> {
    return (await this.#inspect()).Generation;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    await this.#writing;
  }

  async #write(): Promise<void> {
    for (let serial = 0; !this.#isStopping; serial++) {
      const answer = await this.#ask(NODES[serial % NODES.length] ?? '', `cgi-bin/add?r${serial}`).catch(
        String,
      );
      if (answer === 'stored') this.#acknowledged.push(`r${serial}`);
      await sleep(PAUSE_MS);
    }
  }

  async #ask(node: string, path: string): Promise<string> {
    const opts = { headers: { connection: 'close' }, signal: AbortSignal.timeout(CALL_MS_MAX) };
    return await (await fetch(`http://${this.#cluster.node(node).address}:${PORT}/${path}`, opts)).text();
  }

  #inspect(): Promise<VolumeView> {
    return this.#cluster.get('m1', '/shoal/volumes/records');
  }
}
