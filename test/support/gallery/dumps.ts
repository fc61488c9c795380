/* Runs the manual's recipes for dumps, in the projects test/data/gallery/projects/SERVER-dump. */
import assert from 'node:assert';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { type DumpRecipe, type DumpServer, dumpRecipeOf } from '../dump-recipes.ts';
import { type E2eCluster, withCluster } from '../e2e/e2e-cluster.ts';
import { waitFor } from '../wait-for.ts';
import { assertExit } from './first-deployments.ts';
import { withoutMongoLog } from './mongo-shell.ts';
import { numbersIn } from './records.ts';
import { type Container, Stack, TEST_MS_MAX } from './stack.ts';

/** The numbers of records after the scripts `fill` and `add`. */
const [SAVED, NEWEST] = [1000, 1100];

/** Returns where this machine sees a file of a container, also while its daemon is away. */
export function pathIn({ pid }: Container, path: string): string {
  return join(`/proc/${pid}/root`, path);
}

export function withDumps(
  t: ExecutionContext,
  { server, workers = 0 }: { readonly server: DumpServer; readonly workers?: number },
  scenario: (database: DumpedDatabase) => Promise<void>,
): Promise<void> {
  t.timeout(TEST_MS_MAX);
  return withCluster(t, { managers: 1, workers }, async (cluster) => {
    const database = new DumpedDatabase(t, server, cluster);
    await database.stack.buildImages();
    await scenario(database);
  });
}

/** A database with an init script, and a client that creates its table and first record whenever it connects. */
export class DumpedDatabase {
  readonly stack: Stack;
  readonly recipe: DumpRecipe;
  readonly #t: ExecutionContext;
  #db: object = {};
  #saved = '';

  constructor(t: ExecutionContext, server: DumpServer, cluster: E2eCluster) {
    this.#t = t;
    this.recipe = dumpRecipeOf(server);
    this.stack = new Stack({ name: `${server}-dump`, images: [server], services: ['db', 'client'] }, cluster);
  }

  /** `db` has further keys of the service. */
  async start(db: { readonly environment?: object; readonly [key: string]: unknown } = {}): Promise<void> {
    const { environment, volumes } = this.recipe.service;
    this.#db = { ...db, volumes, environment: { ...environment, ...db.environment } };
    await this.deploy();
  }

  /** `changed` replaces labels of the recipe. Returns the output. */
  async deploy(changed: DumpRecipe['labels'] = {}): Promise<string> {
    const volumes = { data: { labels: { ...this.recipe.labels, ...changed } } };
    const answer = await new Stack({ ...this.stack.project, volumes }, this.stack.cluster).deploy(1, {
      db: this.#db,
    });
    assertExit(this.#t, answer, 0);
    return answer.out + answer.err;
  }

  async fillAndBackUp(): Promise<void> {
    await this.#untilSeen(1);
    await this.#run('fill');
    await this.#untilSeen(SAVED);
    this.#saved = await this.#run('describe');
    await this.stack.enableBackups();
  }

  /** Adds records, and restores the backup. Rows, users and databases must then be those of the backup. */
  async assertRestores(meanwhile?: () => Promise<void>): Promise<void> {
    await this.#run('add');
    await this.#untilSeen(NEWEST);
    const restore = async (): Promise<void> => assertExit(this.#t, await this.stack.restore(), 0);
    await Promise.all([restore(), meanwhile?.()]);
    await this.#assertSaved();
  }

  /** The dump is cut before it is compressed, so gzip finds no fault. */
  async assertRefusesCutDumps(reason: RegExp): Promise<void> {
    const command = this.recipe.labels['shoal.backup.command'];
    const dump = command?.match(/\/\S+dump\.gz/)?.[0];
    assert(dump, 'the backup command names its file');
    for (const bytes of [-300, 0]) {
      const cut = `zcat ${dump} >/tmp/whole && head -c ${bytes} /tmp/whole | gzip >${dump}`;
      await this.deploy({ 'shoal.backup.command': `${command}\n${cut}` });
      await this.stack.cluster.shoal('m1', ['volume', 'backup', `${this.stack.project.name}_data`]);
      const answer = await this.stack.restore();
      assertExit(this.#t, answer, 1);
      this.#t.regex(answer.err, reason);
      assertExit(this.#t, await this.stack.restore('--undo'), 0);
      await this.#untilSeen(SAVED);
      await this.#assertSaved();
    }
  }

  async #assertSaved(): Promise<void> {
    this.#t.is(await this.#run('describe'), this.#saved);
    const seen = await this.#untilSeen(SAVED);
    this.#t.is(seen[0], 1, 'the client has run since the first start');
    const partial = seen.slice(seen.indexOf(SAVED)).filter((count) => count !== SAVED && count !== NEWEST);
    this.#t.deepEqual(partial, [], 'the client has never seen a part of the records');
  }

  /** Waits for a new visit of the client that finds this number of records. Returns the numbers of all visits. */
  async #untilSeen(count: number): Promise<number[]> {
    const file = pathIn(await this.stack.container('client'), '/tmp/seen');
    const read = () => (readFileSync(file, 'utf8').match(/^records: \d+$/gm) ?? []).flatMap(numbersIn);
    const { length } = await waitFor('the client has started', read);
    await waitFor(`the client sees ${count} records`, () => read().includes(count, length));
    return read();
  }

  #run(script: 'fill' | 'add' | 'describe'): Promise<string> {
    return this.stack
      .exec('client', 'bash', '-c', `eval "$CLIENT" </scripts/${script}.*`)
      .then(withoutMongoLog);
  }
}
