import test from 'ava';
import { POSTGRES } from '#test/support/gallery/applications/postgres.ts';
import { meetRestores } from '#test/support/gallery/restores.ts';

test('PostgreSQL has exactly the rows of a backup, and the later ones after --undo', (t) =>
  meetRestores(t, POSTGRES));
