import test from 'ava';
import { placesOf } from '#agent/volumes/database/source/plan/places.ts';

const PATHS = { dataPath: '/pg/18/docker', logPath: '/pg/18/docker/pg_wal', otherPaths: [] };
const DATA = { destination: '/pg/', volume: 'db' };

test('places: each part belongs to the deepest mount above it', (t) => {
  const mounts = [
    { ...DATA, subpath: 'one' },
    { destination: PATHS.logPath, volume: 'wal' },
    { destination: '/pg/1', volume: 'unrelated' },
    { destination: '/space', volume: 'big' },
  ];
  t.deepEqual(placesOf('db', { ...PATHS, otherPaths: ['/space/a'] }, mounts), {
    volumes: ['big', 'db', 'wal'],
    logPlace: { volume: 'wal', subpath: '' },
    dataSubpath: 'one/18/docker',
  });
});

test('places: a volume beside the data directory, or hidden by another mount, is an obstacle', (t) => {
  for (const mounts of [[{ destination: '/pg/data', volume: 'db' }], [DATA, { destination: '/pg/18' }]])
    t.like(placesOf('db', PATHS, mounts), {
      obstacle: 'the data directory /pg/18/docker is not in this volume: mount the volume there, or above it',
    });
});

test('places: a log outside named volumes is an obstacle', (t) => {
  t.like(placesOf('db', { ...PATHS, logPath: '/wal' }, [DATA, { destination: '/wal' }]), {
    obstacle: 'a part of the database is in /wal, which no copy has: keep it in a named volume',
  });
});
