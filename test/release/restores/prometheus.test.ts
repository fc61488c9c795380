import test from 'ava';
import { PROMETHEUS } from '#test/support/gallery/applications/prometheus.ts';
import { meetRestores } from '#test/support/gallery/restores.ts';

test('Prometheus has exactly the series of a backup, and the later ones after --undo', (t) =>
  meetRestores(t, PROMETHEUS));
