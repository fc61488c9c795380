import test from 'ava';
import { MONGO } from '#test/support/gallery/applications/mongo.ts';
import { meetRestores } from '#test/support/gallery/restores.ts';

test('a replica set of MongoDB has exactly the documents of a backup, and the later ones after --undo', (t) =>
  meetRestores(t, MONGO));
