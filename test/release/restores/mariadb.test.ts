import test from 'ava';
import { MARIADB } from '#test/support/gallery/applications/mariadb.ts';
import { meetRestores } from '#test/support/gallery/restores.ts';

test('MariaDB and its replica have exactly the rows of a backup, and the later ones after --undo', (t) =>
  meetRestores(t, MARIADB));
