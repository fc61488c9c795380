import test from 'ava';
import { WORDPRESS } from '#test/support/gallery/applications/wordpress.ts';
import { meetRestores } from '#test/support/gallery/restores.ts';

test('WordPress has exactly the posts and uploads of a backup, and the later ones after --undo', (t) =>
  meetRestores(t, WORDPRESS));
