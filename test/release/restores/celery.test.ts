import test from 'ava';
import { CELERY } from '#test/support/gallery/applications/celery.ts';
import { meetRestores } from '#test/support/gallery/restores.ts';

test('Django and RabbitMQ have exactly the rows and messages of a backup, and the later ones after --undo', (t) =>
  meetRestores(t, CELERY));
