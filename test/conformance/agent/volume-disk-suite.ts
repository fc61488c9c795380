import type { ExecutionContext, TestFn } from 'ava';
import type { VolumeDisk } from '#agent/volumes/disk.ts';
import { stampOf } from '#test/support/volumes/assigned-volumes.ts';

/** A disk under test, and what users and containers do to it. Each folder has at most one file. */
export interface DiskFixture extends AsyncDisposable {
  readonly disk: VolumeDisk;
  /** Does what `docker volume create` and `docker volume rm` do. */
  readonly create: (name: string) => void;
  readonly remove: (name: string) => Promise<void>;
  readonly write: (folder: string, text: string) => void;
  readonly textIn: (folder: string) => string | undefined;
  readonly loseData: (name: string) => void;
}

const STAGING = { id: 1, kind: 'restore', stamp: stampOf(2) } as const;
const BACKUP = { id: 'b1', atMs: 5, sizeBytes: 7 };

/** Defines the tests that every disk of volumes must pass. */
export function volumeDiskSuite(test: TestFn, name: string, open: () => Promise<DiskFixture>): void {
  for (const [title, check] of Object.entries(CHECKS))
    test(`${name}: ${title}`, async (t) => {
      await using fixture = await open();
      await check(t, fixture);
    });
}

type Check = (t: ExecutionContext, fixture: DiskFixture) => Promise<void>;

const CHECKS: Readonly<Record<string, Check>> = {
  'stamping creates a missing folder with the labels': async (t, { disk }) => {
    t.deepEqual(await disk.read('db'), { asides: [] });
    await disk.stamp('db', stampOf(1), { a: '1' });
    t.deepEqual((await disk.read('db')).folder, { stamp: stampOf(1), content: 'empty', labels: { a: '1' } });
    t.deepEqual(disk.names(), ['db']);
  },

  'stamping keeps the files, which are measured': async (t, { disk, create, write }) => {
    create('db');
    write(disk.dataPath('db'), 'orders');
    await disk.stamp('db', stampOf(1), undefined);
    t.deepEqual((await disk.read('db')).folder, { stamp: stampOf(1), content: 'files' });
    t.is(await disk.measure('db'), 6);
  },

  'a stamp without its data is a missing folder': async (t, { disk, loseData }) => {
    await disk.stamp('db', stampOf(1), undefined);
    loseData('db');
    t.deepEqual((await disk.read('db')).folder, { stamp: stampOf(1), content: 'missing' });
  },

  'asides keep their files and times until they are removed': async (t, { disk, create, write, textIn }) => {
    for (const generation of [1, 2]) {
      create('db');
      write(disk.dataPath('db'), `generation ${generation}`);
      await disk.setAside('db', { generation, sinceMs: 5, untilMs: 9 });
    }
    const { folder, asides } = await disk.read('db');
    t.deepEqual([folder, disk.names()], [undefined, ['db']]);
    t.deepEqual(
      asides.map(({ path }) => textIn(path)),
      ['generation 1', 'generation 2'],
    );
    t.like(asides, [{ generation: 1, sinceMs: 5, untilMs: 9 }]);
    for (const aside of asides) await disk.removeAside('db', aside);
    t.deepEqual(
      [await disk.read('db'), asides.map(({ path }) => textIn(path))],
      [{ asides: [] }, [undefined, undefined]],
    );
  },

  'a staging folder keeps its files between steps, and becomes the data': async (
    t,
    { disk, write, textIn },
  ) => {
    write((await disk.openStaging('db', STAGING)).stagingPath, 'orders');
    await disk.openStaging('db', STAGING);
    t.deepEqual([disk.names(), (await disk.read('db')).staging], [['db'], { ...STAGING, isComplete: false }]);
    await disk.completeStaging('db', { ...STAGING, backup: BACKUP });
    t.deepEqual((await disk.read('db')).staging, { ...STAGING, backup: BACKUP, isComplete: true });
    await disk.promoteStaging('db', { a: '1' });
    t.deepEqual(await disk.read('db'), {
      folder: { stamp: stampOf(2), content: 'files', labels: { a: '1' } },
      asides: [],
    });
    t.is(textIn(disk.dataPath('db')), 'orders');
  },

  'a staging folder can be set aside or removed': async (t, { disk, write, textIn }) => {
    write((await disk.openStaging('db', STAGING)).stagingPath, 'first');
    await disk.setStagingAside('db', { generation: 2, sinceMs: 5 });
    const { stagingPath } = await disk.openStaging('db', STAGING);
    write(stagingPath, 'second');
    await disk.removeStaging('db');
    const { staging, asides } = await disk.read('db');
    t.deepEqual(
      [staging, textIn(stagingPath), asides.map(({ path }) => textIn(path))],
      [undefined, undefined, ['first']],
    );
  },

  'a standby copy changes places with the next one, and becomes the data': async (
    t,
    { disk, write, textIn },
  ) => {
    for (const id of [1, 2]) {
      const staging = { id, kind: 'standby', stamp: stampOf(1) } as const;
      write((await disk.openStaging('db', staging)).stagingPath, `round ${id}`);
      await disk.completeStaging('db', staging);
      await disk.keepAsStandby('db');
    }
    const { stagingPath, standbyPath } = await disk.openStaging('db', { ...STAGING, id: 3, kind: 'standby' });
    t.deepEqual([stagingPath, standbyPath].map(textIn), ['round 1', 'round 2']);
    t.like(await disk.read('db'), {
      staging: { id: 3, isComplete: false },
      standby: { id: 2, isComplete: true },
    });
    await disk.promoteStandby('db', stampOf(2), undefined);
    t.like(await disk.read('db'), { folder: { stamp: stampOf(2) }, standby: undefined });
    t.is(textIn(disk.dataPath('db')), 'round 2');
  },

  'only a removal by a user is remembered': async (t, { disk, remove }) => {
    disk.claim(new Map([['db', { isNamed: false, stamp: stampOf(1) }]]));
    await disk.stamp('db', stampOf(1), undefined);
    await disk.remove('db');
    await disk.remove('db');
    t.deepEqual(await disk.read('db'), { asides: [] });
    await disk.stamp('db', stampOf(1), undefined);
    await remove('db');
    t.deepEqual([await disk.read('db'), disk.names()], [{ asides: [], removed: stampOf(1) }, ['db']]);
    disk.forgetRemoval('db');
    t.deepEqual(await disk.read('db'), { asides: [] });
  },

  'listeners learn of what users create and remove': async (t, { disk, create, remove }) => {
    const names: string[] = [];
    using _watch = disk.watch((name) => void names.push(name));
    create('db');
    await remove('db');
    t.deepEqual(names, ['db', 'db']);
  },
};
